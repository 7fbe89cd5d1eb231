parameter: rate
min: 100
max: 10000
precisionPercent: 5
