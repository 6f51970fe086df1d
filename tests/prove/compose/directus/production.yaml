x-muster:
  app: { standby: true, http: { port: 8055, bind: 0.0.0.0 } }
  db: { standby: true }
  redis: { standby: true }
