# shellcheck shell=bash
# ConfigMaps and Secrets as environment variables and files, and the status of a pod whose ConfigMap is missing.

apply_settings() { # LEVEL
    machine_exec m2 shoal apply -f - <<YAML
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {LEVEL: $1, app.conf: "level = $1"}
YAML
}
says() { machine_exec m3 shoal describe pod reader | grep "$1"; }
logs_say() { machine_exec m3 shoal logs reader | grep -x "$1"; }

case_a_pod_reads_its_config_and_sees_it_change() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  terminationGracePeriodSeconds: 1
  volumes:
  - {name: etc, configMap: {name: settings, items: [{key: app.conf, path: d/app.conf}]}}
  - name: self
    downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}, {path: uid, fieldRef: {fieldPath: metadata.uid}}]}
  containers:
  - name: main
    image: shoal.example/busybox:1
    envFrom: [{prefix: APP_, configMapRef: {name: settings}}]
    command: [/bin/sh, -c, 'echo "env $APP_LEVEL"; while :; do grep -h . /etc/app/d/app.conf /self/*; sleep 1; done']
    volumeMounts: [{name: etc, mountPath: /etc/app}, {name: self, mountPath: /self}]
YAML
    expect_soon 20 "it says what is missing" says 'configmap "settings" not found'
    apply_settings debug
    expect_soon 40 "the variable" logs_say "env debug"
    expect_soon 10 "the file" logs_say "level = debug"
    expect_soon 10 "the UID that clients see" logs_say "$(pods m2 '.items[0].metadata.uid')"
    machine_exec m2 shoal label pod reader color=blue
    expect_soon 10 "the file follows the labels" logs_say 'color="blue"'
    apply_settings quiet
    expect_soon 40 "the file follows the change" logs_say "level = quiet"
    machine_exec m1 shoal delete pod/reader configmap/settings
    then_clean
}

# follower_says TEXT: checks the log of the only Ready pod.
follower_says() { [[ $(machine_exec m3 shoal logs "$(pods m3 '[.items[] | select(ready) | .metadata.name] | join(" ")')") == "$1" ]]; }

case_a_deployment_restarts_when_its_config_changes() {
    given_cluster
    apply_settings debug
    await_replication
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: apps/v1
kind: Deployment
metadata: {name: follower, annotations: {shoal.dev/restart-on-change: "true"}}
spec:
  selector: {matchLabels: {app: follower}}
  template:
    metadata: {labels: {app: follower}}
    spec:
      terminationGracePeriodSeconds: 0
      volumes: [{name: token, projected: {sources: [{serviceAccountToken: {path: token, audience: vault}}]}}] # not an object to follow
      containers:
      - name: main
        image: shoal.example/busybox:1
        env: [{name: LEVEL, valueFrom: {configMapKeyRef: {name: settings, key: LEVEL}}}]
        command: [/bin/sh, -c, 'echo "$LEVEL"; sleep 1000']
YAML
    expect_soon 20 "the variable" follower_says debug
    machine_exec m2 shoal apply -f - <<<'{apiVersion: v1, kind: ConfigMap, metadata: {name: other}, data: {LEVEL: x}}'
    apply_settings quiet
    expect_soon 20 "the variable of the new pod" follower_says quiet
    await_replication
    expect_equal "restarts" 2 "$(machine_exec m4 shoal get deployment follower -o json | jq .metadata.generation)"
    machine_exec m1 shoal delete deployment/follower configmap/settings configmap/other
    then_clean
}

# disks_with TEXT: lists the files on the machines' disks that contain TEXT, either plain or in base64.
disks_with() { grep -rlaF -e "$1" -e "$(printf %s "$1" | base64)" "$MACHINES_DIR"/machines/*/disk || true; }

case_a_pod_reads_its_secret_and_no_disk_shows_it() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: reader, labels: {app: reader}}
spec:
  terminationGracePeriodSeconds: 1
  volumes:
  - name: all
    projected:
      defaultMode: 0400
      sources:
      - {secret: {name: db}}
      - {downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}}
  containers:
  - name: main
    image: shoal.example/busybox:1
    env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}]
    command: [/bin/sh, -c, 'echo "env ${#PASSWORD}"; df /all | tail -n 1 | cut -c1-13; cat /all/labels; [ "$(cat /all/password)" = "$PASSWORD" ] && echo " same"; sleep 1000']
    volumeMounts: [{name: all, mountPath: /all}]
YAML
    expect_soon 20 "it says what is missing" says 'secret "db" not found'
    machine_exec m2 shoal apply -f - <<<'{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: open-sesame}}'
    expect_soon 10 "the variable" logs_say "env 11"
    expect_soon 10 "the files are in memory" logs_say "shoal-secrets"
    expect_soon 10 "all in one directory" logs_say 'app="reader" same'
    machine_exec m1 shoal admin state save /var/lib/shoal/saved
    expect_match "what disks do show" 'm2/.*state\.mdb' "$(disks_with secretKeyRef)"
    expect_equal "disks that show the Secret" "" "$(disks_with open-sesame)"
    machine_exec m1 rm /var/lib/shoal/saved
    machine_exec m1 shoal delete pod/reader secret/db
    then_clean
}

case_a_secret_and_a_config_hold_one_mebibyte() {
    local files=$MACHINES_DIR/shared sum
    given_cluster
    kubectl_start "${KUBECTL:-}"
    head -c 1048576 /dev/urandom >"$files/full"
    head -c 1048577 /dev/urandom >"$files/over"
    sum=$(md5sum <"$files/full" | cut -d' ' -f1)
    k m2 create secret generic by-kubectl --from-file=value="$files/full"
    machine_exec m3 shoal create configmap by-create --from-file=value="$files/full"
    printf 'apiVersion: v1\nkind: Secret\nmetadata: {name: by-apply}\ndata:\n  value: %s\n' "$(base64 -w0 "$files/full")" >"$files/full.yaml"
    machine_exec m4 shoal apply --ack all -f "$files/full.yaml"
    expect_match "applying it again" unchanged "$(machine_exec m5 shoal apply -f "$files/full.yaml")"
    expect_fail 1 k m2 create secret generic over --from-file=value="$files/over"
    expect_match "one byte more" 'data: Too long: may not be more than 1048576 bytes' "$output"
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: a, secret: {secretName: by-kubectl}}, {name: b, secret: {secretName: by-apply}}, {name: c, configMap: {name: by-create}}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [/bin/sh, -c, 'md5sum /a/value /b/value /c/value | cut -c1-32 | xargs echo; sleep 1000']
    volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}, {name: c, mountPath: /c}]
YAML
    expect_soon 30 "the pod reads all three" logs_say "$sum $sum $sum"
    expect_equal "read on another node" "$sum  -" "$(k m5 get secret by-kubectl -o 'jsonpath={.data.value}' | base64 -d | md5sum)"
    machine_exec m1 shoal delete pod/reader secret/by-kubectl secret/by-apply configmap/by-create
    then_clean
}
