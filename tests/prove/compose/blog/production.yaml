# These services have one user, as those of earlier releases do. The other stacks get real users.
x-muster:
  web: { http: { port: 8081, bind: 0.0.0.0 }, standby: true, users: one, minHealthyMs: 10000 }
  db: { standby: true, users: one, minHealthyMs: 10000 }
