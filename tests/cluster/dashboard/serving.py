"""Checks the figures of a model that gets requests through three nodes, as a tenant sees them, and the rendering of hostile logs."""
import pathlib
import re
import socket
import subprocess

from chromium import await_text, await_true, check, click, console_errors, log_in, log_in_as_root, open_browser, screenshot, shoal, texts, visit
from workloads import apply, deployment

NAMESPACE = "models"
HUB = pathlib.Path("/run/hub")
URL = "hf://org/tiny"
SERVER = r"""mkdir -p /www/cgi-bin; cd /www/cgi-bin
printf '#!/bin/sh\nuntil [ -e /www/go ]; do sleep 1; done; echo; echo ok' >slow
printf '#!/bin/sh\necho HTTP/1.0 500 Failed; echo' >fail
chmod +x *; httpd -p 8080 -h /www"""
# Formats for printf, and what the page must show.
LINES = {
    r"\033[1;31mERROR\033[0m plain \033[38;5;33mindexed \033[48;2;0;200;0mtrue color\033[m": "ERROR plain indexed true color",
    r"loading 10 of 100\rloaded\033[K\r": "loaded",
    r"step 1\b2": "step 2",
    r"\033[A\033[2J\033[2K\033[8mcannot erase or hide": "cannot erase or hide",
    r"\033]8;;javascript:alert(1)\007link\033]8;;\007 \033[32m<img src=x>\033[0m\342\200\256": "link <img src=x>",
    r"\033[999999999Gfar\033[38;2": " " * 199 + "far",
}
BAR = r"for i in $(seq 2000); do printf '\r\033[36mepoch\033[0m |######    | %d/2000' $i; done"
FETCH = """fetch(arguments[0], { headers: { Authorization: `Bearer ${localStorage.session}` } }).then((response) => response.text()).then(arguments[1])"""


def resource(version, kind, name, spec, annotations=None):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE, "annotations": annotations or {}}, "spec": spec}


def route(name, host, annotations=None):
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": name, "port": {"number": 8080}}}}
    return (resource("v1", "Service", name, {"selector": {"app": "llm"}, "ports": [{"port": 8080}]}, {"shoal.dev/max-concurrent-requests": "1"}),
            resource("networking.k8s.io/v1", "Ingress", name, {"rules": [{"host": host, "http": {"paths": [path]}}]}, annotations))


def deploy(url):
    source = {"driver": "source.shoal.dev", "volumeAttributes": {"url": url, "endpoint": f"http://{socket.gethostbyname('m1')}:9000"}}
    model = deployment(NAMESPACE, "llm", SERVER, {"volumeMounts": [{"name": "model", "mountPath": "/model"}]},
                       {"volumes": [{"name": "model", "csi": source}], "nodeSelector": {"kubernetes.io/hostname": "m2"}})
    model["spec"]["strategy"] = {"type": "Recreate"}
    metric = {"describedObject": {"apiVersion": "v1", "kind": "Service", "name": "llm"}, "metric": {"name": "concurrent-requests"},
              "target": {"type": "AverageValue", "averageValue": "1"}}
    apply(model, *route("llm", "llm.example"), resource("autoscaling/v2", "HorizontalPodAutoscaler", "llm", {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "llm"}, "minReplicas": 0, "maxReplicas": 1,
        "metrics": [{"type": "Object", "object": metric}]}))


def request_on_each_node(path):
    return [subprocess.Popen(["curl", "-s", "-m", "120", "-H", "Host: llm.example", f"http://{node}/cgi-bin/{path}"]) for node in ("m1", "m2", "m3")]


def await_cell(browser, column, pattern):
    await_true(f"{column} is {pattern}", lambda: any(re.fullmatch(pattern, cell, re.S) for cell in texts(browser, f"td[data-name='{column}']")))


