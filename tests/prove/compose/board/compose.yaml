x-notes: &notes
  image: acme/notes:1
  restart: always
  environment:
    DATABASE_URL: postgres://postgres:${DB_PASSWORD}@db/postgres
    REDIS_URL: redis://:${CACHE_PASSWORD}@cache
  depends_on:
    migrate: { condition: service_completed_successfully }
    cache: { condition: service_healthy }

services:
  proxy:
    image: nginx:1
    ports: ["80:80"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro"]
    depends_on: [api]
  api:
    <<: *notes
    command: serve
  worker:
    <<: *notes
    command: work
  migrate:
    <<: *notes
    command: migrate
    restart: "no"
    depends_on:
      db: { condition: service_healthy }
  db:
    image: postgres:17
    ports: ["5432:5432"]
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, -U, postgres]
  cache:
    image: redis:8
    command:
      - sh
      - -c
      - |
          echo requirepass ${CACHE_PASSWORD} > /dev/shm/redis.conf
          exec redis-server /dev/shm/redis.conf --appendonly yes
    healthcheck:
      test: REDISCLI_AUTH=${CACHE_PASSWORD} redis-cli ping | grep PONG

volumes:
  data:
