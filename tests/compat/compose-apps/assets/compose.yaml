# nginx serves the files of another service's image through a shared volume. It starts first, with the volume empty.
services:
  web:
    image: apps:1
    command: nginx -c /nginx.conf
    configs: [nginx.conf]
    volumes: [static:/static:ro]
    ports: ["8010:80"]
  app:
    build: .
    command: sleep infinity
    init: true
    volumes: [static:/app/static, {type: volume, source: blank, target: /app/samples, volume: {nocopy: true}}]
    depends_on: [web]
configs:
  nginx.conf:
    content: "daemon off; events {} http { server { listen 80; root /static; } }"
volumes:
  static:
  blank:
