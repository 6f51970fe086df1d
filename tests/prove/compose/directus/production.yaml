x-muster:
  failover: true
  app: { http: { port: 8055, bind: 0.0.0.0 }, minHealthyMs: 10000 }
