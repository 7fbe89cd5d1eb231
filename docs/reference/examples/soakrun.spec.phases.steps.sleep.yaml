- name: settle
  sleep: {duration: 30s}
- name: rest
  sleep: {duration: 5m, until: elapsedSeconds >= 300}
- name: no-requests
  sleep: {duration: 20s, pauseLoads: true}
