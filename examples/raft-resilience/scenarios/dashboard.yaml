# Forces an election, and verifies that each panel of the dashboard has data for each member.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: dashboard
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  cycles: 1
  mutex: {name: etcd3}
  phases:
    - name: dashboard
      steps:
        - {name: members, pod: &healthy {image: "localhost/etcd-ledger:1", args: [healthy, --timeout=160s, "--endpoints=etcd3-0,etcd3-1,etcd3-2"]}}
        - name: isolate-leader
          inject:
            template:
              toxiproxy: {url: "http://${steps.members.outputs.leaderAddress}:8474", proxies: [from-others, "to-*"], disabled: true}
              duration: 8s
        - {name: members-healthy-again, pod: *healthy}
        - {name: panels, pod: {image: "localhost/raft-operations:1", args: [operations.panels]}}
        - name: election-is-visible
          retry: {limit: 6, backoff: 2s}
          forEach:
            items: [etcd_server_leader_changes_seen_total, etcd_raft_vote_requests_total, etcd_raft_term]
          http:
            service: {name: prometheus, port: 9090, path: "/api/v1/query?query=sum(changes(${item}%5B1m%5D))"}
            successCondition: double(response.json.data.result[0].value[1]) > 0
