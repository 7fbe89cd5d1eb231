- name: spike
  load:
    duration: 2m
    rate: 100
    stages: [{rate: 2000, duration: 10s}]
    workers: 2
    warmUp: 10s
    minShare: 95%
    connectionHint: ask the shop team for access
    stopAtFailureRate: 50%
    http:                                        # or grpc: {...}, tcp: {...}, k6: {...}, or locust: {...}
      requests: [{name: front-page, url: "http://shop/"}]
    env: [{name: TZ, value: UTC}]
    resources: {requests: {cpu: 500m}}
    template: {spec: {nodeSelector: {pool: load}}}
