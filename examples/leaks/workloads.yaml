# Workloads of `cargo xtask bench leaks`. Each one gets 200 requests per second: `request` from the built-in generator, or from the pod of
# `client`. `names` has the strings that the first sentence of the report must contain, and is missing for a healthy program.
# Four run at a time, and their order spreads the expensive ones.

# The master runs as root, and the workers as another user.
- name: nginx
  container: {image: localhost/leaks-servers:1, command: [nginx, -e, stderr, -c, /etc/nginx.conf, -g, "user www www; worker_processes 2;"]}
- name: redis
  container: {image: localhost/leaks-servers:1, command: [redis-server, --port, "8080", --protected-mode, "no", --dir, /tmp], securityContext: {runAsUser: 999}}
  client: redis-cli -h shop -p 8080 set greeting hello && exec redis-cli -h shop -p 8080 -r -1 -i 0.0048 get greeting >/dev/null
- name: postgresql
  container:
    image: localhost/web-service-postgres:1
    command: [sh, -c, "export PATH=$PATH:/usr/lib/postgresql/15/bin; initdb -D /tmp/data -A trust --no-sync && echo 'host all all all trust' >>/tmp/data/pg_hba.conf && exec postgres -D /tmp/data -h '*' -p 8080 -k /tmp"]
  client: export PGHOST=shop PGPORT=8080 PGUSER=postgres; pgbench -i && exec pgbench -S -c 4 -R 200 -T 3600
# The limit keeps the threads from using up the process IDs of the machine. It counts all threads of the user.
- name: java-thread
  container: {image: localhost/leaks-java:1, command: [sh, -c, "ulimit -u 8000; exec /java/bin/java -cp /shop Shop thread"], securityContext: {runAsUser: 4711}}
  names: [threads, mailer-#]
- name: prometheus
  container:
    image: localhost/leaks-servers:1
    command: [prometheus, --config.file=/etc/prometheus.yaml, --storage.tsdb.path=/tmp/data, "--web.listen-address=:8080"]
    securityContext: {runAsUser: 65534}
  request: {url: "http://shop:8080/api/v1/query?query=up"}
- name: go-heap
  container: {image: localhost/leaks-go:1, args: [heap], resources: {limits: {memory: 512Mi}}}
  names: [of heap, main.rememberOrder, memory limit]
- name: go-goroutine
  container: {image: localhost/leaks-go:1, args: [goroutine], resources: {limits: {memory: 1Gi}}}
  names: [goroutines, main.auditTrail, memory limit]
- name: go-file
  container: {image: localhost/leaks-go:1, args: [file]}
  names: [file descriptors, /tmp/upload-#]
- name: etcd
  container:
    image: localhost/leaks-servers:1
    command: [etcd, --data-dir=/tmp/data, --enable-pprof, "--listen-client-urls=http://0.0.0.0:8080", "--advertise-client-urls=http://shop:8080"]
  request: {url: "http://shop:8080/v3/kv/range", method: POST, body: '{"key": "YQ=="}'}
- name: express
  container: {image: localhost/leaks-node:1, command: [node, /npm/bin/npm-cli.js, start], workingDir: /shop, env: [{name: HOME, value: /tmp}, {name: NPM_CONFIG_UPDATE_NOTIFIER, value: "false"}]}
- name: node-heap
  container: {image: localhost/leaks-node:1, command: [node, /npm/bin/npm-cli.js, start], workingDir: /shop, env: [{name: HOME, value: /tmp}, {name: NPM_CONFIG_UPDATE_NOTIFIER, value: "false"}, {name: WORK, value: heap}]}
  names: [of heap, server.js]
- name: java-heap
  container: {image: localhost/leaks-java:1, command: [/java/bin/java, -cp, /shop, Shop, heap], resources: {limits: {memory: 1Gi}}}
  names: [of heap, Shop$Receipt, limit]
- name: tomcat
  container:
    image: localhost/leaks-java:1
    command: [/java/bin/java, -cp, /tomcat/lib/*, -Dcatalina.base=/tomcat, -Dcatalina.home=/tomcat, org.apache.catalina.startup.Bootstrap, start]
  request: {url: "http://shop:8080/web.xml"}
# A release of the package `debug` that really leaked, and the next one.
- name: debug-leaking
  container: {image: localhost/leaks-node:1, command: [node, /shop/server.js], env: [{name: WORK, value: debug-4.2.0}]}
  names: [of heap, debug-4.2.0/src/common.js]
- name: debug-fixed
  container: {image: localhost/leaks-node:1, command: [node, /shop/server.js], env: [{name: WORK, value: debug-4.3.0}]}
- name: go-socket
  container: {image: localhost/leaks-go:1, args: [socket]}
  names: [sockets, "UDP to 127.0.0.1:8125"]
