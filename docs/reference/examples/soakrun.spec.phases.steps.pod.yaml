- name: load
  pod:
    cluster: standby
    image: registry.example/load:1
    command: [/bin/sh, /soak/files/load.sh]
    args: ["--users", "50"]
    env: [{name: URL, value: "http://shop.shop.svc"}]
    files:
      load.sh: |
        load "$@" --url "$URL" --report /results/load.json
        echo '{"p99Milliseconds": 12.5}' > /results/outputs
    outputsFile: /results/outputs
    acceptedExitCodes: [99]
    artifacts: {directory: /results, paths: ["*.json"], maxBytes: 1000000}
    resources: {requests: {cpu: 100m, memory: 128Mi}}
    template:                                    # all other fields of a pod
      spec: {nodeSelector: {disk: ssd}}
