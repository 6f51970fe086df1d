services:
  web:
    image: nginx:1
    restart: always
    ports: ["80:80"]
    volumes:
      - html:/var/www/html:ro
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
    depends_on: [app]
  app:
    image: acme/cloud:fpm
    restart: always
    environment:
      DB_HOST: db
      DB_PASSWORD: ${DB_PASSWORD}
    volumes: ["html:/var/www/html"]
    depends_on: [db]
  cron:
    image: acme/cloud:fpm
    restart: always
    entrypoint: /cron.sh
    volumes: ["html:/var/www/html"]
    depends_on: [db]
  db:
    image: postgres:17
    restart: always
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes:
      - data:/var/lib/postgresql/data

volumes:
  html:
  data:
