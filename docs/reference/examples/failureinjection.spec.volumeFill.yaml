target: {selector: {matchLabels: {app: db}}}
volumeFill:
  container: postgres
  volume: data
  usedPercent: 100
  # remaining: 10Mi                              # instead of usedPercent
duration: 2m
