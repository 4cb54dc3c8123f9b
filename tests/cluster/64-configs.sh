# shellcheck shell=bash
# ConfigMaps and Secrets as variables and files, and what a pod without its ConfigMap says.

apply_settings() { # LEVEL
    machine_exec m2 shoal apply -f - <<YAML
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {LEVEL: $1, app.conf: "level = $1"}
YAML
}
says() { machine_exec m3 shoal describe pod reader | grep -q "$1"; }
logs_say() { machine_exec m3 shoal logs reader | grep -qx "$1"; }

case_a_pod_reads_its_config_and_sees_it_change() {
    given_cluster
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m1
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: etc, configMap: {name: settings, items: [{key: app.conf, path: d/app.conf}]}}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    envFrom: [{prefix: APP_, configMapRef: {name: settings}}]
    command: [/bin/sh, -c, 'echo "env $APP_LEVEL"; while :; do cat /etc/app/d/app.conf; echo; sleep 1; done']
    volumeMounts: [{name: etc, mountPath: /etc/app}]
YAML
    expect_soon 20 "it says what is missing" says 'configmap "settings" not found'
    apply_settings debug
    expect_soon 40 "the variable" logs_say "env debug"
    expect_soon 10 "the file" logs_say "level = debug"
    apply_settings quiet
    expect_soon 40 "the file follows the change" logs_say "level = quiet"
    machine_exec m1 shoal delete pod/reader configmap/settings
    then_clean
}

# follower_says TEXT: the one pod that is Ready.
follower_says() { [[ $(machine_exec m3 shoal logs "$(pods m3 '[.items[] | select(ready) | .metadata.name] | join(" ")')") == "$1" ]]; }

case_a_deployment_restarts_when_its_config_changes() {
    given_cluster
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m1
    apply_settings debug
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
    expect_equal "restarts" 2 "$(machine_exec m4 shoal get deployment follower -o json | jq .metadata.generation)"
    machine_exec m1 shoal delete deployment/follower configmap/settings configmap/other
    then_clean
}

# disks_with TEXT: the files on the machines' disks that hold it, also encoded as the API shows it.
disks_with() { grep -rlaF -e "$1" -e "$(printf %s "$1" | base64)" "$MACHINES_DIR"/machines/*/disk || true; }

case_a_pod_reads_its_secret_and_no_disk_shows_it() {
    given_cluster
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m1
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
    expect_soon 10 "all in one folder" logs_say 'app="reader" same'
    machine_exec m1 shoal backup /var/lib/shoal/saved
    expect_match "what disks do show" 'm2/.*state\.mdb' "$(disks_with secretKeyRef)"
    expect_equal "disks that show the Secret" "" "$(disks_with open-sesame)"
    machine_exec m1 rm /var/lib/shoal/saved
    machine_exec m1 shoal delete pod/reader secret/db
    then_clean
}
