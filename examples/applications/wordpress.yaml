# Two WordPress replicas at http://wordpress.test, with their uploads on a shared volume and MariaDB on a replicated one.
# Images: wordpress, mariadb.
apiVersion: v1
kind: Secret
metadata: {name: wordpress}
stringData: {password: only-for-a-lab}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: mariadb}
data:
  my.cnf: |
    [mysqld]
    datadir = /data/db
    socket = /tmp/mysql.sock
    skip_name_resolve
    innodb_log_file_size = 16M
  start.sh: |
    if [ ! -d /data/db ]; then
      rm -rf /data/new
      mariadb-install-db --defaults-file=/config/my.cnf --datadir=/data/new --skip-test-db --skip-name-resolve \
        --auth-root-socket-user=app
      printf '%s;\n' 'FLUSH PRIVILEGES' 'CREATE DATABASE blog' "GRANT ALL ON blog.* TO blog IDENTIFIED BY '$PASSWORD'" |
        mariadbd --defaults-file=/config/my.cnf --datadir=/data/new --bootstrap
      mv /data/new /data/db
    fi
    exec mariadbd --defaults-file=/config/my.cnf
---
apiVersion: v1
kind: Service
metadata: {name: mariadb}
spec:
  selector: {app: mariadb}
  ports: [{name: mysql, port: 3306}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: mariadb}
spec:
  serviceName: mariadb
  selector: {matchLabels: {app: mariadb}}
  template:
    metadata:
      labels: {app: mariadb}
    spec:
      containers:
        - name: mariadb
          image: localhost/mariadb:dev
          command: [bash, -e, /config/start.sh]
          env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: wordpress, key: password}}}]
          resources: {requests: {cpu: 200m, memory: 256Mi}}
          readinessProbe: {exec: {command: [mariadb, -S, /tmp/mysql.sock, -e, SELECT 1]}, periodSeconds: 5, timeoutSeconds: 3}
          livenessProbe: {exec: {command: [mariadb, -S, /tmp/mysql.sock, -e, SELECT 1]}, initialDelaySeconds: 120, timeoutSeconds: 3}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: mariadb}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: wordpress}
data:
  config-default.php: |
    <?php
    define('DB_HOST', 'mariadb');
    define('DB_NAME', 'blog');
    define('DB_USER', 'blog');
    define('DB_PASSWORD', getenv('PASSWORD'));
    define('WP_HOME', 'http://wordpress.test');
    define('WP_SITEURL', WP_HOME);
    define('WP_CONTENT_DIR', '/usr/share/wordpress/wp-content');
    define('WP_HTTP_BLOCK_EXTERNAL', true);
    define('DISABLE_WP_CRON', true);
  install.php: |
    <?php
    define('WP_INSTALLING', true);
    $_SERVER['HTTP_HOST'] = 'wordpress.test';
    function wp_new_blog_notification() {} // There is no mail server.
    require '/usr/share/wordpress/wp-load.php';
    require ABSPATH . 'wp-admin/includes/upgrade.php';
    add_filter('pre_http_request', fn() => new WP_Error('offline'));
    // Replicas start together, and only one may install.
    if ($wpdb->get_var("SELECT GET_LOCK('install', 300)") != 1) exit(1);
    wp_cache_flush();
    if (!is_blog_installed()) wp_install('Example', 'admin', 'admin@wordpress.test', false, '', getenv('PASSWORD'));
    touch('/tmp/installed');
  apache.conf: |
    ServerRoot /usr/lib/apache2
    LoadModule mpm_prefork_module modules/mod_mpm_prefork.so
    LoadModule authz_core_module modules/mod_authz_core.so
    LoadModule dir_module modules/mod_dir.so
    LoadModule mime_module modules/mod_mime.so
    LoadModule php_module modules/libphp.so
    ServerName wordpress.test
    Listen 8080
    DefaultRuntimeDir /tmp
    PidFile /tmp/apache.pid
    ErrorLog "|/usr/bin/cat"
    TypesConfig /etc/mime.types
    DocumentRoot /usr/share/wordpress
    DirectoryIndex index.php
    <Files *.php>
      SetHandler application/x-httpd-php
    </Files>
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: uploads}
spec: {storageClassName: replicated, accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: wordpress}
spec:
  selector: {app: wordpress}
  ports: [{name: http, port: 80, targetPort: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: wordpress}
spec:
  rules:
    - host: wordpress.test
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: wordpress, port: {name: http}}}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: wordpress}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: wordpress}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: wordpress}
spec:
  replicas: 2
  selector: {matchLabels: {app: wordpress}}
  template:
    metadata:
      labels: {app: wordpress}
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: wordpress}}}
      initContainers:
        - name: install
          image: localhost/wordpress:dev
          # WordPress exits with 0 when it cannot reach its database.
          command: [sh, -c, "until php /etc/wordpress/install.php && [ -e /tmp/installed ]; do sleep 2; done"]
          env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: wordpress, key: password}}}]
          volumeMounts: [{name: config, mountPath: /etc/wordpress}]
      containers:
        - name: wordpress
          image: localhost/wordpress:dev
          command: [apache2, -f, /etc/wordpress/apache.conf, -DFOREGROUND]
          env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: wordpress, key: password}}}]
          resources: {requests: {cpu: 200m, memory: 256Mi}}
          readinessProbe: {httpGet: {path: /wp-login.php, port: 8080}, timeoutSeconds: 5, failureThreshold: 6}
          livenessProbe: {tcpSocket: {port: 8080}, initialDelaySeconds: 120, timeoutSeconds: 5, failureThreshold: 6}
          volumeMounts:
            - {name: config, mountPath: /etc/wordpress}
            - {name: uploads, mountPath: /usr/share/wordpress/wp-content/uploads}
      volumes:
        - {name: config, configMap: {name: wordpress}}
        - {name: uploads, persistentVolumeClaim: {claimName: uploads}}
