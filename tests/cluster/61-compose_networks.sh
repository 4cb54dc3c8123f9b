# shellcheck shell=bash
# Names, networks and `network_mode` of Compose projects. The helpers are those of 61-compose.sh.
# shellcheck disable=SC2016,SC2317 # Commands and functions are passed to others that run them.

# _networks_write PROJECT: like compose_write. SITE stands for a server that responds with "PROJECT-HOSTNAME".
_networks_write() {
    sed "s|SITE|image: 'shoal.example/busybox:1', init: true, command: [sh, -c, 'echo $1-\`hostname\` >/tmp/index.html; exec httpd -f -p 80 -h /tmp']|g" |
        compose_write "$1"
}
_networks_get() { compose_run "$1" exec "$2" timeout 2 wget -qO- "http://$3/"; }
# _networks_lookup PROJECT SERVICE NAME: prints the addresses that 127.0.0.11 has for the plain name.
_networks_lookup() { compose_run "$1" exec "$2" nslookup -type=a "$3." 127.0.0.11 | awk '/^Address: [0-9.]+$/ { print $2 }' || true; }
_networks_restart_agents() {
    local name
    for name in $(cluster_names); do machine_signal "$name" agent KILL; done
    for name in $(cluster_names); do cluster_agent_spawn "$name"; done
    for name in $(cluster_names); do cluster_await_agent "$name"; done
    cluster_await_members m1 "$CLUSTER_SIZE"
    sleep 2 # The DNS servers get their new tables.
}

case_names_follow_networks() {
    local address before
    given_disposable_cluster
    _networks_write one <<'YAML'
services:
  db: {SITE, networks: {back: {aliases: [my_db.example]}}}
  web: {SITE, networks: {back: {}, edge: {aliases: [site]}}}
networks: {back: {}, edge: {name: edge, internal: true}}
YAML
    _networks_write two <<'YAML'
services:
  proxy: {SITE, networks: {edge: {}, default: {}}}
  store: {SITE, networks: {default: {aliases: [db]}}}
networks: {edge: {external: true}}
YAML
    compose_run one up
    compose_run two up proxy
    address=$(machine_exec m1 shoal get service db -o 'jsonpath={.spec.clusterIP}')
    expect_soon_equal 10 "another project" one-web _networks_get two proxy site
    expect_equal "the other direction" two-proxy "$(_networks_get one web proxy)"
    ! _networks_get two proxy "$address" || fail "a private network admits another project"
    expect_match "a private name" 'bad address' "$(_networks_get two proxy db 2>&1 || true)"
    expect_equal "a one-off pod of a service that is not deployed" two-proxy "$(compose_run two run store wget -qO- http://proxy/)"
    compose_run two up
    expect_soon_equal 10 "the own name" two-store _networks_get two proxy db

    expect_equal "127.0.0.11" "$(machine_exec m1 shoal get service my-db-example -o 'jsonpath={.spec.clusterIP}')" \
        "$(_networks_lookup one web my_db.example)"
    expect_match "TCP" '85 80 00 01 00 01' "$(compose_run one exec web sh -c \
        '{ printf "\0\24\0\0\1\0\0\1\0\0\0\0\0\0\2db\0\0\1\0\1"; sleep 1; } | timeout 2 nc 127.0.0.11 53' | od -An -tx1 -w64)"
    _networks_restart_agents
    expect_equal "after a restart" "$address" "$(_networks_lookup one web db)"
    expect_equal "the own name after a restart" two-store "$(_networks_get two proxy db)"

    # The new version is ready only once it has its new network.
    before=$(compose_pod db)
    sed -i 's/^  db: {\(.*\)}}$/  db: {\1, more: {}}}/; s/^networks: {/&more: {}, /
        /^services:/a\  new: {image: "shoal.example/busybox:1", command: httpd -f, init: true, networks: [more], healthcheck: {test: wget -qO- db, interval: 1s}}' \
        "$MACHINES_DIR/shared/one/compose.yaml"
    compose_run one up
    expect_equal "the database" "$before" "$(compose_pod db)"

    # A failed `up SERVICE` also reverts the policies of the others.
    before=$(machine_exec m1 shoal get networkpolicy web -o 'jsonpath={.spec}')
    sed -i 's/networks: \[more\]/networks: [back]/; s/test: wget -qO- db/test: exit 1/' "$MACHINES_DIR/shared/one/compose.yaml"
    expect_match "the failure" 'web configured.*Reverting' "$(compose_run one up new --timeout 3s 2>&1 | tr '\n' ' ' || true)"
    expect_equal "another service's policy" "$before" "$(machine_exec m1 shoal get networkpolicy web -o 'jsonpath={.spec}')"
}

