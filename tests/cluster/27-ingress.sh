# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Ingresses: requests from outside the cluster (m6) reach every node and survive disruptions.
# shellcheck source=scripts/lib/registry.sh
source "$SHOAL_ROOT/scripts/lib/registry.sh"
# shellcheck source=tests/lib/kubectl.sh
source "$SHOAL_ROOT/tests/lib/kubectl.sh"

# ingress_shop IMAGE REPLICAS
ingress_shop() {
    cat <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: $2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: web
          image: $1
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{name: web, port: 80, targetPort: http}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  rules:
    - http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {name: web}}}}]}
YAML
}

# ingress_page NAME [CURL ARGUMENT...]: requests a page from that machine, with m6 as the client.
ingress_page() { machine_exec m6 curl -sS -m 5 "${@:2}" "http://$(machine_address "$1")/" </dev/null; }
_page_everywhere() {
    local name
    for name in $(cluster_names); do [[ $(ingress_page "$name" "${@:2}") == *"$1"* ]] || return 1; done
}

then_no_shop() {
    machine_exec m1 shoal delete ingress shop
    machine_exec m1 shoal delete service shop
    machine_exec m1 shoal delete deployment shop
    then_clean
}

case_an_ingress_serves_at_every_machine() {
    local dir name output
    given_cluster
    ingress_shop shoal.example/web:1 2 | machine_exec m1 shoal apply -f -
    await_ready m1 2
    expect_soon 20 "every machine has the page" _page_everywhere "version 1"

    dir=$MACHINES_DIR/shared
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=shop.example \
        -addext subjectAltName=DNS:shop.example -out "$dir/tls.crt" -keyout "$dir/tls.key" 2>/dev/null
    machine_exec m2 shoal apply -f - <<YAML
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: secure}
spec:
  tls: [{hosts: [shop.example], secretName: shop-tls}]
  rules:
    - host: shop.example
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {number: 80}}}}]}
    - host: lost.example
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shpo, port: {number: 80}}}}]}
YAML
    await_replication
    output=$(machine_exec m3 shoal describe ingress secure)
    expect_match "what is wrong" "Service shpo does not exist.*Secret shop-tls does not exist" "${output//$'\n'/ }"
    expect_match "status says so" "ingress/secure: Service shpo does not exist" "$(machine_exec m3 shoal status)"
    machine_exec m3 shoal apply -f - <<YAML
apiVersion: v1
kind: Secret
metadata: {name: shop-tls}
type: kubernetes.io/tls
data: {tls.crt: $(base64 -w0 "$dir/tls.crt"), tls.key: $(base64 -w0 "$dir/tls.key")}
YAML
    for name in m1 m5; do
        expect_soon 20 "$name has the certificate" eval '[[ $(machine_exec m6 curl -sS -m 5 --cacert "$dir/tls.crt" \
            --connect-to "::$(machine_address "$name"):" https://shop.example/ </dev/null 2>/dev/null) == *"version 1"* ]]'
    done
    expect_soon 10 "the expiry has a metric" eval '[[ $(machine_exec m2 curl -sS --unix-socket /run/shoal/shoal.sock \
        http://shoal/metrics) == *expiration_timestamp_seconds?ingress=?default/secure* ]]'
    expect_soon_match 20 "by http" "308 https://shop.example/" \
        machine_exec m6 curl -sS -o /dev/null -w '%{http_code} %{redirect_url}' -H 'Host: shop.example' "http://$(machine_address m4)/"
    machine_exec m1 shoal delete ingress secure
    machine_exec m1 shoal delete secret shop-tls
    _a_service_waits_for_port_80
    then_no_shop
    expect_soon 20 "the port is closed" eval '! ingress_page m1 2>/dev/null'
}

