parameter: version
baseline: 1.42.0
candidate: 1.43.0
checks: [median, p99]
pairs: 12
placeParameter: copy
