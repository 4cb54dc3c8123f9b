# The report fails unless the migration has run to completion, and the migration fails if it runs twice.
x-client: &client
  image: apps:1
  init: true
  environment: {PGHOST: db, PGUSER: postgres, PGPASSWORD: turbot}
services:
  db:
    extends: {file: ../postgres.yaml, service: postgres}
    environment: {PASSWORD: turbot}
  migrate:
    <<: *client
    command: [psql, -c, "SELECT pg_sleep(2); CREATE TABLE versions AS SELECT 7 AS version"]
    depends_on: {db: {condition: service_healthy}}
  report:
    <<: *client
    command: [sh, -c, "psql -Atc 'TABLE versions' >/srv/index.html; exec busybox httpd -f -p 8000 -h /srv"]
    ports: ["8008:8000"]
    depends_on: {migrate: {condition: service_completed_successfully}}
  debug:
    <<: *client
    command: [psql, -c, "DROP TABLE versions"]
    profiles: [debug]
