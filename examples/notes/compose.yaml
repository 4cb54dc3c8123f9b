# A web service with PostgreSQL, a migration and a nightly job. See docs/getting-started/web-service.md.
x-app: &app
  build: .
  init: true
  environment:
    PGHOST: db
    PGUSER: postgres
    PGPASSWORD: ${PASSWORD:?set it in .env}

services:
  web:
    <<: *app
    command: serve
    restart: always
    depends_on:
      migrate: {condition: service_completed_successfully}
    healthcheck:
      test: [CMD, python3, -c, "import urllib.request; urllib.request.urlopen('http://localhost:8000/')"]
      interval: 5s
    deploy: {replicas: 2}
    x-shoal:
      ingress: {host: "${DOMAIN:?set it in .env}", port: 8000}

  migrate:
    <<: *app
    command: migrate
    depends_on:
      db: {condition: service_healthy}

  report:
    <<: *app
    command: report
    depends_on:
      migrate: {condition: service_completed_successfully}
    x-shoal: {schedule: "30 2 * * *"}

  db:
    image: postgres:15
    restart: always
    environment:
      POSTGRES_PASSWORD: ${PASSWORD:?set it in .env}
    volumes: [data:/var/lib/postgresql/data]
    healthcheck:
      test: [CMD, pg_isready, --host, localhost]
      interval: 5s
      start_period: 1m

volumes:
  data:
    x-shoal: {replicas: 1, failover: automatic}
