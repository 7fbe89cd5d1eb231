- name: spike
  load:                                          # fields of spec.loads[], and a duration
    duration: 2m
    rate: 2000
    http:
      requests: [{name: front-page, url: "http://shop/"}]
