loads:
  - name: api
    workers: 2
    rate: 50                                     # per second, from all workers
    stages: [{rate: 500, duration: 5m}]          # then the rate stays at 500
    warmUp: 1m
    minShare: 95%
    stopAtFailureRate: 50%
    connectionHint: ask the shop team for access   # ends the message if no request arrives
    http:
      requests:
        - {name: list, url: "https://shop/items?page=$(page)", weight: 9, bodyContains: items}
        - name: order
          method: POST
          url: https://shop/orders
          body: '{"id": "$(id)", "number": $(number), "color": "$(color)"}'
          headers: [{name: X-Source, value: soak}]
          expectedStatus: [201, 409]
          allowClientErrors: true
      variables:
        - {name: page, random: {min: 1, max: 20}}
        - {name: id, uuid: true}
        - {name: number, counter: 1000}
        - {name: color, values: [red, blue]}
      headers:
        - {name: X-Api-Key, valueFrom: {secretKeyRef: {name: shop-api, key: key}}}
      auth:
        bearerToken: {secretKeyRef: {name: shop-api, key: token}}
        # basic: {secretName: shop-login}
      tls:
        caBundleFrom: {configMapKeyRef: {name: shop-ca, key: ca.crt}}    # or caBundle: with PEM text
        clientCertificate: {secretName: shop-client}
        serverName: shop.example.com
        insecureSkipVerify: false
      checkResponses: true
      writes:
        perMinute: 60
        limit: 5000
        requests:
          - {name: note, url: "https://shop/notes", body: '{"text": "{token}"}', readPath: "/notes/{id}", listPath: /notes, delete: true}
          - {name: job, url: "https://shop/jobs", body: '{"text": "{token}"}', readPath: "/jobs/{id}", until: '"status":"done"'}
      protocol: HTTP2
      timeout: 2s
      maxInFlight: 200
      connectionLifetime: 1m
    resources: {requests: {cpu: 200m, memory: 32Mi}}
    template:
      spec: {nodeSelector: {pool: load}}
  - name: orders
    rate: 100
    grpc:
      address: orders:50051
      requests:
        - name: get
          method: shop.Orders/Get
          weight: 9
          body: '{"id": $(id)}'
          expectedStatus: [OK, NotFound]
          bodyContains: '"state":"PAID"'
        - {name: health, method: grpc.health.v1.Health/Check}
      descriptorSetFrom: {configMapKeyRef: {name: shop-api, key: shop.pb}}    # if the server has no reflection
      variables: [{name: id, random: {min: 1, max: 1000}}]
      headers: [{name: tenant, value: soak}]
      auth:
        oauth2:
          tokenUrl: https://login.example.com/oauth/token
          clientId: soak                         # or clientIdFrom: {secretKeyRef: ...}
          clientSecretFrom: {secretKeyRef: {name: shop-client, key: secret}}
          scopes: [orders.read]
          audience: https://shop.example.com
      tls: {}
      timeout: 2s
      maxInFlight: 200
      connectionLifetime: 1m
  - name: cache
    rate: 100
    tcp:
      address: cache:6379
      requests: [{name: count, weight: 1, send: "INCR key-$(id)\r\n", expect: ":"}]
      variables: [{name: id, random: {min: 1, max: 1000}}]
      encoding: Text
      tls: {serverName: cache.example.com}
      timeout: 1s
      maxInFlight: 50
  - name: checkout
    env: [{name: BASE_URL, value: "http://shop"}]
    k6:
      image: grafana/k6:1.2.3
      scriptFrom: {configMapKeyRef: {name: k6-scripts, key: checkout.js}}
      args: [--no-connection-reuse]
      ignoredThresholds: [iteration_duration]
  - name: visitors
    locust:
      image: locustio/locust:2.48.0
      host: http://shop
      users: 100
      spawnRate: 10
      shareShape: true                           # if the script has a LoadTestShape
      script: |                                  # or path: for a file in the image
        from locust import HttpUser, between, task

        class Visitor(HttpUser):
            wait_time = between(1, 3)

            @task
            def front_page(self):
                self.client.get("/")
