# The step 'operator' of disaster-test. The numbers are issues of Velero.
{apiVersion: v1, kind: Namespace, metadata: {name: ops}}
---
# 1687: the status of a custom resource. 5701: its field managers.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.org}
spec:
  group: example.org
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
{apiVersion: example.org/v1, kind: Widget, metadata: {name: main, namespace: ops}, spec: {size: 1, obsolete: x}}
---
# 2443: a webhook that runs in the namespace must admit its objects.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: widgets}
webhooks:
  - name: widgets.example.org
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    rules: [{apiGroups: [example.org], apiVersions: [v1], resources: [widgets], operations: [CREATE, UPDATE]}]
    clientConfig: {service: {namespace: ops, name: hook, port: 8443}, caBundle: CERTIFICATE}
---
{apiVersion: v1, kind: Secret, metadata: {name: hook, namespace: ops}, data: {crt: CERTIFICATE, key: PRIVATE-KEY}}
---
{apiVersion: v1, kind: Service, metadata: {name: hook, namespace: ops}, spec: {selector: {app: hook}, ports: [{port: 8443}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: hook, namespace: ops}
spec:
  selector: {matchLabels: {app: hook}}
  template:
    metadata: {labels: {app: hook}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: tls, secret: {secretName: hook}}]
      containers:
        - name: hook
          image: localhost/postgres:dev
          volumeMounts: [{name: tls, mountPath: /tls}]
          command:
            - python3
            - -c
            - |
              import http.server, json, ssl
              class Hook(http.server.BaseHTTPRequestHandler):
                  def do_POST(self):
                      review = json.loads(self.rfile.read(int(self.headers['Content-Length'])))
                      request = review.pop('request')
                      allowed = request['object']['spec']['size'] < 10
                      review['response'] = {'uid': request['uid'], 'allowed': allowed, 'status': {'message': 'too large'}}
                      body = json.dumps(review).encode()
                      self.send_response(200)
                      self.send_header('Content-Type', 'application/json')
                      self.send_header('Content-Length', len(body))
                      self.end_headers()
                      self.wfile.write(body)
              server, tls = http.server.ThreadingHTTPServer(('', 8443), Hook), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
              tls.load_cert_chain('/tls/crt', '/tls/key')
              server.socket = tls.wrap_socket(server.socket, server_side=True)
              server.serve_forever()
---
# 3519: a pod waits until a Job has succeeded.
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: ops}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: migrate, image: "localhost/postgres:dev", command: [sleep, "0"]}]
---
# 1954: for that it needs its role, also in a copy of the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: jobs, namespace: ops}
rules: [{apiGroups: [batch], resources: [jobs], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: jobs, namespace: ops}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: jobs}
subjects: [{kind: ServiceAccount, namespace: ops, name: default}]
---
# 7862: its claim has an owner.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store, namespace: ops}
spec:
  selector: {matchLabels: {app: store}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  template:
    metadata: {labels: {app: store}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - {name: store, image: "localhost/postgres:dev", command: [sleep, infinity], volumeMounts: [{name: data, mountPath: /data}]}
      initContainers:
        - name: wait
          image: localhost/postgres:dev
          command:
            - python3
            - -c
            - |
              import json, os, ssl, time, urllib.request
              os.chdir('/var/run/secrets/kubernetes.io/serviceaccount')
              url = f'https://kubernetes.default.svc/apis/batch/v1/namespaces/{open("namespace").read()}/jobs/migrate'
              request = urllib.request.Request(url, headers={'Authorization': 'Bearer ' + open('token').read()})
              while True:
                  try:
                      job = json.load(urllib.request.urlopen(request, context=ssl.create_default_context(cafile='ca.crt')))
                      if job['status'].get('succeeded'):
                          break
                  except OSError as error:
                      print(error, flush=True)
                  time.sleep(1)
