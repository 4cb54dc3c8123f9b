# shellcheck shell=bash
# Privilege separation: which processes read from ports 80, 443 and 6443, according to /proc.

# _readers NAME PORT...: connects to each port and prints "PORT NAME UID CAPABILITIES SECCOMP FILES" for every process
# on the node that holds the other end of that connection.
_readers() {
    machine_exec "$1" python3 - "${@:2}" <<'PYTHON'
import contextlib, glob, os, socket, sys, time

def holders(port, source):
    rows = [line.split() for name in ("tcp", "tcp6") for line in open("/proc/net/" + name)]
    wanted = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}") and row[2].endswith(f":{source:04X}")}
    for path in glob.glob("/proc/[0-9]*/fd/*"):
        with contextlib.suppress(OSError):
            if os.readlink(path) in wanted:
                yield path.split("/fd/")[0]

for port in map(int, sys.argv[1:]):
    link = socket.create_connection(("127.0.0.1", port), 10)
    deadline = time.monotonic() + 8
    while not (found := set(holders(port, link.getsockname()[1]))) and time.monotonic() < deadline:
        time.sleep(0.05)
    for process in found:
        status = dict(line.split(":", 1) for line in open(process + "/status"))
        print(port, status["Name"].strip(), *set(status["Uid"].split()), int(status["CapPrm"], 16), status["Seccomp"].strip(),
              *os.listdir(process + "/root"))
PYTHON
}

_api_curl() {
    machine_exec m6 curl -sk -m 20 -o /dev/null -w '%{http_code} %{http_version}' "https://$(machine_address m1):6443$1" "${@:2}"
}

case_no_root_process_reads_from_the_public_ports() {
    local token
    given_cluster
    ingress_shop shoal.example/web:1 1 | sed 's/^  rules:/  tls: [{hosts: [shop.example], secretName: none}]\n&/' |
        machine_exec m1 shoal apply -f -
    expect_soon 20 "the Ingress is open" machine_exec m1 bash -c ': </dev/tcp/127.0.0.1/80 && : </dev/tcp/127.0.0.1/443'
    expect_equal "the readers" "80 shoal-edge 64207 0 2
443 shoal-edge 64207 0 2
6443 shoal-api 64208 0 2" "$(_readers m1 80 443 6443)"

    token=$(machine_exec m1 shoal kubeconfig 2>/dev/null | awk '/token:/ && !seen++ {gsub(/"/, ""); print $2}')
    expect_equal "HTTP/2" "200 2" "$(_api_curl /api/v1/nodes --http2 -H "Authorization: Bearer $token")"
    expect_equal "HTTP/1.1" "200 1.1" "$(_api_curl /api/v1/nodes --http1.1 -H "Authorization: Bearer $token")"
    expect_equal "the proxy grants nothing" "401 2" "$(_api_curl /api/v1/nodes -H "Shoal-User: admin * root")"
    # shellcheck disable=SC2016
    machine_exec m1 sh -c 'kill -9 "$(grep -lx shoal-api /proc/[0-9]*/comm | cut -d/ -f3)"'
    expect_equal "after the proxy was killed" "200 2" "$(_api_curl /healthz)"
    then_no_shop
}
