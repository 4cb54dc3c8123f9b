# MariaDB, whose volume is seeded with the image's system tables. The password is a secret file.
services:
  db:
    image: apps:1
    user: mysql
    command: mariadbd --bind-address=0.0.0.0 --skip-name-resolve --socket=/tmp/socket --pid-file=/tmp/pid --init-file=/init.sql
    configs: [{source: init, target: /init.sql}]
    volumes: [data:/var/lib/mysql]
    healthcheck: {test: mariadb-admin --socket=/tmp/socket ping, interval: 1s, retries: 120}
  client:
    image: apps:1
    command: sleep infinity
    init: true
    secrets: [client.cnf]
    depends_on: {db: {condition: service_healthy}}
configs:
  init:
    content: |
      CREATE DATABASE IF NOT EXISTS stock;
      GRANT ALL ON stock.* TO clerk IDENTIFIED BY 'plaice';
secrets:
  client.cnf: {file: ./client.cnf}
volumes:
  data:
