# shellcheck shell=bash
# Runs Debian's PostgreSQL on a PVC, with pgbench and pg_amcheck in the same image. Source it after common.sh,
# machines.sh, cluster.sh, packages.sh and expect.sh. It needs `scripts/deps release`.

POSTGRES_IMAGE=shoal.example/pgbench:15

# _postgres_root DEBIAN ROOT: the files of the image, from the unpacked packages and the host's libraries.
_postgres_root() {
    local from=$1/usr/lib/postgresql/15 root=$2 to=$2/usr/lib/postgresql/15 file
    mkdir -p "$root"/{bin,etc,usr/share/postgresql} "$to"/{bin,lib}
    install -d -m 1777 "$root/tmp"
    cp -- "$from"/bin/{postgres,initdb,pg_ctl,psql,pgbench,pg_amcheck} "$to/bin/"
    cp -- "$from"/lib/{plpgsql,dict_snowball,amcheck}.so "$to/lib/"
    cp -a -- "$1/usr/share/postgresql/15" "$root/usr/share/postgresql/"
    ! ldd "$to"/bin/* | grep 'not found' || die "PostgreSQL needs these libraries: run scripts/deps release"
    for file in $(ldd "$to"/bin/* | grep -oP '\s\K/\S+' | sort -u); do
        install -D -- "$file" "$root$file"
        # The image has no ld.so.conf, through which the host may find a library, such as that of a newer GCC.
        [[ $file =~ ^(/usr)?/lib ]] || ln -s -- "$file" "$root/usr/lib/"
    done
    install /bin/busybox "$root/bin/busybox"
    for file in sh cat chmod du mv rm sleep sync; do ln -s busybox "$root/bin/$file"; done
    printf 'postgres:x:999:999::/tmp:/bin/sh\n' >"$root/etc/passwd"
    printf 'postgres:x:999:\n' >"$root/etc/group"
    cat >"$root/bin/start-postgres" <<'SCRIPT'
#!/bin/sh
set -eu
if [ ! -e /data/pg/PG_VERSION ]; then
    rm -rf /data/new
    initdb --pgdata /data/new --auth trust --no-locale --data-checksums >/dev/null
    echo 'host all all all trust' >>/data/new/pg_hba.conf
    mv /data/new /data/pg
fi
chmod 700 /data/pg # A volume with an fsGroup is group-writable, which PostgreSQL rejects.
exec postgres -D /data/pg -k /tmp -h '*' -c jit=off "$@"
SCRIPT
    chmod 755 "$root/bin/start-postgres"
}

# postgres_image: prints the path of an archive of $POSTGRES_IMAGE, for cluster_load_image. The packages are unpacked
# and not installed, because installing them would start a server on the host.
postgres_image() {
    local work archive
    archive=$SHOAL_CACHE/images/pgbench-$(declare -f _postgres_root postgres_image | sha256sum | cut -c1-12).tar
    if [[ ! -f $archive ]]; then
        work=$(mktemp -d)
        {
            packages_unpack "$work/debian" postgresql-15 postgresql-client-15
            _postgres_root "$work/debian" "$work/root"
            umoci init --layout "$work/layout"
            umoci new --image "$work/layout:15"
            umoci insert --image "$work/layout:15" "$work/root" /
            umoci config --image "$work/layout:15" --os linux --architecture "$(dpkg --print-architecture)" \
                --config.user 999:999 --config.entrypoint /bin/start-postgres --config.stopsignal SIGINT \
                --config.env PATH=/bin:/usr/lib/postgresql/15/bin --config.env PGHOST=/tmp
            skopeo --insecure-policy copy --quiet "oci:$work/layout:15" "docker-archive:$work/image.tar:$POSTGRES_IMAGE"
            install -D -m 644 -- "$work/image.tar" "$archive"
        } >&2
        rm -rf -- "$work"
    fi
    printf '%s' "$archive"
}

# postgres_manifest NAME [PVC_ANNOTATIONS [SERVER_ARGUMENTS]]: prints a PVC, a Deployment and a Service, all called NAME.
# The optional arguments are a YAML map and a YAML list, on one line each.
postgres_manifest() {
    cat <<YAML
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $1, annotations: ${2:-"{}"}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $1}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: $1}}
  template:
    metadata: {labels: {app: $1}}
    spec:
      securityContext: {fsGroup: 999}
      volumes: [{name: data, persistentVolumeClaim: {claimName: $1}}]
      containers:
      - name: db
        image: $POSTGRES_IMAGE
        args: ${3:-[]}
        readinessProbe: {exec: {command: [psql, -c, SELECT]}, periodSeconds: 1, timeoutSeconds: 10}
        volumeMounts: [{name: data, mountPath: /data}]
---
apiVersion: v1
kind: Service
metadata: {name: $1}
spec: {selector: {app: $1}, ports: [{port: 5432}]}
YAML
}

# postgres_pod VIA NAME: prints the name of the server's pod. Fails unless it is Ready.
postgres_pod() { pods "$1" "[.items[] | select(ready and .metadata.labels.app == \"$2\")][0].metadata.name // empty" | grep .; }

# postgres_exec VIA NAME COMMAND...: runs a client, such as pgbench, next to the server.
postgres_exec() { machine_exec "$1" shoal exec "$(postgres_pod "$1" "$2")" -- "${@:3}"; }

# postgres_query VIA NAME SQL
postgres_query() { postgres_exec "$1" "$2" psql -XAtq -c "$3"; }

# Returns "t" if pgbench's tables agree. Run pgbench with --no-vacuum, since it otherwise empties the history.
# shellcheck disable=SC2034 # For the tests.
POSTGRES_BALANCES_AGREE='SELECT a = b AND b = t AND t = h FROM
    (SELECT sum(abalance) a FROM pgbench_accounts) a, (SELECT sum(bbalance) b FROM pgbench_branches) b,
    (SELECT sum(tbalance) t FROM pgbench_tellers) t, (SELECT coalesce(sum(delta), 0) h FROM pgbench_history) h'
