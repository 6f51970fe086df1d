# Directus, with its rows in SQLite and its uploads in a directory.
services:
  app:
    image: directus/directus:11
    ports: ["8055:8055"]
    volumes: ["database:/directus/database", "./files:/directus/uploads"]
    environment:
      - DB_CLIENT=sqlite3
      - DB_FILENAME=/directus/database/data.db
      - SECRET=a-secret-of-the-proof
      - ADMIN_EMAIL=admin@example.com
      - ADMIN_PASSWORD=a-password-of-the-proof
      - ADMIN_TOKEN=a-token-of-the-proof
      - TELEMETRY=false

volumes:
  database:
