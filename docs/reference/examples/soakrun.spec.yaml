# This run sets nearly all fields. Most runs need only serviceAccountName, cycles and phases.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: switchover, namespace: shop}
spec:
  serviceAccountName: soak
  # templateRef: {name: switchover}              # takes the fields that are not set here from a template
  parameters:
    - {name: users, value: "50"}
  seed: 42

  # When the run ends
  cycles: 100
  duration: 12h                                  # no new cycle starts after this time
  activeDeadline: 13h                            # the run fails after this time
  suspendedTimePolicy: Exclude
  setupTimeout: 10m
  cycleTimeout: 30m
  cleanupTimeout: 5m
  cooldown: 10s
  criteria:
    minSuccessRate: "0.95"
    confidence: "0.9"
    earlyStop: WhenSettled
    checks:
      - {name: lag, metric: steps.users.outputs.lag, unit: Milliseconds, statistic: Max, max: 2s}
      - {name: throughput, metric: steps.users.outputs.requests, per: phases.switch, statistic: Ratio, min: 100, minSamples: 20}
      - {name: copes, metric: monitors.pods, statistic: FailureRate, window: 5m, during: {phase: switch, injection: kill-pod}, max: 50%}
      - {name: calm, metric: monitors.pods, statistic: FailureRate, during: {faults: None}, max: 0%}
      - {name: elsewhere, metric: monitors.pods, statistic: FailureRate, outside: {phase: switch, injection: kill-pod}, max: 0%}
      - {name: errors, metric: loads.shop, statistic: FailureRate, outside: {phases: [switch, outage]}, max: 0%}
      - {name: release, metric: loads.shop.latency, statistic: P95, during: {phase: outage}, comparedWith: {phases: [switch], minDifference: 50ms}, max: 30%}
      - name: slower
        metric: phases.switch
        statistic: Change
        of: P95
        max: 10%
        accept: {reason: issue 412, until: "2027-01-31", max: 25%}
    coverage:
      - {name: retried, expression: steps.users.outputs.retries > 0, minCycles: 3}
    release: {phase: outage, comparedWith: [switch], monitor: pods, container: web, accept: ["GET /items: [].price"]}
    notTested: [the loss of a zone (because the cluster has only one)]
    failOnWarnings: true
    ignore: [growing-queue/audit:8080]
    baseline: {run: release-1, ignore: [Versions]}   # or lastRuns: 7, or path: release-1/UID/a1
  holdOnFailure: 2h                              # time to inspect the objects of a failed cycle
  failurePolicy: {maxFailures: 20, maxConsecutiveFailures: 5, stopOnFailure: false, stopOnFinding: false}
  failureRules:
    - {when: failure.exitCode == 75, class: Transient}

  # Clusters
  clusters:
    - name: hub-a                                # without a Secret: the operator's cluster
    - name: hub-b
      kubeconfigSecretRef: {name: hub-b, key: kubeconfig}
  roles: {primary: hub-a, standby: hub-b}
  roleSwapPolicy: AfterSuccess
  mutex: {name: hubs}

  # Steps
  loads:
    - {name: shop, rate: 20, http: {requests: [{name: home, url: "http://shop/"}]}}
  setup:
    - name: database
      apply: {manifest: {apiVersion: v1, kind: ConfigMap, metadata: {name: database}}}
  phases:
    - name: switch
      when: clusters["hub-b"].reachable
      timeout: 10m
      retry: {limit: 1, backoff: 30s, when: failure.class == 'Transient'}
      steps:
        - name: users
          pod: {image: "registry.example/load:1", args: ["${params.users}"]}
    - name: outage
      faultPolicy: Adaptive
      onNotRecovered:
        replacePodsOf: {apiVersion: apps/v1, kind: Deployment, name: shop, namespace: shop}
        strategy: Careful                        # the only one
      steps:
        - name: stall
          inject:
            template:
              target: {selector: {matchLabels: {app: shop}}, percent: 100}
              network: {outgoing: true, connections: Stall}
              duration: 15s
              recovery: {load: shop, examine: false}
    - name: reset
      finally: true                              # runs after each cycle, even if it failed
      steps:
        - name: reset
          http: {url: "http://shop.shop.svc/reset"}
  cleanup:
    - name: report
      http: {url: "http://reports.shop.svc/done"}
  injections:
    - name: kill-pod
      cluster: primary
      phase: switch
      when: run.failed == 0
      initialDelay: 10s
      interval: 1m                               # again and again, until the phase ends
      cycleInterval: 3                           # cycles 3, 6, 9 and so on
      probability: "0.5"
      template: {target: {selector: {matchLabels: {app: shop}}}, podKill: {}}

  # Results
  monitors:
    - {name: pods, podHealth: {policy: FailCycle}}
  evidence:
    pods: [{cluster: primary, namespace: shop, selector: {matchLabels: {app: shop}}, owner: {kind: Deployment, name: shop}}]
    redact: [{secretName: database}]
  snapshots:
    - {apiVersion: apps/v1, kind: Deployment, name: shop, namespace: shop}
    - {cluster: standby, apiVersion: v1, kind: Pod, selector: {matchLabels: {app: shop}}}
  results:
    retention: {succeeded: 20, failed: 100}      # for ConfigMaps
    objectStore:                                 # instead of ConfigMaps
      url: s3://soak-results/switchover
      secretName: bucket
      endpoint: https://s3.example
      region: eu-central-1
      maxPendingRecords: 50
      maxBytesPerRun: 500000000                  # of logs and artifacts
      retention: {maxRuns: 100, maxAge: 90d, maxBytes: 10000000000}
  notifications:
    secretName: chat                             # has the URL
    type: Webhook                                # or Alertmanager, without a body
    body: {text: "${notification.escapedText}"}  # unset: CloudEvents

  # Control
  dryRun: false
  suspend: false
  resumeToken: "1"
  abort: false
  rerunToken: "1"
  ttlAfterFinished: 30d