# A later LoadBalancer Service cannot take traffic from the Ingresses, and the conflict is reported. The reverse also
# holds.
late_service() {
    cat <<YAML
apiVersion: v1
kind: Service
metadata: {name: late}
spec: {type: LoadBalancer, selector: {app: $1}, ports: [{port: 80, targetPort: http}]}
YAML
}
_a_service_waits_for_port_80() {
    late_service nobody | machine_exec m1 shoal apply -f -
    await_replication
    expect_match "who has it" "host port 80 is used by the Ingresses" "$(machine_exec m3 shoal describe service late)"
    expect_soon_match 20 "as an event" "PortTaken.*is used by the Ingresses" machine_exec m2 shoal get events
    _page_everywhere "version 1" || fail "the Service has taken the port"
    machine_exec m1 shoal delete ingress shop
    late_service shop | machine_exec m1 shoal apply -f -
    expect_soon 10 "then the port leads to the Service" _page_everywhere "version 1"
    ingress_shop shoal.example/web:1 2 | machine_exec m1 shoal apply -f -
    await_replication
    expect_match "the Ingress says so" "host port 80 is used by Service default/late" "$(machine_exec m4 shoal describe ingress shop)"
    machine_exec m1 shoal delete service late
    expect_soon 10 "and back to the Ingresses" _page_everywhere "version 1"
}