def shows_a_download_and_requests(browser):
    deploy(URL)
    visit(browser, "serving", URL)
    clients = request_on_each_node("slow")
    await_cell(browser, "Status", r"m2\s+\d of 4 MB")
    await_cell(browser, "Waiting", "3")  # For the pod to start.
    await_cell(browser, "Waiting", "2")  # For the first request to finish.
    await_cell(browser, "Open", "3")
    await_cell(browser, "Status", "Mounted on m2")
    await_cell(browser, "Metrics", r"concurrent-requests: [\d.]+, target 1")
    shoal("exec", "-n", NAMESPACE, "deployment/llm", "--", "touch", "/www/go")
    for client in clients + request_on_each_node("fail"):
        client.wait()
    for column, pattern in (("Errors", "50%"), ("Waiting", "0"), ("Per second", r"0\.\d+"), ("Mean latency", r"[\d.]+ s"), ("95th percentile", "> 10 s")):
        await_cell(browser, column, pattern)


def shows_a_canary_and_an_update(browser):
    apply(*route("next", "llm.example", {"nginx.ingress.kubernetes.io/canary": "true", "shoal.dev/canary-steps": "5:10m, 100"}))
    await_cell(browser, "Status", "Step 1 of 2")
    await_cell(browser, "Share", "5%")
    deploy("hf://org/large")
    await_cell(browser, "Status", r"m2\s+[1-9]\d* of 40 MB")
    screenshot(browser, "serving-model")
    screenshot(browser, "serving-model", width=390)
    visit(browser, f"workload/Deployment/{NAMESPACE}/llm", "Errors per second")
    shoal("annotate", "-n", NAMESPACE, "ingress", "next", "shoal.dev/canary-stopped=by hand")
    await_cell(browser, "Status", "Stopped.*by hand.*")
    screenshot(browser, "workload-model", dark=True)


def renders_logs(browser):
    script = "".join(f"printf '{line}\\n'; " for line in LINES)
    apply(deployment(NAMESPACE, "train", f"{script}{BAR}; until [ -e /go ]; do sleep 1; done; echo"))
    visit(browser, f"workload/Deployment/{NAMESPACE}/train", "/2000")  # The bar's line has not ended yet.
    shoal("exec", "-n", NAMESPACE, "deployment/train", "--", "touch", "/go")
    expected = [*LINES.values(), "epoch |######    | 2000/2000", "serving"]
    await_true("the log is rendered", lambda: texts(browser, ".logs")[0].split("\n") == expected)
    check(texts(browser, ".logs [style*='--bad'][style*=bold]") == ["ERROR"], "the error is not red")
    check(not texts(browser, ".logs :not(div, span)"), "the log has created an element")
    screenshot(browser, "logs")


def hides_other_namespaces(browser):
    own = browser.execute_async_script(FETCH, f"/shoal/v1/requests?namespace={NAMESPACE}")
    check(set(re.findall(r'"ingress":"(.*?)/', own)) == {NAMESPACE}, f"a tenant gets {own}")
    for suffix in ("", "?namespace=", "?namespace=shop", f"/here?namespace={NAMESPACE}"):
        check("Forbidden" in browser.execute_async_script(FETCH, f"/shoal/v1/requests{suffix}"), f"a tenant may read requests{suffix}")


def main():
    for name, megabytes in (("tiny", 4), ("large", 40)):
        (HUB / "org" / name).mkdir(parents=True)
        (HUB / "org" / name / "model.gguf").write_bytes(bytes(megabytes * 1000000))
    (HUB / "rate").write_text("250000")
    shoal("create", "namespace", NAMESPACE)
    hub = subprocess.Popen(["python3", "-B", pathlib.Path(__file__).parents[2] / "lib/source_server.py", HUB, "9000"])
    try:
        with open_browser() as browser:
            log_in(browser, shoal("access", "create", "carol", "--role", "view", "--namespace", NAMESPACE))
            shows_a_download_and_requests(browser)
            shows_a_canary_and_an_update(browser)
            renders_logs(browser)
            errors = console_errors(browser)
            check(not errors, f"browser errors: {errors}")
            hides_other_namespaces(browser)
            click(browser, "Log out")
            await_text(browser, "Log in")
            log_in_as_root(browser)
            visit(browser, "images", URL)
    finally:
        hub.kill()
        shoal("delete", "namespace", NAMESPACE)


main()
