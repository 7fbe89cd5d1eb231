# Only workloadRef is required. The other fields are the options of kubectl soak test.
test:
  workloadRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
  container: shop
  duration: 1h
  faults: [all, -burst]
  replaceDependency: {kind: StatefulSet, name: redis}
  # newImage: example.com/shop:1.43              # compares this release with the current one
  # accept: ["GET /items: [].price"]

  # The load
  via: service/api                               # only if the load goes to another workload
  port: http
  rate: 100
  paths: ["/items/{id}"]
  parameters: [{name: id, value: 1..100}]
  write: POST /notes
  body: '{"text": "{token}"}'
  until: '"status":"done"'                       # only if each write is a job
  openapi:
    path: /openapi.json
    # configMapKeyRef: {name: shop-api, key: openapi.json}
  methods: [GET, POST]
  include: [/items]
  exclude: [POST /items]
  basePath: /api/v1
  expectedStatus: [302]
  tokenFrom: {name: shop-login, key: token}
  # oauth2:                                      # in place of tokenFrom
  #   tokenUrl: https://login.example.com/token
  #   clientId: soak
  #   clientIdFrom: {configMapKeyRef: {name: shop-login, key: id}, secretKeyRef: {name: shop-login, key: id}}   # one of them, in place of clientId
  #   clientSecretFrom: {secretKeyRef: {name: shop-login, key: secret}}
  #   scopes: [shop]
  #   audience: shop
  headersFrom: [{name: X-Api-Key, secretKeyRef: {name: shop-login, key: key}}]
  # k6: {configMapKeyRef: {name: shop-load, key: load.js}}         # a script replaces the fields above, except for port
  # locust: {configMapKeyRef: {name: shop-load, key: load.py}}
  # image: example.com/k6:1.0
  workerLabels: [{name: cost-center, value: shop}]

  # The verdict
  maxFailureRate: 0.1%
  maxLatency: 500ms
  recoveryTimeout: 3m
  noSignals: true
  ignore: [heap]
  ignoreLog: ["^Traceback"]
  allowMovingTags: true
  failFast: true
  failOnWarnings: true
  strict: true
  # agreedPlan: sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
