x-muster:
  proxy: { http: { port: 8082, bind: 0.0.0.0 } }
