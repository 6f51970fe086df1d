services:
  media:
    image: acme/media:1
    restart: unless-stopped
    ports: ["8000:8000"]
    environment:
      PUID: 1234
      PGID: 5678
    volumes: ["config:/config"]
  shell:
    image: acme/sshd:1
    restart: unless-stopped
    ports: ["2222:22"]
    volumes: ["home:/home"]

volumes:
  config:
  home:
