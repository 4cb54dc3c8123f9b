"""Repairs a crash loop, an OOM kill, a bad image and an unschedulable pod, starting at the list of problems. Also tests the editor and logs."""
import base64
import pathlib
import re

from selenium.webdriver.support.select import Select

from chromium import await_text, await_true, check, click, console_errors, log_in_as_root, open_browser, screenshot, shoal, text, texts, visit
from workloads import apply, await_serving, deployment, get, pods_of, preview_and_save, type_over

NAMESPACE = "repairs"
MARKUP = "<img src=x onerror=document.title=1>"


def problem_of(browser, name):
    """Returns the tone and the text of a workload's problem on the overview, or None."""
    return browser.execute_script("""
        const item = [...document.querySelectorAll('.health li')].find((item) => item.innerText.includes(`Open ${arguments[0]}`));
        return item ? [item.querySelector('.status').classList[1], item.innerText] : null""", name)


def await_problem(browser, name, tone, pattern):
    visit(browser, "")
    await_true(f"{name} has a {tone} problem with {pattern}", lambda: (found := problem_of(browser, name)) and found[0] == tone and re.search(pattern, found[1]))


def await_repaired(browser, name):
    pod = await_serving(NAMESPACE, name)[0]
    check(pod["status"]["containerStatuses"][0]["restartCount"] == 0, f"{name} has restarted after its repair")
    await_true(f"{name} is green", lambda: texts(browser, ".title .status.good") == ["1/1 ready"])
    visit(browser, "", f"No problems in {NAMESPACE}")


def show_logs(browser, choice, word):
    Select(browser.find_element("css selector", "[aria-label='Logs to show']")).select_by_visible_text(choice)
    await_true(f"{word!r} is in the logs", lambda: word in "".join(texts(browser, ".logs")))


def repairs_a_crash_loop(browser):
    apply(deployment(NAMESPACE, "crash", 'echo "run $(cat /proc/sys/kernel/random/uuid)"; [ $MODE = production ] || { echo "unknown mode $MODE"; exit 1; }',
                     {"env": [{"name": "MODE", "value": "staging"}]}))
    await_problem(browser, "crash", "bad", "CrashLoopBackOff|Error")
    screenshot(browser, "repair-problem", width=390)
    click(browser, "Open crash")
    await_true("crash is red", lambda: texts(browser, ".title .status.bad") == ["0/1 ready"])
    await_true("two restarts", lambda: pods_of(NAMESPACE, "crash")[0]["status"]["containerStatuses"][0]["restartCount"] > 1, interval_s=0.5)
    show_logs(browser, "Previous run", "unknown mode staging")
    broken = pods_of(NAMESPACE, "crash")[0]["metadata"]["name"]
    click(browser, "Edit")
    type_over(browser, "staging", "production")
    click(browser, "Preview changes")
    await_text(browser, "value: production")
    screenshot(browser, "repair-edit")
    screenshot(browser, "repair-edit", dark=True, width=390)
    preview_and_save(browser, "1 pod is replaced")
    await_repaired(browser, "crash")
    return broken


def shows_the_logs_of_a_replaced_pod(browser, broken):
    visit(browser, f"workload/Deployment/{NAMESPACE}/crash", "serving")
    check("unknown mode" not in texts(browser, ".logs")[0], "the live logs include a replaced pod")
    show_logs(browser, "Last hour", f"[{broken}] unknown mode staging")
    show_logs(browser, "Last hour", "] serving")
    expected = sorted(re.findall(r"run \S+", shoal("logs", "-n", NAMESPACE, "deployment/crash", "--since", "1h")))
    check(len(expected) > 2, f"too few runs: {expected}")
    await_true("every run is shown once", lambda: sorted(re.findall(r"run \S+", texts(browser, ".logs")[0])) == expected)
    visit(browser, f"pod/{NAMESPACE}/{broken}", "unknown mode staging")
    browser.find_element("css selector", "input[type=checkbox]").send_keys(" ")
    screenshot(browser, "repair-replaced-pod", width=390)
    browser.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": "/run/downloads"})
    click(browser, "Download")
    file = pathlib.Path("/run/downloads/logs.txt")
    await_true("the download", lambda: file.exists() and re.search(r"^\d{4}-\S+Z unknown mode staging$", file.read_text(encoding="utf-8"), re.M))


def repairs_an_oom_kill(browser):
    apply(deployment(NAMESPACE, "hungry", "dd if=/dev/zero of=/dev/null bs=64M count=1 || exit $?", {"resources": {"limits": {"memory": "16Mi"}}}))
    await_problem(browser, "hungry", "bad", "OOMKilled|memory")
    click(browser, "Edit hungry")
    type_over(browser, "16Mi", "128Mi")
    preview_and_save(browser, "memory: 128Mi")
    await_repaired(browser, "hungry")


def repairs_a_bad_image(browser):
    apply(deployment(NAMESPACE, "typo", "true", {"image": "shoal.example/busybox:l"}))
    await_problem(browser, "typo", "bad", "ErrImage|ImagePull")
    click(browser, "Edit typo")
    type_over(browser, "busybox:l", "busybox:1")
    preview_and_save(browser, "image: shoal.example/busybox:1")
    await_repaired(browser, "typo")


def repairs_an_unschedulable_pod(browser):
    apply(deployment(NAMESPACE, "huge", "true", {"resources": {"requests": {"cpu": "500"}}}))
    await_problem(browser, "huge", "bad", "Unschedulable")
    click(browser, "Edit huge")
    type_over(browser, "'500'", "plenty")
    click(browser, "Preview changes")
    await_true("the API's error", lambda: "plenty" in "".join(texts(browser, ".error")))
    check("Save" not in texts(browser, "button:enabled"), "an invalid object can be saved")
    type_over(browser, "plenty", "50m")
    preview_and_save(browser, "cpu: 50m")
    await_repaired(browser, "huge")
    apply(deployment(NAMESPACE, "huge", "true", {"resources": {"requests": {"cpu": "60m"}}}))  # An edit does not block the next deployment.
    await_serving(NAMESPACE, "huge", accepts=lambda pod: pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] == "60m")


def repairs_a_node_selector_by_editing_a_node(browser):
    apply(deployment(NAMESPACE, "picky", "true", pod={"nodeSelector": {"disk": "ssd"}}))
    await_problem(browser, "picky", "bad", "Unschedulable")
    visit(browser, "node/m4")
    click(browser, "Edit")
    type_over(browser, "  labels:\n", "  labels:\n    disk: ssd\n")
    preview_and_save(browser, "disk: ssd")
    await_serving(NAMESPACE, "picky", accepts=lambda pod: pod["spec"]["nodeName"] == "m4")


def a_starting_pod_is_not_red(browser):
    apply(deployment(NAMESPACE, "slow", "true", {"readinessProbe": {"exec": {"command": ["true"]}, "initialDelaySeconds": 3600}}))
    await_problem(browser, "slow", "warn", "not ready")
    check(not texts(browser, ".status.bad, .health.bad") and "0/1 ready" in texts(browser, ".status.warn"), "a starting pod is red")
    shoal("delete", "-n", NAMESPACE, "deployment", "slow")


def detects_a_conflict(browser):
    """The other change comes after the preview. Values that YAML could misread must survive the edit."""
    data = {"mine": "one", "theirs": "two", "mode": "0400", "flag": "yes", "day": "2026-01-31", "time": "12:30", "empty": "", "none": "null",
            "file": f"a: 1\n\n  {MARKUP} \n"}
    apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "namespace": NAMESPACE}, "data": data})
    visit(browser, f"object/ConfigMap/{NAMESPACE}/settings")
    click(browser, "Edit")
    type_over(browser, "mine: one", "mine: edited")
    click(browser, "Preview changes")
    await_text(browser, "+   mine: edited")
    shoal("patch", "-n", NAMESPACE, "configmap", "settings", "-p", '{"data": {"theirs": "patched"}}')
    click(browser, "Save")
    await_text(browser, "+   theirs: patched")
    check(get(NAMESPACE, "configmap", "settings")["data"] == data | {"theirs": "patched"}, "a conflicting edit was saved")
    screenshot(browser, "repair-conflict")
    check(browser.title == "Shoal" and not browser.find_elements("tag name", "img"), "markup from an object was interpreted")
    click(browser, "Edit the current version")
    await_text(browser, "Your earlier changes")
    type_over(browser, "mine: one", "mine: edited")
    preview_and_save(browser)
    saved = get(NAMESPACE, "configmap", "settings")["data"]
    check(saved == data | {"mine": "edited", "theirs": "patched"}, f"the ConfigMap has {saved}")


def edits_a_secret_as_text(browser):
    def encoded(**values):
        return {key: base64.b64encode(value).decode() for key, value in values.items()}
    apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login", "namespace": NAMESPACE}, "data": encoded(password=b"horse", old=b"x", key=b"\xff\0")})
    visit(browser, f"edit/Secret/{NAMESPACE}/login", "Show values")
    check(not browser.find_elements("tag name", "textarea"), "a link reveals a Secret")
    click(browser, "Show values")
    type_over(browser, "  old: x\n", "  new: '1'\n")
    type_over(browser, "horse", "battery")
    preview_and_save(browser, "Keys that change")
    saved = get(NAMESPACE, "secret", "login")["data"]
    check(saved == encoded(password=b"battery", new=b"1", key=b"\xff\0"), f"the Secret has {saved}")
    check("battery" not in text(browser), "a Secret's value is shown unasked")


def main():
    shoal("create", "namespace", NAMESPACE)
    with open_browser() as browser:
        log_in_as_root(browser)
        visit(browser, "services", "kube-dns")
        check(not texts(browser, ".status.bad"), "a healthy cluster has a red Service")
        Select(browser.find_element("tag name", "select")).select_by_visible_text(NAMESPACE)
        shows_the_logs_of_a_replaced_pod(browser, repairs_a_crash_loop(browser))
        for step in (repairs_an_oom_kill, repairs_a_bad_image, repairs_an_unschedulable_pod, repairs_a_node_selector_by_editing_a_node,
                     detects_a_conflict, edits_a_secret_as_text, a_starting_pod_is_not_red):
            step(browser)
        errors = [error for error in console_errors(browser) if not re.search(r"status of 4(00|09|22)", error)]  # The API rejected these edits.
        check(not errors, f"browser errors: {errors}")
    shoal("delete", "namespace", NAMESPACE)


main()
