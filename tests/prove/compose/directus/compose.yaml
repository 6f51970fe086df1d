# Directus, with its rows in PostgreSQL, its cache in Redis and its uploads in a directory.
services:
  app:
    image: directus/directus:11
    ports: ["8055:8055"]
    volumes: ["./files:/directus/uploads"]
    environment:
      - DB_CLIENT=pg
      - DB_HOST=db
      - DB_PORT=5432
      - DB_DATABASE=content
      - DB_USER=editor
      - DB_PASSWORD=${DB_PASSWORD}
      - REDIS=redis://redis:6379
      - CACHE_STORE=redis
      - CACHE_ENABLED=true
      - CACHE_AUTO_PURGE=true
      - SECRET=a-secret-of-the-proof
      - ADMIN_EMAIL=admin@example.com
      - ADMIN_PASSWORD=a-password-of-the-proof
      - ADMIN_TOKEN=a-token-of-the-proof
      - TELEMETRY=false
    depends_on:
      db: { condition: service_healthy }
      redis: { condition: service_started }

  db:
    image: postgres:17
    volumes: ["rows:/var/lib/postgresql/data"]
    environment:
      - POSTGRES_DB=content
      - POSTGRES_USER=editor
      - POSTGRES_PASSWORD=${DB_PASSWORD}
    healthcheck: { test: pg_isready -h 127.0.0.1 -U editor -d content, interval: 3s, retries: 20 }

  redis:
    image: redis:8

volumes:
  rows:
