# Extended by the applications that need PostgreSQL. The image has Debian's initial database, which seeds the volume.
services:
  postgres:
    image: apps:1
    user: postgres
    command:
      - sh
      - -c
      - |
        cd /usr/lib/postgresql/15/bin
        echo "ALTER USER postgres PASSWORD '$$PASSWORD'" | ./postgres --single -D /etc/postgresql/15/main
        echo 'host all all all scram-sha-256' >/tmp/hba.conf
        exec ./postgres -D /etc/postgresql/15/main -c listen_addresses='*' -c hba_file=/tmp/hba.conf -c ssl=off -k /tmp
    stop_signal: SIGINT
    healthcheck: {test: [CMD, /usr/lib/postgresql/15/bin/pg_isready, -h, 127.0.0.1], interval: 1s, retries: 120}
