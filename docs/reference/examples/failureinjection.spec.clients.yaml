target: {selector: {matchLabels: {app: shop}}, percent: 100}
clients:
  behavior: Abort                                # or ConnectAndClose, Burst, UnknownPaths
  count: 300
  rate: 60
  port: 8080
  path: /reports/1
  https: false
  # load: shop                                   # in a run, instead of path and https
  # request: report
  # loadSpec: {}                                 # set by the inject step
