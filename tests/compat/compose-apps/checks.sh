# shellcheck shell=bash
# What each application must do, whichever engine runs it. tests/release/compose-apps provides these functions:
#   project COMMAND...        `up`, or `down` with its options
#   inside SERVICE COMMAND... runs the command in the service's container
#   get PORT/PATH             prints the response of a published port to a client on another machine
#   exchange tcp|udp PORT     sends stdin to a published port, and prints the response
# $directory is the project's directory, and $outside the URL of a server outside the engine's networks.
# shellcheck disable=SC2154

_prints() { [[ $("${@:2}" 2>/dev/null) == "$1" ]]; }
# expect_output EXPECTED COMMAND...: retries, because a container that has started may not listen yet.
expect_output() { await 60 _prints "$@" || expect_equal "${*:2}" "$1" "$("${@:2}" 2>&1)"; }

check_site() {
    expect_output '<h1>Harbor</h1>' get 8001/
    # shellcheck disable=SC2016
    expect_output 'development costs $5' get 8001/stage.txt
    echo '<h2>TITLE</h2>' >"$directory/page.html"
    project up
    expect_output '<h2>Harbor</h2>' get 8001/
}

check_guestbook() {
    expect_output ada get 8002/ada
    project down
    project up
    expect_output 'ada bob' get 8002/bob
    project down --volumes
    project up
    expect_output cy get 8002/cy
}

check_counter() {
    expect_output PONG inside web redis-cli -h redis ping
    expect_output 1 get 8003/cgi-bin/count
    inside web touch /tmp/same-container
    project up
    inside web test -e /tmp/same-container || fail "an unchanged service was replaced"
    expect_equal "the second visit" 2 "$(get 8003/cgi-bin/count)"
}

_sql() { inside client mariadb --defaults-file=/run/secrets/client.cnf --skip-column-names -e "$1"; }
check_inventory() {
    _sql 'CREATE TABLE items AS SELECT 42 AS count'
    expect_output mysql:mysql inside db stat -c %U:%G /var/lib/mysql
    project down
    project up
    expect_output 42 _sql 'SELECT count FROM items'
}

_backends() { for _ in 1 2 3 4; do get 8005/; done | sort -u | xargs; }
check_balancer() { expect_output 'blue-host green-host' _backends; }

_store() { printf 'set fish 0 0 3\r\ncod\r\n' | exchange tcp 8006 | tr -d '\r'; }
_fetch() { printf '\0\1\0\0\0\1\0\0get fish\r\n' | exchange udp 8006 | tr -d '\r' | sed -n 2p; }
check_sessions() {
    expect_output STORED _store
    expect_output cod _fetch
    # shellcheck disable=SC2016
    expect_output '11:12 north sea read-only 0000000000000000 1' inside cache sh -c 'echo $(id -u):$(id -g) $ZONE \
        $(touch /scratch/a && ! touch /tmp/a && echo read-only) $(grep -E "CapBnd|NoNewPrivs" /proc/1/status | cut -f2)'
}

_recorded() { inside broker mosquitto_pub -t sensors/tide -m high && inside recorder tail -n 1 /records/all; }
check_sensors() {
    expect_output 'sensors/tide high' _recorded
    project down --volumes
    project up
    expect_output 'sensors/tide high' inside recorder head -n 1 /records/all
}

check_migration() {
    expect_output 7 get 8008/
    expect_output 7 inside report psql -Atc 'TABLE versions'
}

_fetch_in() { inside "$1" curl -sf -m 3 "$2" || echo unreachable; }
check_zones() {
    local vault
    expect_output edge get 8009/
    expect_output api _fetch_in edge http://api:8000/
    expect_output vault _fetch_in api http://vault:8000/
    expect_output api _fetch_in vault http://api:8000/
    expect_output outside _fetch_in api "$outside"
    vault=$(inside vault hostname -i)
    expect_equal "another network" unreachable "$(_fetch_in edge "http://$vault:8000/")"
    expect_equal "the way out of an internal network" unreachable "$(_fetch_in vault "$outside")"
}

check_assets() {
    expect_output 'p {}' get 8010/styles/site.css
    expect_output '1000:65534 2750' inside app stat -c '%u:%g %a' /app/static
    expect_equal "a volume with nocopy" '' "$(inside app ls /app/samples)"
    inside app sh -c 'echo changed >/app/static/css/site.css'
    project down
    project up
    expect_output changed get 8010/css/site.css
}
