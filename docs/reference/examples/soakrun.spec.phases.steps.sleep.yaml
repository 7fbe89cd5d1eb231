- name: settle
  sleep: {duration: 30s}
- name: no-requests
  sleep: {duration: 20s, pauseLoads: true}
