# Miniflux, which takes its database as a URL. The user and the database are both `postgres`.
services:
  app:
    image: miniflux/miniflux:2
    ports: ["8080:8080"]
    environment:
      DATABASE_URL: postgres://postgres:${DB_PASSWORD}@db/postgres?sslmode=disable
      RUN_MIGRATIONS: 1
      CREATE_ADMIN: 1
      ADMIN_USERNAME: admin
      ADMIN_PASSWORD: a-password-of-the-proof
    depends_on:
      db: { condition: service_healthy }

  db:
    image: postgres:17
    volumes: ["rows:/var/lib/postgresql/data"]
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    healthcheck: { test: pg_isready -h 127.0.0.1 -U postgres, interval: 3s, retries: 20 }

volumes:
  rows:
