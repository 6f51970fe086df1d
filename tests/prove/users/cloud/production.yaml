x-muster:
  web: { http: { port: 8080, bind: 0.0.0.0 }, standby: true, minHealthyMs: 10000 }
  db: { standby: true, minHealthyMs: 10000 }
