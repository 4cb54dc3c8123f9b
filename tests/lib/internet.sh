# shellcheck shell=bash
# shellcheck disable=SC2154 # The caller sets $dir to the directory that the machines share.
# Makes m5 stand in for the Internet, so that examples/guestbook runs on the nodes m1 to m3:
#   - It is the DNS server, a Debian mirror and the webhook's receiver, and its pebble takes the place of Let's Encrypt.
#   - debian:12-slim and postgres:15 are built from Debian packages in advance, instead of being pulled.
# Source it after cluster.sh and debian.sh. It needs the package pebble, and `debian_fetch shop`.

domain=guestbook.example.com

# Port 80 serves the packages as a flat repository, and appends the body of each POST to the file "alerts".
start_web_server() {
    local package
    cp -r -- "$SHOAL_CACHE/shop/api" "$dir/mirror"
    for package in "$dir"/mirror/*.deb; do
        [[ $package != *%* ]] || { mv -- "$package" "${package//%/_}" && package=${package//%/_}; }
        dpkg-deb --field "$package"
        printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "${package##*/}" "$(stat -c %s "$package")" "$(sha256sum <"$package" | cut -d' ' -f1)"
    done >"$dir/mirror/Packages"
    machine_spawn m5 web env -C "$dir/mirror" python3 -c 'import http.server
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_POST(self):
        with open("../alerts", "ab") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\n")
        self.send_response(204)
        self.end_headers()
http.server.ThreadingHTTPServer(("", 80), Handler).serve_forever()'
}

start_name_server() {
    local name
    machine_spawn m5 dns pebble-challtestsrv -dns01 :53 -defaultIPv4 '' -defaultIPv6 '' -http01 '' -https01 '' -tlsalpn01 ''
    await 60 resolve deb.debian.org m5
    resolve hooks.example.com m5
    resolve "$domain" m1 m2 m3
    for name in $(machine_names); do use_name_server "$name"; done
}

use_name_server() { machine_exec "$1" tee /etc/resolv.conf <<<"nameserver $(machine_address m5)"; }

# resolve HOST MACHINE...
resolve() {
    local name
    for name in "${@:2}"; do
        machine_exec m5 curl -sSf -d "{\"host\": \"$1\", \"addresses\": [\"$(machine_address "$name")\"]}" http://127.0.0.1:8055/add-a || return
    done
}

start_authority() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=pebble \
        -addext "subjectAltName=IP:$(machine_address m5)" -out "$dir/ca.crt" -keyout "$dir/ca.key"
    jq -n --arg dir "$dir" '{pebble: {listenAddress: ":14000", managementListenAddress: "127.0.0.1:15000",
        certificate: "\($dir)/ca.crt", privateKey: "\($dir)/ca.key", httpPort: 80, tlsPort: 443}}' >"$dir/pebble.json"
    machine_spawn m5 pebble env PEBBLE_VA_NOSLEEP=1 pebble -config "$dir/pebble.json" -dnsserver 127.0.0.1:53
    await 120 machine_exec m5 curl -sSfk -o "$dir/roots.pem" https://127.0.0.1:15000/roots/0
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: shoal.dev/v1
kind: ACMEIssuer
metadata: {name: default}
spec: {server: "https://$(machine_address m5):14000/dir", caBundle: $(base64 -w0 "$dir/ca.crt")}
YAML
}

# build_base_images CACHE: like the official image, postgres:15 starts as root, and creates a database if its volume is empty.
build_base_images() {
    local base=$dir/base
    mkdir "$base"
    cp -r -- "$SHOAL_CACHE/debian-12.tar" "$SHOAL_CACHE/shop/database" "$base/"
    cat >"$base/Dockerfile" <<'DOCKERFILE'
FROM scratch AS debian
ADD debian-12.tar /
RUN rm -f /etc/apt/apt.conf.d/*proxy* && echo 'deb [trusted=yes] http://deb.debian.org/ ./' >/etc/apt/sources.list

FROM debian AS postgres
RUN --mount=source=database,target=/packages \
    mkdir /etc/postgresql-common && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf && \
    apt-get install --yes --no-install-recommends /packages/*.deb && rm /usr/lib/*/libLLVM* && \
    install -d -o postgres -g postgres -m 700 /var/lib/postgresql/data /run/postgresql
ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin:/usr/sbin PGDATA=/var/lib/postgresql/data
COPY --chmod=755 <<'SCRIPT' /entrypoint
#!/bin/bash -e
[[ $UID != 0 ]] || exec setpriv --reuid postgres --regid postgres --init-groups "$0"
if [[ ! -e $PGDATA/PG_VERSION ]]; then
    initdb --pwfile=<(echo "$POSTGRES_PASSWORD")
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
fi
exec postgres -c listen_addresses='*' -c jit=off
SCRIPT
STOPSIGNAL SIGINT
CMD ["/entrypoint"]
DOCKERFILE
    image_build m1 --target debian -t debian:12-slim "$base"
    image_build m1 --target postgres -t postgres:15 "$base"
    machine_exec m1 shoal image save debian:12-slim -o "$base/debian.tar"
    machine_exec m1 shoal image save postgres:15 -o "$base/postgres.tar"
    rm -rf -- "$1.new" && mkdir "$1.new"
    mv -- "$base"/{debian,postgres}.tar "$1.new/"
    mv -- "$1.new" "$1"
}

load_base_images() {
    local cache
    cache=$SHOAL_CACHE/newcomer-$(declare -f build_base_images | cksum | cut -d' ' -f1)
    [[ -d $cache ]] || build_base_images "$cache"
    cluster_load_image "$cache/debian.tar"
    cluster_load_image "$cache/postgres.tar"
}

start_internet() {
    start_web_server
    start_name_server
}