# An echo server, exposed at /echo and on a node port.
echo_pod() {
    cat <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: echo, labels: {app: echo}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: shoal.example/busybox:1
      command:
        - /bin/sh
        - -c
        - |
          cat >/tmp/echo <<'END'
          #!/bin/sh
          while read -r line && [ ${#line} -gt 1 ]; do :; done
          printf 'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
          exec cat
          END
          chmod +x /tmp/echo
          exec nc -ll -p 8080 -e /tmp/echo
---
apiVersion: v1
kind: Service
metadata: {name: echo}
spec: {type: NodePort, selector: {app: echo}, ports: [{port: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: echo}
spec:
  rules:
    - http: {paths: [{path: /echo, pathType: Prefix, backend: {service: {name: echo, port: {number: 8080}}}}]}
YAML
}
then_no_echo() {
    machine_exec m1 shoal delete ingress echo
    machine_exec m1 shoal delete service echo
    machine_exec m1 shoal delete pod echo
}

# socket_open MACHINE TITLE ADDRESS PORT: opens a WebSocket from the machine to the echo pod and exchanges messages
# until it closes. It never reconnects.
# socket_lives MACHINE TITLE: checks that responses still arrive.
socket_open() {
    machine_spawn "$1" "$2" python3 -c '
import socket, sys, time
answer = b""
while b" 101 " not in answer:
    time.sleep(0.1)
    try:
        client = socket.create_connection((sys.argv[1], int(sys.argv[2])), 10)
        client.sendall(b"GET /echo HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
        answer = client.recv(4096)
    except OSError:
        pass
while True:
    client.sendall(b"ping")
    print(client.recv(4).decode(), flush=True)
    time.sleep(0.05)' "$3" "$4"
    expect_soon 15 "$1 has an open socket to $3" _pings "$1" "$2" 1
}
socket_lives() {
    : >"$(machine_log "$1" "$2")"
    expect_soon 20 "the $2 of $1 is still open" _pings "$1" "$2" 5
}
_pings() { (($(grep -c ping "$(machine_log "$1" "$2")") >= $3)); }

# name_at MACHINE NAME: resolves the name as a pod on that machine would.
name_at() {
    # shellcheck disable=SC2016
    machine_exec "$1" sh -c 'busybox nslookup "$0" "$(ip -4 -o address show shoal0 | sed "s/.*inet \([0-9.]*\).*/\1/")"' "$2"
}

case_connections_outlive_agents() {
    local address port name
    given_cluster
    echo_pod | machine_exec m1 shoal apply -f -
    address=$(service_get m1 echo .spec.clusterIP)
    port=$(service_get m1 echo '.spec.ports[0].nodePort')
    socket_open m6 websocket "$(machine_address m1)" 80
    socket_open m6 connection "$(machine_address m2)" "$port"
    socket_open m3 connection "$address" 8080
    for name in $(cluster_names); do
        expect_soon_match 20 "the name on $name" "$address" name_at "$name" echo.default.svc.cluster.local
    done
    for name in $(cluster_names); do machine_signal "$name" agent KILL; done
    socket_lives m6 websocket
    socket_lives m6 connection
    socket_lives m3 connection
    for name in $(cluster_names); do
        expect_match "a name while no agent runs on $name" "$address" "$(name_at "$name" echo.default.svc.cluster.local)"
    done
    for name in $(cluster_names); do cluster_agent_spawn "$name"; done
    for name in $(cluster_names); do cluster_await_agent "$name"; done
    cluster_await_members m1 "$CLUSTER_SIZE"
    await_ready m1 1
    socket_lives m6 websocket
    socket_lives m6 connection
    socket_lives m3 connection
    machine_signal m6 websocket KILL
    machine_signal m6 connection KILL
    machine_signal m3 connection KILL
    then_no_echo
    then_clean
}

case_no_request_fails_while_everything_changes() {
    local name
    local -a urls=()
    given_cluster
    ingress_shop shoal.example/web:1 3 | machine_exec m1 shoal apply -f -
    await_ready m1 3
    expect_soon 20 "every machine has the page" _page_everywhere "version 1"
    for name in $(cluster_names); do urls+=("http://$(machine_address "$name")/"); done
    echo_pod | machine_exec m1 shoal apply -f -
    socket_open m6 socket "$(machine_address m1)" 80
    load_begin m6 --keep 300 "${urls[@]}"
    machine_exec m2 shoal set image deployment/shop web=shoal.example/web:2
    machine_exec m2 shoal rollout status deployment/shop >/dev/null
    machine_exec m3 shoal scale deployment/shop --replicas 6
    await_ready m1 7
    for name in m1 m4; do
        machine_signal "$name" agent KILL
        cluster_agent_start "$name"
    done
    machine_exec m3 shoal scale deployment/shop --replicas 2
    await_ready m1 3
    expect_match "requests" '[0-9]{3,} requests, 0 failed' "$(load_end m6)"
    expect_soon 20 "every machine has the new page" _page_everywhere "version 2"
    socket_lives m6 socket
    machine_signal m6 socket TERM
    then_no_echo
    then_no_shop
}

# Runs one pod that is slow to become Ready. Restarts the agents of its node and of a node without pods, as systemd
# would. Each stays down for longer than peers wait for an agent that has crashed.
case_a_restart_of_agents_fails_no_connection() {
    local holder other port name pod
    given_cluster
    ingress_shop shoal.example/web:1 1 | sed 's/periodSeconds: 1/&, initialDelaySeconds: 2/; s/^spec: {selector/spec: {type: NodePort, selector/' |
        machine_exec m1 shoal apply -f -
    await_ready m1 1
    expect_soon 20 "every machine has the page" _page_everywhere "version 1"
    read -r pod holder _ < <(pods_table m1)
    other=$(cluster_names | grep -vx "$holder" | tail -n 1)
    port=$(service_get m1 shop '.spec.ports[0].nodePort')
    for name in "$holder" "$other"; do
        expect_soon 20 "the node port of $name" machine_exec m6 curl -sSf -m 5 "http://$(machine_address "$name"):$port/"
    done
    load_begin m6 300 "http://$(machine_address "$other")/" "http://$(machine_address "$other"):$port/" "http://$(machine_address "$holder"):$port/"
    for name in "$holder" "$other"; do
        machine_signal "$name" agent TERM
        expect_soon 10 "the agent has ended" eval '! machine_spawned "$name" agent'
        sleep 3 # Longer than peers wait for an agent that has crashed.
        cluster_agent_start "$name"
    done
    expect_match "requests" '[0-9]{2,} requests, 0 failed' "$(load_end m6)"
    expect_equal "the pods" "$pod" "$(pods m1 '.items[].metadata.name')"
    # Delete the pod, and kill its agent during the last second in which the pod still serves requests.
    machine_exec "$holder" shoal delete pod "$pod" --wait=false
    expect_soon 20 "the pod stops" eval '[[ $(pods "$other" ".items[] | select(ready) | .metadata.name") != *"$pod"* ]]'
    machine_signal "$holder" agent KILL
    cluster_agent_start "$holder"
    expect_soon 20 "the pod is replaced all the same" eval '[[ $(pods_table m1) != *"$pod"* && $(pods_ready m1) == 1 ]]'
    then_no_shop
}

# ingress_canary WEIGHT: deploys a second version of the shop.
ingress_canary() {
    cat <<YAML
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: canary
  annotations:
    nginx.ingress.kubernetes.io/canary: "true"
    nginx.ingress.kubernetes.io/canary-weight: "$1"
    nginx.ingress.kubernetes.io/canary-by-header: X-Canary
    nginx.ingress.kubernetes.io/canary-by-cookie: version
spec:
  rules:
    - http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: canary, port: {name: web}}}}]}
YAML
}
# canary_share MACHINE COUNT [CURL ARGUMENT...]: prints how many of COUNT requests reach version 2.
canary_share() { machine_exec m6 curl -sS -m 10 "${@:3}" "http://$(machine_address "$1")/?[1-$2]" </dev/null | grep -c "version 2"; }

