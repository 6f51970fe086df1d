x-muster:
  failover: false
  app: { http: { port: 8080, bind: 0.0.0.0 } }
