#!/bin/bash
# Creates the database if its volume is empty, and then runs the server. Environment: PGDATA, DATABASE_PASSWORD.
set -euo pipefail

sockets=/tmp

make_database() {
    initdb --username=shop --pwfile=<(printf '%s\n' "$DATABASE_PASSWORD") --auth=scram-sha-256 --encoding=UTF8 --locale=C.UTF-8
    printf 'host all all all scram-sha-256\n' >>"$PGDATA/pg_hba.conf"
    # Only this script can connect until the tables exist.
    pg_ctl start --wait --options="-c listen_addresses='' -c unix_socket_directories=$sockets"
    export PGHOST=$sockets PGUSER=shop PGPASSWORD=$DATABASE_PASSWORD
    createdb shop
    psql --quiet --set=ON_ERROR_STOP=1 --file=/srv/schema/schema.sql shop
    pg_ctl stop --wait
    : >"$PGDATA/complete"
}

if [[ ! -e $PGDATA/complete ]]; then
    rm -rf -- "$PGDATA" # left over from an interrupted start
    make_database
fi
exec postgres -c listen_addresses='*' -c unix_socket_directories=$sockets