_canary_counted() {
    machine_exec "$1" shoal describe ingress canary | tr '\n' ' ' |
        grep -E 'canary +20 of 100 +[0-9]{2,3} +0 +shop +the rest +[0-9]{3} +0' || return 1
    machine_exec "$1" curl -sS --unix-socket /run/shoal/shoal.sock http://shoal/metrics |
        grep 'requests_total{ingress="default/canary",.*service="default/canary",code="2xx"} [0-9]'
}

case_a_canary_takes_its_share() {
    local name count
    local -a urls=()
    given_cluster
    ingress_shop shoal.example/web:1 1 | machine_exec m1 shoal apply -f -
    ingress_shop shoal.example/web:2 1 | sed 's/shop/canary/g; /^apiVersion: networking/,$d' | machine_exec m1 shoal apply -f -
    await_ready m1 2
    expect_soon 20 "every machine has the page" _page_everywhere "version 1"
    ingress_canary 20 | machine_exec m2 shoal apply -f -
    expect_soon 20 "the header chooses everywhere" _page_everywhere "version 2" -H "X-Canary: always"
    count=$(canary_share m3 500)
    ((count >= 55 && count <= 145)) || fail "$count of 500 requests went to the canary, instead of about 100"
    expect_soon 20 "requests are counted by version" _canary_counted m3
    expect_match "a user with the cookie" "^50$" "$(canary_share m4 50 -b version=always)"
    expect_match "and one without" "^0$" "$(canary_share m4 50 -b version=never)"
    for name in $(cluster_names); do urls+=("http://$(machine_address "$name")/"); done
    load_begin m6 --keep 300 "${urls[@]}"
    ingress_canary 100 | machine_exec m3 shoal apply -f -
    expect_soon 20 "the canary has all" _page_everywhere "version 2"
    machine_exec m1 shoal delete deployment canary
    expect_soon 10 "without pods it has none" _page_everywhere "version 1"
    machine_exec m1 shoal delete ingress canary
    expect_match "requests" '[0-9]{3,} requests, 0 failed' "$(load_end m6)"
    machine_exec m1 shoal delete service canary
    then_no_shop
}

_canary_says() { machine_exec m4 shoal describe ingress canary | grep -E "$1"; }

case_a_canary_goes_step_by_step() {
    given_cluster
    ingress_shop shoal.example/web:1 1 | machine_exec m1 shoal apply -f -
    ingress_canary "0:1s, 50" | sed 's|nginx.*canary-weight|shoal.dev/canary-steps|' | machine_exec m2 shoal apply -f -
    expect_soon 10 "it waits for pods" _canary_says "first step starts when"
    ingress_shop shoal.example/web:2 1 | sed 's/shop/canary/g; /^apiVersion: networking/,$d' | machine_exec m1 shoal apply -f -
    await_ready m1 2
    expect_soon 20 "it reaches its last step" _canary_says '50 of 100 \(step 2 of 2\)'
    expect_soon 10 "it gets requests" canary_share m3 20
    # The exec session terminates along with the container.
    machine_exec m1 shoal exec deployment/canary -- /usr/sbin/nginx -s stop </dev/null || true
    expect_soon 20 "it is stopped" _canary_says "canary is stopped: pod canary-"
    expect_soon 10 "an event tells it" eval 'machine_exec m3 shoal get events | grep "CanaryStopped.*pod canary-"'
    expect_soon_equal 20 "its progress is deleted" "" machine_exec m1 shoal get canaryprogresses -o name
    await_replication
    machine_exec m1 shoal annotate --overwrite ingress canary shoal.dev/canary-stopped- "shoal.dev/canary-steps=10:1s, 100"
    expect_soon 40 "it begins anew, and ends" _canary_says '100 of 100'
    expect_soon 10 "every machine has the new version" _page_everywhere "version 2"
    machine_exec m1 shoal annotate --overwrite ingress canary "shoal.dev/canary-steps=10:1h, 50"
    expect_soon 10 "it takes less" eval 'machine_exec m1 shoal get canaryprogresses -o json | jq -e ".items[0].status.weight == 50"'
    machine_exec m1 shoal set image deployment/canary '*=shoal.example/web:1'
    expect_soon 30 "another version begins with the first step" _canary_says '10 of 100 \(step 1 of 2\)'
    machine_exec m1 shoal delete ingress/canary service/canary deployment/canary
    expect_soon 20 "its progress goes with it" eval '[[ -z $(machine_exec m1 shoal get canaryprogresses -o name) ]]'
    then_no_shop
}

