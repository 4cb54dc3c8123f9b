# shellcheck shell=bash
# Compares the ingress proxy with haproxy and nginx, for scripts/bench. Each runs as one process on m1 and forwards to
# the same pod. wrk generates the load from m2.
# shellcheck source=scripts/lib/packages.sh
source "$SHOAL_ROOT/scripts/lib/packages.sh"

_proxies=$SHOAL_CACHE/proxies
_proxies_run() { machine_spawn "$1" "$2" env LD_LIBRARY_PATH="$MACHINES_DIR/shared/proxies$(dirname -- "$(host_loader)")" "${@:3}"; }

# proxies_start POD_ADDRESS: starts haproxy on port 8081 and nginx on 8082 of m1, each with one worker and keep-alive.
proxies_start() {
    local dir=$MACHINES_DIR/shared/proxies
    [[ -x $_proxies/usr/bin/wrk ]] || packages_unpack_with_libraries "$_proxies" haproxy nginx wrk
    cp -r -- "$_proxies" "$dir"
    cat >"$dir/haproxy.cfg" <<CONFIG
global
    nbthread 1
defaults
    mode http
    timeout connect 5s
    timeout client 60s
    timeout server 60s
    http-reuse always
    option forwardfor
listen site
    bind :8081
    server pod $1:8080
CONFIG
    cat >"$dir/nginx.conf" <<CONFIG
daemon off;
user root root;
worker_processes 1;
pid /tmp/nginx.pid;
error_log stderr crit;
events { worker_connections 4096; }
http {
    access_log off;
    client_body_temp_path /tmp/nginx-body;
    proxy_temp_path /tmp/nginx-proxy;
    fastcgi_temp_path /tmp/nginx-fastcgi;
    uwsgi_temp_path /tmp/nginx-uwsgi;
    scgi_temp_path /tmp/nginx-scgi;
    upstream pod { server $1:8080; keepalive 64; }
    server {
        listen 8082;
        location / {
            proxy_pass http://pod;
            proxy_http_version 1.1;
            proxy_set_header Connection "";
            proxy_set_header X-Forwarded-For \$remote_addr;
        }
    }
}
CONFIG
    _proxies_run m1 haproxy "$dir/usr/sbin/haproxy" -db -f "$dir/haproxy.cfg"
    _proxies_run m1 nginx "$dir/usr/sbin/nginx" -p /tmp -c "$dir/nginx.conf" -e stderr
}

# proxies_pid NAME: prints the host PID of the process that forwards the requests.
proxies_pid() {
    local pid name=$1
    [[ $name != shoal ]] || name=shoal-edge
    for pid in $(machine_pids m1); do
        # For nginx, select the worker, whose parent has the same name.
        [[ $(<"/proc/$pid/comm") == "$name" ]] || continue
        [[ $name != nginx || $(<"/proc/$(awk '/^PPid/ { print $2 }' "/proc/$pid/status")/comm") == nginx ]] || continue
        printf '%s' "$pid"
        return 0
    done
    return 1
}

# proxies_load PORT SECONDS: sends requests from m2 over 32 connections, and prints their number. Fails on any error.
proxies_load() {
    _proxies_run m2 wrk "$MACHINES_DIR/shared/proxies/usr/bin/wrk" -t 1 -c 32 -d "$2" "http://$(machine_address m1):$1/"
    await $(($2 + 30)) grep -q '^Transfer/sec' "$(machine_log m2 wrk)" || return 1
    ! grep -E 'Non-2xx|Socket errors' "$(machine_log m2 wrk)" >&2 || return 1
    sed -n 's/^ *\([0-9]*\) requests in .*/\1/p' "$(machine_log m2 wrk)"
    : >"$(machine_log m2 wrk)"
}
