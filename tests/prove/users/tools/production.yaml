x-muster:
  failover: false
  media: { http: { port: 8081, bind: 0.0.0.0 }, minHealthyMs: 10000 }
  shell: { publish: ["2222:22"] }
