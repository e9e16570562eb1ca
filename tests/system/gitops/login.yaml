# oauth2-proxy in a namespace of its own guards the shop's orders, as users of ingress-nginx set it up.
{apiVersion: v1, kind: Namespace, metadata: {name: login}}
---
# The password is "password".
{apiVersion: v1, kind: Secret, metadata: {name: users, namespace: login}, stringData: {users: "ada:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="}}
---
apiVersion: v1
kind: Pod
metadata: {name: login, namespace: login, labels: {app: login}}
spec:
  volumes: [{name: users, secret: {secretName: users}}]
  containers:
    - name: login
      image: localhost/gitops:dev
      command:
        - oauth2-proxy
        - --http-address=:4180
        - --upstream=static://202
        - --reverse-proxy
        - --htpasswd-file=/users/users
        - --email-domain=*
        - --client-id=unused
        - --client-secret=unused
        - --cookie-secret=only-for-a-lab-0123456789abcdef!
      volumeMounts: [{name: users, mountPath: /users}]
---
{apiVersion: v1, kind: Service, metadata: {name: login, namespace: login}, spec: {selector: {app: login}, ports: [{port: 4180}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: login, namespace: shop}, spec: {type: ExternalName, externalName: login.login.svc.cluster.local}}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: internal, annotations: {trireme.dev/address: auto, trireme.dev/external-names: "true"}}
spec: {controller: trireme.dev/ingress-controller}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: admin
  namespace: shop
  annotations:
    nginx.ingress.kubernetes.io/auth-url: https://$host/oauth2/auth
    nginx.ingress.kubernetes.io/auth-signin: https://$host/oauth2/sign_in?rd=$escaped_request_uri
spec:
  ingressClassName: internal
  tls: [{hosts: [admin.example.org], secretName: admin-tls}]
  rules: [{host: admin.example.org, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {name: http}}}}]}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: login, namespace: shop}
spec:
  ingressClassName: internal
  rules: [{host: admin.example.org, http: {paths: [{path: /oauth2, pathType: Prefix, backend: {service: {name: login, port: {number: 4180}}}}]}}]
