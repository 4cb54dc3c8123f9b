# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are given to expect_soon as text.
# NetworkPolicies: who may talk to whom, on whichever machines the pods are.

# A page on port 8080 of three kinds of pods, each on two machines.
talkers() {
    local app
    for app in db web stranger; do
        cat <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: $app}
spec:
  replicas: 2
  selector: {matchLabels: {app: $app}}
  template:
    metadata: {labels: {app: $app}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: shoal.example/busybox:1
          ports: [{name: page, containerPort: 8080}]
          command: [/bin/sh, -c, 'mkdir /www; echo $app >/www/index.html; exec httpd -f -p 8080 -h /www']
          readinessProbe: {httpGet: {path: /, port: page}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: $app}
spec: {type: NodePort, selector: {app: $app}, ports: [{port: 80, targetPort: page}]}
---
YAML
    done
}
db_policy() {
    cat <<'YAML'
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db}
spec:
  podSelector: {matchLabels: {app: db}}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: page}]}]
YAML
}

# admitted APP NAME: how many of APP's two pods get both of two answers from the Service.
admitted() {
    local pod
    local -i count=0
    for pod in $(pods m1 ".items[] | select(.metadata.labels.app == \"$1\") | .metadata.name"); do
        ! machine_exec m1 shoal exec "$pod" -- sh -c "timeout 1 wget -qO- http://$2/ && timeout 1 wget -qO- http://$2/" </dev/null >/dev/null 2>&1 || count+=1
    done
    printf %s "$count"
}

case_network_policies_are_kept() {
    local port
    given_cluster
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    talkers | machine_exec m1 shoal apply -f -
    await_ready m1 6
    expect_equal "without a policy" 2 "$(admitted stranger db)"
    db_policy | machine_exec m3 shoal apply -f -
    expect_soon 5 "strangers are kept out" eval '[[ $(admitted stranger db) == 0 ]]'
    expect_equal "who may, may" 2 "$(admitted web db)"
    expect_equal "the database begins nothing" 0 "$(admitted db stranger)"
    expect_equal "others are as before" 2 "$(admitted stranger web)"
    port=$(service_get m1 db '.spec.ports[0].nodePort')
    expect_fail 28 machine_exec m6 curl -sS -m 2 "http://$(machine_address m1):$port/"
    # New pods are in both lists before they are asked for anything.
    machine_exec m2 shoal rollout restart deployment/db deployment/web
    machine_exec m2 shoal rollout status deployment/db
    machine_exec m2 shoal rollout status deployment/web
    await_ready m1 6
    expect_soon 5 "new ones that may" eval '[[ $(admitted web db) == 2 ]]'
    expect_equal "new ones that are fenced" 0 "$(admitted stranger db)"
    # Somebody empties the firewall, and the agent makes it again.
    machine_exec m1 sh -c 'nft list tables | grep policies | while read -r table; do nft delete $table; done'
    expect_soon 5 "it is made again" eval '[[ $(admitted stranger db) == 0 ]]'
    machine_exec m4 shoal delete networkpolicy db
    expect_soon 5 "without it again" eval '[[ $(admitted stranger db) == 2 ]]'
    expect_equal "no table is left" "" "$(machine_exec m1 nft list tables | grep policies || true)"
    talkers | machine_exec m1 shoal delete -f -
    then_clean
}
