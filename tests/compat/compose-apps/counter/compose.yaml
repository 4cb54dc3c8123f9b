# Redis, reached by its container name on a port that is not declared. REDIS_PORT must not be set by a service link.
services:
  web:
    build: {dockerfile: web.Dockerfile}
    command: busybox httpd -f -p 8000 -h /srv
    init: true
    ports: ["8003:8000"]
    depends_on: [redis]
  redis:
    image: apps:1
    container_name: counter-store
    user: redis
    command: redis-server --protected-mode no --appendonly yes --dir /var/lib/redis
    volumes: [data:/var/lib/redis]
volumes:
  data:
