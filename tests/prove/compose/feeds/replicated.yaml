# The application changes too, so it goes from the pause to a new release.
services:
  app:
    environment: { LOG_DATE_TIME: 1 }
x-muster:
  app: { http: { port: 8080, bind: 0.0.0.0 } }
  db: { replicated: true }
