services:
  web:
    image: acme/shop:1
    ports: ["80:80"]
    environment:
      DATABASE_URL: postgres://postgres:${DB_PASSWORD}@db/shop
    volumes: ["uploads:/uploads"]
    depends_on: [db]
  db:
    image: postgres:17
    environment:
      POSTGRES_DB: shop
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes: ["data:/var/lib/postgresql/data"]

volumes:
  data:
  uploads:
