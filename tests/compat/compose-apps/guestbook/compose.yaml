# A built Python server and PostgreSQL. The server does not retry, so the database must be healthy first.
services:
  web:
    build: .
    init: true
    environment: {DATABASE_URL: "postgresql://postgres:${PASSWORD:?}@db/postgres"}
    ports: ["8002:8000"]
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../postgres.yaml, service: postgres}
    environment: [PASSWORD]
    volumes: [data:/var/lib/postgresql]
volumes:
  data:
