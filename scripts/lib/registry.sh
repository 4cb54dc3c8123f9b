# shellcheck shell=bash
# Runs an image registry (Debian's docker-registry) on a test machine, with TLS, a private CA and a password. It listens
# at https://registry.lan:5000. The user is "shoal" and the password is "secret".
# shellcheck source=scripts/lib/packages.sh
source "$SHOAL_ROOT/scripts/lib/packages.sh"

REGISTRY_HOST=registry.lan:5000
_registry_program=$SHOAL_CACHE/docker-registry/usr/bin/docker-registry

# registry_start NAME: creates the certificate, configures all machines for the registry, and starts it on NAME. To
# restart it, use registry_stop and registry_resume.
registry_start() {
    local name=$1 dir=$MACHINES_DIR/shared/registry other
    # Only unpack the package, because installing it would start a service.
    [[ -x $_registry_program ]] || packages_unpack "$SHOAL_CACHE/docker-registry" docker-registry
    mkdir -p "$dir/data"
    cp -- "$_registry_program" "$dir/"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=test CA" \
        -keyout "$dir/ca.key" -out "$dir/ca.pem" 2>/dev/null
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=registry.lan" \
        -keyout "$dir/key.pem" -out "$dir/request.pem" 2>/dev/null
    openssl x509 -req -in "$dir/request.pem" -CA "$dir/ca.pem" -CAkey "$dir/ca.key" -CAcreateserial -days 2 \
        -extfile <(printf 'subjectAltName=DNS:registry.lan\n') -out "$dir/cert.pem" 2>/dev/null
    # shellcheck disable=SC2016 # The bcrypt hash of the password.
    say 'shoal:$2b$04$135kFjpVuJ5I1HwKzkCAOesHaXxP3RaWoevo1T8zs1Pn51G0BVsGm' >"$dir/htpasswd"
    cat >"$dir/config.yml" <<YAML
version: 0.1
log: {accesslog: {disabled: false}, level: warn}
storage: {filesystem: {rootdirectory: $dir/data}}
http: {addr: ':5000', tls: {certificate: $dir/cert.pem, key: $dir/key.pem}}
auth: {htpasswd: {realm: test, path: $dir/htpasswd}}
YAML
    for other in $(machine_names); do
        machine_exec "$other" bash -c "grep -q registry.lan /etc/hosts || echo '$(machine_address "$name") registry.lan' >>/etc/hosts"
        cat >"$(machine_dir "$other")/disk/etc-shoal/registries.yaml" <<YAML
configs:
  "$REGISTRY_HOST":
    auth: {username: shoal, password: secret}
    tls: {ca_file: /etc/shoal/registry-ca.pem}
YAML
        cp -- "$dir/ca.pem" "$(machine_dir "$other")/disk/etc-shoal/registry-ca.pem"
    done
    registry_resume "$name"
}
registry_resume() {
    machine_spawn "$1" registry "$MACHINES_DIR/shared/registry/docker-registry" serve "$MACHINES_DIR/shared/registry/config.yml"
    await 10 machine_exec "$1" curl -sk https://127.0.0.1:5000/
}
registry_stop() { machine_signal "$1" registry KILL; }

# registry_remove NAME: stops the registry and undoes what registry_start configured on the machines.
registry_remove() {
    local name
    registry_stop "$1"
    for name in $(machine_names); do
        machine_exec "$name" sh -c 'sed -i /registry.lan/d /etc/hosts &&
            rm -rf /etc/shoal/registries.yaml /etc/shoal/registry-ca.pem /var/lib/containers' # skopeo creates /var/lib/containers.
    done
}

# registry_push NAME ARCHIVE REPOSITORY:TAG: pushes an image from the machine NAME with skopeo.
registry_push() {
    machine_exec "$1" skopeo --insecure-policy copy -q --dest-tls-verify=false --dest-creds shoal:secret \
        "$2" "docker://$REGISTRY_HOST/$3"
}

# registry_index NAME REPOSITORY:TAG: points the tag at an index that lists its image for this and for a foreign
# architecture. Prints the digest of the index.
registry_index() {
    local url=https://$REGISTRY_HOST/v2/${2%:*}/manifests/${2##*:} type=application/vnd.oci.image file=$MACHINES_DIR/shared/index
    local -a curl=(machine_exec "$1" curl -sSfk -u shoal:secret)
    "${curl[@]}" -H "Accept: $type.manifest.v1+json" -o "$file.manifest" "$url"
    jq -nj --arg type "$type" --arg native "$(host_architecture)" \
        --arg digest "$(_digest "$file.manifest")" --argjson size "$(stat -c %s "$file.manifest")" '
        {schemaVersion: 2, mediaType: ($type + ".index.v1+json"), manifests: ["s390x", $native | {
            mediaType: ($type + ".manifest.v1+json"), digest: $digest, size: $size, platform: {os: "linux", architecture: .}}]}' >"$file"
    "${curl[@]}" -X PUT -H "Content-Type: $type.index.v1+json" --data-binary "@$file" "$url"
    _digest "$file"
}
_digest() { printf 'sha256:%s' "$(sha256sum -- "$1" | cut -c-64)"; }

# registry_log NAME: prints the access log, one request per line.
registry_log() { cat -- "$(machine_log "$1" registry)"; }
