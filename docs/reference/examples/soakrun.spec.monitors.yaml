monitors:
  - name: pods
    cluster: primary
    interval: 30s
    podHealth:
      namespace: shop
      selector: {matchLabels: {app: shop}}
      owner: {kind: Deployment, name: shop}
      policy: FailCycle                          # of the default alerts
      sameBuilds: true
      watchChanges: true
  - name: usage
    cluster: primary
    interval: 1m
    podUsage:                                    # without Prometheus
      namespace: shop
      selector: {matchLabels: {app: shop}}
      owner: {kind: Deployment, name: shop}
    alerts:
      - name: MemoryNearLimit
        when: has(usage.memory) && has(usage.memoryLimit) && usage.memory > 0.9 * usage.memoryLimit
        for: 5m
  - name: shop                                   # has the check shop/leaks
    podLeaks:
      namespace: shop
      selector: {matchLabels: {app: shop}}
      owner: {kind: Deployment, name: shop}
      container: web
      forceCollections: true
      profileCpu: true
      onlyMemory: false
      image: registry.example/shop:1.43
      pprofPort: 6060
      gauges: {port: 8080, path: /metrics, names: [shop_open_carts]}
      residues: {calmTime: 2m}
      lifecycle:
        keepAlive: {port: 8080, url: "http://shop/items/1", loadBalancer: Ingress shop}
      ignore: [lru.(*Cache).Add, processes]
  - name: replicas
    resource:
      apiVersion: apps/v1
      kind: Deployment
      namespace: shop
      name: shop                                 # or a selector
    value: object.?status.?readyReplicas.orValue(0)
    alerts:
      - name: TooFewReplicas
        when: value < 2
        for: 1m
        keepFiringFor: 30s
        severity: Critical
        policy: FailRun
        message: the shop can no longer lose a pod
  - name: errors
    promql:
      url: http://prometheus.monitoring.svc:9090
      query: sum by (service) (rate(http_requests_total{status=~"5.."}[1m]))
      headers: [{name: X-Scope-OrgID, value: shop}]
      caBundle: |                                # only for https
        -----BEGIN CERTIFICATE-----
        MIIB...
        -----END CERTIFICATE-----
    alerts:
      - {name: Errors, when: value > 0.1 && labels.service == 'shop'}
  - name: front-page
    http:
      url: http://shop.shop.svc
      headers: [{name: Accept, value: text/html}]
  - name: health
    cluster: primary
    http:
      service: {name: shop, namespace: shop, port: 8443, scheme: HTTPS, path: /health}
  - name: logs
    podLogs:
      namespace: shop
      selector: {matchLabels: {app: shop}}
      owner: {kind: Deployment, name: shop}
      container: web
      otherContainers: [proxy]
      patterns: ['^panic:', DATA RACE]
      ignore: [recovered]
      # outside: {phase: outage}                 # or phases: [outage, switch], or injection: stall
      policy: FailCycle
