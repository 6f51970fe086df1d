x-muster:
  failover: false
  proxy: { http: { port: 8082, bind: 0.0.0.0 } }
