# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# Service fields that select endpoints and distribute connections. Each pod responds with its name and the client's
# address.

# echo_pods COUNT: pods that respond with "NAME CLIENT", over HTTP on the port named page and over UDP on the port named
# talk. They use Python from the machine's /usr and become Ready when /tmp/ready exists.
echo_pods() {
    cat <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: echo}
spec:
  replicas: $1
  selector: {matchLabels: {app: echo}}
  template:
    metadata: {labels: {app: echo}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: usr, hostPath: {path: /usr}}, {name: lib, hostPath: {path: /usr/lib}}, {name: lib64, hostPath: {path: $(realpath -qe /usr/lib64 || echo /usr/lib)}}]
      containers:
        - name: main
          image: shoal.example/busybox:1
          volumeMounts:
            - {name: usr, mountPath: /usr, readOnly: true}
            - {name: lib, mountPath: /lib, readOnly: true}
            - {name: lib64, mountPath: /lib64, readOnly: true}
          ports: [{name: page, containerPort: 8080}, {name: talk, containerPort: 5300, protocol: UDP}]
          readinessProbe: {exec: {command: [test, -e, /tmp/ready]}, periodSeconds: 1}
          command:
            - /usr/bin/python3
            - -c
            - |
              import socket, threading
              name = socket.gethostname()
              def talk():
                  server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
                  server.bind(("", 5300))
                  while True:
                      client = server.recvfrom(100)[1]
                      server.sendto((name + " " + client[0] + "\n").encode(), client)
              threading.Thread(target=talk, daemon=True).start()
              server = socket.create_server(("", 8080))
              while True:
                  connection, client = server.accept()
                  connection.recv(1000)
                  connection.sendall(("HTTP/1.0 200 OK\r\n\r\n" + name + " " + client[0] + "\n").encode())
                  connection.close()
YAML
}

# talk FROM ADDRESS PORT: prints the response of the UDP server.
# echoes FROM URL: prints the distinct "NAME CLIENT" responses to 12 requests.
talk() {
    machine_exec "$1" python3 -c 'import socket, sys
client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
client.settimeout(2)
client.sendto(b"x", (sys.argv[1], int(sys.argv[2])))
print(client.recv(100).decode(), end="")' "$2" "$3" 2>/dev/null
}
echoes() { machine_exec "$1" sh -c 'for i in $(seq 12); do curl -sS -m 2 "$0" || echo "failed $?"; done' "$2" </dev/null 2>/dev/null | sort -u; }

# The pod uses its node's address. Responses to m6 must still come from the node that m6 connected to.
case_a_node_port_leads_to_the_network_of_another_machine() {
    local port name
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: host, labels: {app: host}}
spec:
  hostNetwork: true
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [/bin/sh, -c, 'mkdir /www; echo of the machine >/www/index.html; exec httpd -f -p 18080 -h /www']
---
apiVersion: v1
kind: Service
metadata: {name: host}
spec: {type: NodePort, selector: {app: host}, ports: [{port: 80, targetPort: 18080}]}
YAML
    await_ready m1 1
    port=$(service_get m1 host '.spec.ports[0].nodePort')
    for name in $(cluster_names); do
        expect_soon 20 "m6 asks $name" eval '[[ $(machine_exec m6 curl -sS -m 2 "http://$(machine_address "$name"):$port/" </dev/null) == "of the machine" ]]'
    done
    machine_exec m1 shoal delete service host
    machine_exec m1 shoal delete pod host
    then_clean
}

case_services_follow_their_policies() {
    local pod here there port address asker
    given_cluster
    { echo_pods 2 && echo --- && names_asker && cat <<'YAML'; } | machine_exec m1 shoal apply -f -
---
apiVersion: v1
kind: Service
metadata: {name: early}
spec:
  selector: {app: echo}
  publishNotReadyAddresses: true
  ports: [{name: http, port: 80, targetPort: page}, {name: udp, port: 53, targetPort: talk, protocol: UDP}]
---
apiVersion: v1
kind: Service
metadata: {name: here}
spec:
  type: NodePort
  selector: {app: echo}
  externalTrafficPolicy: Local
  internalTrafficPolicy: Local
  ports: [{name: http, port: 80, targetPort: page}, {name: udp, port: 53, targetPort: talk, protocol: UDP}]
---
apiVersion: v1
kind: Service
metadata: {name: same}
spec: {type: NodePort, selector: {app: echo}, sessionAffinity: ClientIP, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: alias}
spec: {type: ExternalName, externalName: early.default.svc.cluster.local}
YAML
    expect_soon 20 "two pods run" eval '[[ $(pods m1 "[.items[] | select(.metadata.labels.app == \"echo\" and .status.phase == \"Running\")] | length") == 2 ]]'
    # No pod is Ready, so only the Service with publishNotReadyAddresses has endpoints.
    address=$(service_get m1 early .spec.clusterIP)
    expect_soon 10 "two that are not Ready answer" eval '[[ $(echoes m1 "http://$address/" | grep -c ^echo-) == 2 ]]'
    expect_fail 7 machine_exec m1 curl -sS -m 2 "http://$(service_get m1 same .spec.clusterIP)/"
    expect_soon 20 "UDP" eval '[[ $(talk m2 "$address" 53) == echo-* ]]'
    for pod in $(pods m1 '.items[] | select(.metadata.labels.app == "echo").metadata.name'); do
        machine_exec m1 shoal exec "$pod" -- touch /tmp/ready
    done
    await_ready m1 3

    await_replication
    here=$(pods m1 '[.items[] | select(.metadata.labels.app == "echo").spec.nodeName] | first')
    there=$(comm -23 <(cluster_names | sort) <(pods m1 '.items[] | select(.metadata.labels.app == "echo").spec.nodeName' | sort) | sed -n 1p)
    port=$(service_get m1 here '.spec.ports[0].nodePort')
    expect_soon 20 "the client's address is kept, and only the machine's own pod answers" \
        eval '[[ $(echoes m6 "http://$(machine_address "$here"):$port/") =~ ^echo-[a-z0-9-]+\ $(machine_address m6)$ ]]'
    expect_soon_match 20 "by UDP, too" "^echo-.* $(machine_address m6)" talk m6 "$(machine_address "$here")" "$(service_get m1 here '.spec.ports[1].nodePort')"
    expect_no_match "a machine without one does not answer" echo- "$(echoes m6 "http://$(machine_address "$there"):$port/")"
    expect_soon_match 20 "except to itself" "^echo-" echoes "$there" "http://$(machine_address "$there"):$port/"
    expect_match "inside, too" "^echo-[a-z0-9-]+ [0-9.]+$" "$(echoes "$here" "http://$(service_get m1 here .spec.clusterIP)/")"
    expect_no_match "and not elsewhere" echo- "$(echoes "$there" "http://$(service_get m1 here .spec.clusterIP)/")"

    port=$(service_get m1 same '.spec.ports[0].nodePort')
    expect_match "a client keeps its pod" "^echo-[a-z0-9-]+ [0-9.]+$" "$(echoes m6 "http://$(machine_address "$there"):$port/")"
    asker=$(pods m1 '.items[] | select(.metadata.name == "asker").status.podIP')
    expect_soon_match 20 "another name" "echo-.* $asker" asked get alias/
    machine_exec m1 shoal delete service early here same alias
    machine_exec m1 shoal delete deployment echo
    machine_exec m1 shoal delete pod asker
    then_clean
}
