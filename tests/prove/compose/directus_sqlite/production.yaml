x-muster:
  failover: true
  app: { http: { port: 8056, bind: 0.0.0.0 }, minHealthyMs: 10000 }