# Deploys a version that responds to every request with status 500. It needs a real server: the accept queue of nc has two
# places, and after a burst of requests, the connections that did not fit stay half open for 30 s.
ingress_broken() {
    cat <<'YAML'
apiVersion: v1
kind: Pod
metadata:
  name: echo
  labels: {app: echo}
  annotations:
    config: |
      daemon off; user www-data; pid /tmp/pid; error_log stderr; events {}
      http {
        access_log off; keepalive_timeout 0; client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp;
        uwsgi_temp_path /tmp; scgi_temp_path /tmp;
        server { listen 8080; return 500; }
      }
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: config, downwardAPI: {items: [{path: nginx.conf, fieldRef: {fieldPath: "metadata.annotations['config']"}}]}}]
  containers: [{name: main, image: 'shoal.example/web:1', args: [-c, /config/nginx.conf], volumeMounts: [{name: config, mountPath: /config}]}]
---
{apiVersion: v1, kind: Service, metadata: {name: echo}, spec: {selector: {app: echo}, ports: [{port: 8080}]}}
---
YAML
    ingress_canary 50 | sed 's/name: canary, port: {name: web}/name: echo, port: {number: 8080}/
        s/^  annotations:/&\n    shoal.dev\/canary-max-errors: "5%"/'
}
_canary_is_stopped() {
    canary_share m2 100 >/dev/null
    machine_exec "$1" shoal describe ingress canary | grep "canary is stopped: .* of .* requests .* the limit is 5%"
}

# await_canary_counts COUNT: waits until the agent of m2 has counted every request to the echo pod. Mirrored requests
# outlive their originals, and the proxy reports once a second, so late failures would stop a resumed canary again. A
# request for a missing page marks the report; COUNT is the number of such requests, including this one.
await_canary_counts() {
    local address
    address=$(machine_exec m2 shoal get pod echo -o json | jq -er .status.podIP)
    expect_soon_equal 30 "open requests to the canary" "" \
        machine_exec m2 ss -Htn state established state syn-sent state close-wait dst "$address"
    machine_exec m6 curl -sS -o /dev/null -H "X-Canary: never" "http://$(machine_address m2)/missing" </dev/null
    expect_soon_match 20 "the proxy's report" "service=.default/shop.,code=.4xx.. $1" \
        machine_exec m2 curl -sS --unix-socket /run/shoal/shoal.sock http://shoal/metrics
}

case_a_failing_canary_is_stopped() {
    local name
    given_cluster
    ingress_shop shoal.example/web:1 1 | machine_exec m1 shoal apply -f -
    ingress_broken | machine_exec m1 shoal apply -f -
    await_ready m1 2
    expect_soon 15 "the canary is stopped" _canary_is_stopped m4
    for name in m2 m5; do
        expect_soon 20 "$name has the other version alone" eval \
            '[[ $(machine_exec m6 curl -sS "http://$(machine_address "$name")/?[1-50]" </dev/null | grep -c "version 1") == 50 ]]'
    done
    await_replication
    expect_match "status" "ingress/canary: this canary is stopped: .* requests failed on one node" "$(machine_exec m3 shoal status)"
    expect_soon_match 20 "events" "CanaryStopped" machine_exec m3 shoal get events
    # The rollout continues with mirrored requests. They also fail, but no client sees the errors.
    await_canary_counts 1
    load_begin m6 --keep 100 "http://$(machine_address m2)/"
    machine_exec m1 shoal annotate ingress canary shoal.dev/canary-stopped- shoal.dev/canary-mirror=true
    expect_soon 15 "it is stopped again" _canary_is_stopped m1
    expect_match "requests" '[0-9]{2,} requests, 0 failed' "$(load_end m6)"
    # Without requests, nothing stops it while it is described.
    await_canary_counts 2
    machine_exec m1 shoal annotate ingress canary shoal.dev/canary-stopped-
    expect_match "it continues" "copies of 50 of 100" "$(machine_exec m1 shoal describe ingress canary)"
    machine_exec m1 shoal delete ingress canary
    machine_exec m1 shoal delete service echo
    machine_exec m1 shoal delete pod echo
    then_no_shop
}

