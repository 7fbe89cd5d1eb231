target: {selector: {matchLabels: {app: shop}}}
stress:
  scope: Node                                    # or Container, for the limits of the target
  # container: web                               # with the scope Container
  cpuWorkers: 4
  memory: 1Gi
  ephemeralStorage: 5Gi
duration: 5m
