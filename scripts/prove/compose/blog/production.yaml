x-muster:
  web: { http: { port: 8081, bind: 0.0.0.0 }, standby: true }
  db: { standby: true }