# Uses only what a Kubernetes user already has: manifests, an image in a registry, and kubectl.
case_a_site_needs_nothing_but_kubectl() {
    local name file=$MACHINES_DIR/shared/site.yaml
    local -a urls=()
    given_cluster
    kubectl_start "${KUBECTL:-}"
    registry_start m6
    cp -- "$SHOAL_CACHE"/images/web-[12].tar "$MACHINES_DIR/shared/"
    registry_push m6 "oci-archive:$MACHINES_DIR/shared/web-1.tar" site:1
    registry_push m6 "oci-archive:$MACHINES_DIR/shared/web-2.tar" site:2
    sed "s|shoal.example/web|$REGISTRY_HOST/site|" "$SHOAL_ROOT/examples/site.yaml" - >"$file" <<'YAML'
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: site}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: site}
  minReplicas: 3
  maxReplicas: 6
  metrics: [{type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 500m}}}]
YAML
    expect_match "apply" "ingress.networking.k8s.io/site created.*autoscaler.autoscaling/site created" "$(k m1 apply -f "$file")"
    expect_match "rollout" "successfully rolled out" "$(k m2 rollout status deployment/site --timeout=60s)"
    expect_soon 20 "every machine has the page" _page_everywhere "version 1"
    for name in $(cluster_names); do urls+=("http://$(machine_address "$name")/"); done
    load_begin m6 --keep 200 "${urls[@]}"
    expect_match "set image" "image updated" "$(k m3 set image deployment/site "web=$REGISTRY_HOST/site:2")"
    expect_match "update" "successfully rolled out" "$(k m4 rollout status deployment/site --timeout=60s)"
    expect_soon 20 "every machine has the new page" _page_everywhere "version 2"
    expect_match "requests" '[0-9]{3,} requests, 0 failed' "$(load_end m6)"
    expect_soon_match 20 "autoscaler" "site +Deployment/site +.*/500m +3 +6 +3" k m5 get hpa
    k m1 delete -f "$file"
    registry_remove m6
    remove_added_images
    then_clean
}

# _holds COUNT: that many requests are waiting in the pod "blue".
_holds() { [[ $(machine_exec m1 shoal exec blue -- sh -c 'ls /tmp/held.* | wc -l') == "$1" ]]; }
_has_responded() { [[ $(<"$(machine_log "$1" held)") == released ]]; }

case_requests_outlive_their_service_and_ingress() {
    local name
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: blue, labels: {app: shop}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: web
      image: shoal.example/busybox:1
      ports: [{name: http, containerPort: 8080}]
      command: [/bin/sh, -c]
      args:
        - |
          mkdir -p /tmp /www/cgi-bin && echo blue >/www/index.html
          printf '#!/bin/sh\nmktemp /tmp/held.XXXXXX >&2; until [ -e /tmp/go ]; do sleep 0.1; done; echo; echo released' >/www/cgi-bin/hold
          chmod +x /www/cgi-bin/hold && exec httpd -f -p 8080 -h /www
YAML
    ingress_shop unused 0 | sed '1,/^---$/d' | machine_exec m1 shoal apply -f -
    expect_soon 30 "every machine has the page" _page_everywhere blue
    machine_spawn m6 held curl -sS -d x "http://$(machine_address m1)/cgi-bin/hold"
    machine_spawn m2 held curl -sS -d x "http://$(machine_exec m2 shoal get service shop -o json | jq -r .spec.clusterIP)/cgi-bin/hold"
    expect_soon 30 "the pod has both requests" _holds 2
    machine_exec m1 shoal patch service shop -p '{"spec":{"selector":{"app":"green"}}}'
    expect_soon 30 "no machine has the page" _page_everywhere 503
    machine_exec m1 shoal delete service shop
    machine_exec m1 shoal delete ingress shop
    expect_soon 30 "the port is closed" eval '! ingress_page m1 2>/dev/null'
    machine_exec m1 shoal exec blue -- touch /tmp/go
    for name in m2 m6; do expect_soon 30 "$name has its response" _has_responded "$name"; done
    machine_exec m1 shoal delete pod blue
    then_clean
}
