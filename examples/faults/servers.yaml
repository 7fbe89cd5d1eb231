# Programs of `cargo xtask bench faults`. None of them knows about the faults.
apiVersion: v1
kind: List
items:
  - &pod
    apiVersion: v1
    kind: Pod
    metadata: {name: client, labels: {app: client}}
    spec: {terminationGracePeriodSeconds: 1, containers: [{name: main, image: localhost/leaks-servers:1, command: [sh, -c, exec sleep 3600], env: [{name: PGUSER, value: postgres}]}]}
  - <<: *pod
    metadata: {name: redis, labels: {app: redis}}
    spec: &redis
      terminationGracePeriodSeconds: 1
      containers:
        - {name: main, image: localhost/leaks-servers:1, command: [redis-server, --protected-mode, "no", --save, ""], resources: {limits: {memory: 64Mi}}}
  - <<: *pod
    metadata: {name: other, labels: {app: other}}
    spec: *redis
  - <<: *pod
    metadata: {name: iperf, labels: {app: iperf}}
    spec: {terminationGracePeriodSeconds: 1, containers: [{name: main, image: localhost/leaks-servers:1, command: [iperf3, --server]}]}
  - <<: *pod
    metadata: {name: db, labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, emptyDir: {medium: Memory, sizeLimit: 256Mi}}]
      containers:
        - name: main
          image: localhost/web-service-postgres:1
          volumeMounts: [{name: data, mountPath: /data}]
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1}
          command:
            - sh
            - -c
            - |
              export PATH=$PATH:/usr/lib/postgresql/15/bin PGDATA=/data/pg
              [ -d $PGDATA ] || { initdb -A trust --no-sync && echo 'host all all all trust' >>$PGDATA/pg_hba.conf; }
              exec postgres -h '*' -k /tmp
  # The service of the guide: nginx, which asks another nginx for each page.
  - <<: *pod
    metadata: {name: cache, labels: {app: cache}}
    spec: {terminationGracePeriodSeconds: 1, containers: [{name: main, image: localhost/leaks-servers:1, command: [nginx, -e, stderr, -c, /etc/nginx.conf, -g, user www www;]}]}
  - <<: *pod
    metadata: {name: shop, labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: localhost/leaks-servers:1
          readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
          command:
            - sh
            - -c
            - |
              cat >/tmp/nginx.conf <<END
              daemon off; user www www; pid /tmp/pid; events {}
              http {
                access_log off; client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp; uwsgi_temp_path /tmp; scgi_temp_path /tmp;
                upstream cache { server cache:8080; keepalive 64; }
                server { listen 8080; location / { proxy_pass http://cache; proxy_http_version 1.1; proxy_set_header Connection ""; } }
              }
              END
              exec nginx -e stderr -c /tmp/nginx.conf
  - {apiVersion: v1, kind: Service, metadata: {name: redis}, spec: {selector: {app: redis}, ports: [{port: 6379}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: other}, spec: {selector: {app: other}, ports: [{port: 6379}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 5432}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: cache}, spec: {selector: {app: cache}, ports: [{port: 8080}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: shop}, spec: {selector: {app: shop}, ports: [{port: 80, targetPort: 8080}]}}
