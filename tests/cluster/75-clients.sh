# shellcheck shell=bash
# shellcheck disable=SC2016
# Compatibility with third-party API clients.

# Pipelines 300 writes on one connection without waiting for responses.
case_requests_that_do_not_wait_are_all_answered() {
    local answers
    given_cluster
    answers=$(machine_exec m2 /usr/bin/python3 -c '
import socket
stream = socket.socket(socket.AF_UNIX)
stream.settimeout(30)
stream.connect("/run/shoal/shoal.sock")
for number in range(300):
    body = b"{\"apiVersion\":\"v1\",\"kind\":\"Namespace\",\"metadata\":{\"name\":\"early-%d\"}}" % (number % 100)
    stream.sendall(b"POST /api/v1/namespaces HTTP/1.1\r\nHost: m\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n" % len(body) + body)
data = b""
while data.count(b"HTTP/1.1 ") < 300:
    piece = stream.recv(65536)
    if not piece:
        break
    data += piece
print(data.count(b"HTTP/1.1 201"), data.count(b"HTTP/1.1 409"))')
    expect_equal "made, and refused because they exist" "100 200" "$answers"
    expect_soon 20 "all are at m5" eval '[[ $(machine_exec m5 shoal get namespaces -o name | grep -c early-) == 100 ]]'
    machine_exec m1 bash -c 'for number in {0..99}; do echo "early-$number"; done | xargs -n 50 shoal delete namespace' >/dev/null
    then_clean
}

# docs/reference/metrics.md is generated from the help text in /metrics. SHOAL_UPDATE_METRICS=1 regenerates it.
case_all_metrics_are_documented() {
    given_cluster
    {
        printf '# Metrics\n\nEach agent serves these metrics at `/metrics`. See [Monitoring](../how-to/monitoring.md) for scraping and alerts.\n'
        printf 'The usage of pods has the same names as in cAdvisor, and the state of objects the same as in kube-state-metrics.\n\n| Metric | Type | Description |\n|---|---|---|\n'
        machine_exec m1 curl -sS --unix-socket /run/shoal/shoal.sock http://shoal/metrics |
            awk '$2 == "HELP" { help = $0; sub(/^# HELP [^ ]+ /, "", help); gsub(/\|/, "\\|", help) }
                 $2 == "TYPE" { printf "| `%s` | %s | %s |\n", $3, $4, help }'
    } >"$MACHINES_DIR/metrics.md"
    [[ -z ${SHOAL_UPDATE_METRICS:-} ]] || cp -- "$MACHINES_DIR/metrics.md" "$SHOAL_ROOT/docs/reference/metrics.md"
    diff "$SHOAL_ROOT/docs/reference/metrics.md" "$MACHINES_DIR/metrics.md" ||
        fail "docs/reference/metrics.md is out of date; run SHOAL_UPDATE_METRICS=1 tests/cluster/run all_metrics"
    then_clean
}
