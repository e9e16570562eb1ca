# A shop before the database of examples/postgres, behind a Gateway. It needs Gateway API's definitions and a Secret 'shop-tls' for shop.example.org.
# PUT /orders/7 buys; asked twice it buys once. While the database changes its leader, orders wait.
apiVersion: v1
kind: ConfigMap
metadata: {name: shop}
data:
  shop.py: |
    import http.server, json, select, socket, time, psycopg2

    class Shop(http.server.BaseHTTPRequestHandler):
        protocol_version = 'HTTP/1.1'
        disable_nagle_algorithm = True
        db = None

        def do_PUT(self):
            # Writing again what is there waits for the standby, as the first attempt would have.
            self.answer(self.ask('insert into orders values (%s) on conflict (n) do update set n = excluded.n returning n', int(self.path.split('/')[-1])))

        def do_GET(self):
            self.answer(self.ask("select coalesce(array_agg(n), '{}') from orders") if self.path == '/orders' else 'open')

        def ask(self, statement, *values):
            while True:
                try:
                    self.db = self.db or psycopg2.connect(
                        host='db', user='postgres', target_session_attrs='read-write', connect_timeout=2, tcp_user_timeout=3000, keepalives_idle=1, keepalives_interval=1)
                    with self.db, self.db.cursor() as cursor:
                        cursor.execute('create table if not exists orders (n int primary key); ' + statement, values)
                        return cursor.fetchone()[0]
                except psycopg2.DataError:
                    raise
                except psycopg2.Error as error:
                    print(error, flush=True)
                    self.db = None
                    time.sleep(0.2)
                    # Retries for customers who have left would pile up, and overload the database when it returns.
                    if select.select([self.connection], [], [], 0)[0] and not self.connection.recv(1, socket.MSG_PEEK):
                        raise SystemExit

        def answer(self, value):
            body = json.dumps(value).encode()
            self.send_response(200)
            self.send_header('Content-Length', len(body))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    http.server.ThreadingHTTPServer(('', 8080), Shop).serve_forever()
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: shop}}
  template:
    metadata:
      labels: {app: shop}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, labelSelector: {matchLabels: {app: shop}}}
      containers:
        - name: shop
          image: localhost/postgres:dev
          command: [python3, /shop/shop.py]
          env: [{name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}]
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 2, timeoutSeconds: 3}
          volumeMounts: [{name: shop, mountPath: /shop}]
      volumes: [{name: shop, configMap: {name: shop}}]
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: http, port: 8080}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: shop}
spec:
  gatewayClassName: trireme
  listeners:
    - {name: https, protocol: HTTPS, port: 443, hostname: shop.example.org, tls: {certificateRefs: [{name: shop-tls}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop}
spec:
  parentRefs: [{name: shop}]
  rules:
    - backendRefs: [{name: shop, port: 8080}]
