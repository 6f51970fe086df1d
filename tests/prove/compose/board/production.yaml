x-muster:
  proxy: { http: { port: 8080, bind: 0.0.0.0 } }
  db: { standby: true }
  cache: { standby: true, publish: ["16379:6379"] }