case_services_of_profiles_stay_in_their_networks() {
    given_disposable_cluster
    _networks_write one <<'YAML'
services:
  db: {SITE, deploy: {update_config: {delay: 1s}}}
  apart: {SITE, networks: [other], environment: [VERSION=1], deploy: {update_config: {delay: 1s}}}
  worker: {SITE, profiles: [extra], deploy: {update_config: {delay: 1s}}}
  tool: {image: 'shoal.example/busybox:1', profiles: [tools]}
networks: {other: {}}
YAML
    compose_run one up
    expect_equal "a run" one-db "$(compose_run one run tool timeout 10 wget -qO- db)"
    compose_run one up --profile extra worker
    sed -i s/VERSION=1/VERSION=2/ "$MACHINES_DIR/shared/one/compose.yaml"
    compose_run one up
    expect_equal "after an up without the profile" one-db "$(_networks_get one deploy/worker db)"
    expect_no_match "the next up" configured "$(compose_run one up)"
    compose_run one rollback
    expect_equal "after a rollback" one-db "$(_networks_get one deploy/worker db)"
}

case_services_share_a_network_namespace() {
    local before
    given_disposable_cluster
    _networks_write one <<'YAML'
services:
  vpn: {SLEEPER, ports: ['8081:80']}
  app: {SITE, network_mode: 'service:vpn', volumes: ['data:/data']}
  tool: {SLEEPER, network_mode: 'service:vpn'}
  client: {SLEEPER}
volumes: {data: {}}
YAML
    compose_run one up
    expect_soon_equal 10 "the published port" one-vpn machine_exec m6 curl -sSf -m 2 http://m2:8081/
    expect_equal "localhost" one-vpn "$(_networks_get one tool 127.0.0.1)"
    expect_equal "a one-off pod" one-vpn "$(compose_run one run tool wget -qO- http://127.0.0.1/)"
    before=$(compose_pod vpn && compose_pod tool)
    _networks_restart_agents
    compose_run one restart app
    expect_equal "the other pods" "$before" "$(compose_pod vpn && compose_pod tool)"
    expect_match "the provider's names" '^10\.' "$(_networks_lookup one app client)"
    machine_exec m1 shoal delete pod -l app=vpn
    expect_soon_equal 20 "after the provider was replaced" one-vpn _networks_get one client vpn
    expect_equal "how it was stopped" 143 "$(pods m1 '.items[] | select(.metadata.labels.app == "app") | .status.containerStatuses[0].lastState.terminated.exitCode')"
    sed -i 's/^  vpn: {/&environment: [A=1], /' "$MACHINES_DIR/shared/one/compose.yaml"
    compose_run one up
    expect_soon_equal 10 "after an update" one-vpn _networks_get one tool 127.0.0.1
}

case_the_host_network_reaches_published_ports() {
    local pod
    given_disposable_cluster
    # 0.4.0 would store such a Service for a tenant too, although the namespace has no grant for the port.
    machine_exec m1 shoal create namespace confined
    _networks_write two <<<'services: {web: {SITE, expose: [80]}}'
    compose_run two up -n confined
    machine_exec m1 shoal annotate service web -n confined compose.shoal.dev/localhost=true
    _networks_write one <<'YAML'
services:
  proxy: {SLEEPER, network_mode: host, deploy: {mode: global}}
  private: {SITE, ports: ['127.0.0.1:8082:80'], networks: [back]}
  public: {SITE, ports: ['8081:80']}
networks: {back: {}}
YAML
    compose_run one up
    for pod in $(compose_run one ps -q proxy); do
        expect_soon_equal 10 "the private port in $pod" one-private _networks_get one "$pod" 127.0.0.1:8082
        expect_equal "the public port in $pod" one-public "$(_networks_get one "$pod" 127.0.0.1:8081)"
    done
    ! machine_exec m6 curl -s -m 2 http://m1:8082/ || fail "the private port is open to other machines"
    ! machine_exec m1 curl -s -m 2 http://127.0.0.1/ || fail "a port without a grant is open on 127.0.0.1"
}
