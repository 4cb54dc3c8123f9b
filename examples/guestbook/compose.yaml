# A web server and PostgreSQL, served over HTTPS. Set DOMAIN and PASSWORD in .env, and run `shoal up`.
# Docker Compose ignores the x-shoal settings.
services:
  web:
    build: .
    init: true
    environment:
      PGHOST: db
      PGUSER: postgres
      PGPASSWORD: ${PASSWORD:?set it in .env}
    depends_on:
      db: {condition: service_healthy}
    healthcheck:
      test: [CMD, python3, -c, "import socket; socket.create_connection(('localhost', 8000))"]
      interval: 5s
    deploy: {replicas: 3}
    x-shoal:
      ingress: {host: "${DOMAIN:?set it in .env}", port: 8000}

  db:
    image: postgres:15
    environment:
      POSTGRES_PASSWORD: ${PASSWORD:?set it in .env}
    volumes: [data:/var/lib/postgresql/data]
    healthcheck:
      test: [CMD, pg_isready, --host, localhost]
      interval: 5s
      start_period: 1m

volumes:
  data:
    x-shoal: {replicas: 1, replication_interval: 30s, failover: automatic}
