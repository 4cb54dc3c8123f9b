# shellcheck shell=bash
# Helpers for the tests of source volumes. m6 is outside the cluster, and runs tests/lib/source_server.py.

# sources_serve: serves $sources_dir over HTTPS at $sources_url.
sources_serve() {
    local shared=$MACHINES_DIR/shared
    sources_dir=$shared/sources sources_url=https://$(machine_address m6):9443
    mkdir -p "$sources_dir"
    [[ -e $shared/tls.crt ]] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$shared/tls.key" \
        -out "$shared/tls.crt" -subj /CN=sources -addext "subjectAltName=IP:$(machine_address m6)" 2>/dev/null
    machine_spawn m6 sources python3 -B "$SHOAL_ROOT/tests/lib/source_server.py" "$sources_dir" 9443 "$shared"/tls.{crt,key}
    expect_soon 30 "the source listens" machine_exec m6 curl -s --cacert "$shared/tls.crt" "$sources_url/"
}

# sources_secret NAMESPACE [KEY=VALUE...]: creates the Secret "source", which also has the server's certificate.
sources_secret() {
    local values=("${@:2}")
    machine_exec m1 shoal create secret generic source -n "$1" --from-file "ca.crt=$MACHINES_DIR/shared/tls.crt" \
        "${values[@]/#/--from-literal=}"
}

# sources_deploy NAMESPACE NAME REPLICAS ATTRIBUTES: deploys pods that mount the source at /data.
sources_deploy() {
    machine_exec m1 shoal apply -n "$1" -f - <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: $2}
spec:
  replicas: $3
  selector: {matchLabels: {app: $2}}
  template:
    metadata: {labels: {app: $2}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - {name: main, image: 'shoal.example/busybox:1', command: [/bin/sleep, '100000'], volumeMounts: [{name: data, mountPath: /data}]}
      volumes:
        - {name: data, csi: {driver: source.shoal.dev, nodePublishSecretRef: {name: source}, volumeAttributes: {$4}}}
YAML
}

# sources_pods NAMESPACE NAME JQ_FILTER: applies the filter to the list of the Deployment's pods.
sources_pods() { machine_exec m1 shoal get pods -n "$1" -l "app=$2" -o json | jq -r ".items | $3"; }
# sources_are_running NAMESPACE NAME COUNT
sources_are_running() { [[ $(sources_pods "$1" "$2" 'map(select(.status.containerStatuses[0].ready)) | length') == "$3" ]]; }
# sources_all_report NAMESPACE NAME REGEX: succeeds if all pods are waiting with such a message.
sources_all_report() {
    [[ $(sources_pods "$1" "$2" "length > 0 and all(.status.containerStatuses[0].state.waiting.message // \"\" | test(\"$3\"))") == true ]]
}

# sources_expect_files NAMESPACE NAME DIRECTORY: every pod must have exactly the files of DIRECTORY.
sources_expect_files() {
    local pod wanted list='find . -type f -exec md5sum {} + | sort'
    wanted=$(cd "$3" && LC_ALL=C sh -c "$list")
    for pod in $(sources_pods "$1" "$2" '.[] | select(.status.containerStatuses[0].ready) | .metadata.name'); do
        expect_equal "the files of $pod" "$wanted" "$(machine_exec m1 shoal exec -n "$1" "$pod" -- sh -c "cd /data && $list")"
    done
}
