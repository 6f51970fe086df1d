services:
  web:
    image: acme/notes:1
    ports: ["8000:8000"]
    environment:
      DATABASE_URL: mysql://root:${DB_PASSWORD}@db/blog
    volumes: ["./uploads:/app/uploads"]
    depends_on: [db]
  db:
    image: mariadb:11
    environment:
      MARIADB_DATABASE: blog
      MARIADB_ROOT_PASSWORD_FILE: /run/secrets/password
    secrets: [password]
    volumes: ["data:/var/lib/mysql"]
    healthcheck:
      test: [CMD, mariadb-admin, ping]

secrets:
  password: { environment: DB_PASSWORD }

volumes:
  data:
