# shellcheck shell=bash
# A bare machine becomes a member by one command, as a service.
source "$SHOAL_ROOT/tests/lib/systemd.sh"

installs() { machine_exec m6 env PATH="$SYSTEMD_PATH" /opt/shoal/bin/shoal install "$@"; }

case_one_command_makes_a_machine_a_member() {
    given_disposable_cluster
    expect_match "doctor" 'ok +network +pod networking is supported' "$(machine_exec m6 shoal doctor)"
    systemd_make m6
    machine_exec m1 shoal token --ttl 1s | machine_exec m6 bash -c 'cat >/run/token && sleep 1.1'
    expect_fail 1 installs --join m1 --token-file /run/token
    expect_match "what its agent said" 'has expired .*run .shoal token. on a cluster node' "$output"
    machine_exec m1 shoal token | machine_exec m6 bash -c 'cat >/run/token'
    expect_match "install" "This node is in the cluster" "$(installs --join m1 --token-file /run/token --label disk=ssd)"
    cluster_await_members m1 6
    expect_equal "the agent's options" 'SHOAL_AGENT="--join m1 --token-file /etc/shoal/token --label disk=ssd"' \
        "$(machine_exec m6 grep '^SHOAL' /etc/shoal/agent.conf)"
    expect_equal "the token is for root alone" 600 "$(machine_exec m6 stat -c %a /etc/shoal/token)"
    # The README's page at every machine, with an image that is here.
    machine_exec m6 env PATH="$SYSTEMD_PATH" bash -euc 'shoal create deployment web --image shoal.example/web:1 --replicas 3
        shoal expose deployment/web --port 80 --target-port 8080 --type LoadBalancer'
    expect_soon 20 "the page at a machine" machine_exec m2 curl -sSf http://m6/
    # An upgrade: nothing has to be said again, and no pod ends.
    expect_match "again" "This node is in the cluster" "$(installs)"
    expect_equal "its label is still there" ssd "$(machine_exec m2 shoal get node m6 -o 'jsonpath={.metadata.labels.disk}')"
    expect_match "what systemd was told" $'daemon-reload\nenable shoal\nrestart shoal' "$(machine_exec m6 cat /run/systemd/calls)"
}
