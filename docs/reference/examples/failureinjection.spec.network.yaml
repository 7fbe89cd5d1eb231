target: {selector: {matchLabels: {app: shop}}}
network:
  mode: Node
  peerSelector: {matchLabels: {app: db}}         # without any peers: all addresses
  peerCount: 1
  peerService: {name: cache, namespace: shop}
  peerHosts: [payments.example.com]
  addresses: [10.96.0.20]
  # outgoing: true                               # instead of peers: all connections that the pod opens
  # except: [192.168.0.10]                       # if all addresses are affected
  ports: [443, 5432, 6379]
  delay: 200ms                                   # without these four: all packets are dropped
  jitter: 20ms
  loss: 1%
  bandwidth: 8Mbit
  # connections: Reset                           # instead of these four: Stall, Reset or Dead
  # idleFor: 350s                                # only for Dead
  allowNoPeers: false
  countTraffic: false
duration: 1m
