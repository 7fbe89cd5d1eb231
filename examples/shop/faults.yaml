# Kills a pod in every second cycle, and adds 200 ms of latency in every third cycle.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: faults}
spec:
  serviceAccountName: soak
  cycles: 6
  loads:
    - name: shop
      rate: 20
      http:
        requests: [{name: home, url: "http://proxy:8080/"}]
  phases:
    - name: serve
      steps:
        - name: observe
          sleep: {duration: 20s}
  injections:
    - name: kill-pod
      phase: serve
      cycleInterval: 2
      template:
        target:
          selector: {matchLabels: {app: shop}}
        podKill: {}
    - name: latency
      phase: serve
      cycleInterval: 3
      template:
        duration: 15s
        toxiproxy:
          url: http://proxy.${run.namespace}.svc:8474
          proxies: [shop]
          type: latency
          attributes: {latency: 200}
  criteria:
    checks:
      - {name: errors, metric: loads.shop, statistic: FailureRate, max: "5%"}
