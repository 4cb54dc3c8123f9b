"""As an administrator, opens each view in wide and narrow layouts, takes screenshots, and uses the buttons."""
import json
import pathlib
import tempfile

from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from chromium import (PAGE, await_loaded, await_text, await_true, check, click, console_errors, log_in_as_root, open_browser, screenshot,
                      shoal, text, texts, views, visit)
from workloads import get, preview_and_save, type_over

MARKUP = "<img src=x onerror=document.title=1>"
MANIFEST = f"""apiVersion: v1
kind: Pod
metadata: {{name: box, annotations: {{note: '{MARKUP}'}}}}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{{name: main, image: 'shoal.example/busybox:1', command: [sh, -c, 'echo "{MARKUP}"; sleep 3600']}}]
"""
LIST_MANIFEST = """kind: List
items:
- apiVersion: v1
  kind: Pod
  metadata: {name: listed, annotations: {day: 2026-01-31, mode: '0400'}}
  spec:
    automountServiceAccountToken: no
    volumes: [{name: info, downwardAPI: {defaultMode: 0400}}]
    containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '3600']}]
"""
# The project "notes" has the names "archive" and "pages" too.
SECOND_PROJECT = """name: two
x-idle: &idle {image: 'shoal.example/busybox:1', stop_grace_period: 0s}
services:
  archive: {<<: *idle, command: [sh, -c, 'echo version VERSION; sleep 100000'], volumes: ['pages:/pages']}
  my_api: {<<: *idle, command: httpd -f -p 80, ports: ['8098:80']}
  nightly: {<<: *idle, command: 'true', x-shoal: {schedule: '0 3 * * *'}}
volumes: {pages: {}}
"""
BROKEN_MANIFEST = """apiVersion: v1
kind: Pod
metadata: {name: broken}
spec:
  initContainers: [{name: init, image: 'shoal.example/missing:1', imagePullPolicy: Never}]
  containers: [{name: main, image: 'shoal.example/busybox:1'}]
"""


def field(*words):
    return shoal("get", *words[:-1], "-o", f"jsonpath={{{words[-1]}}}")


def shows_what_the_cli_shows(browser):
    shoal("apply", "-f", "-", given=BROKEN_MANIFEST)
    visit(browser, "", "ErrImageNeverPull: ")
    screenshot(browser, "admin-problem")
    await_text(browser, json.loads(shoal("status", "-o", "json"))["problems"][0]["cause"])
    visit(browser, "pod/default/broken", shoal("get", "pod", "broken", "--no-headers").split()[2])
    click(browser, "Delete")
    await_text(browser, "was not found")


def filters_by_namespace(browser):
    visit(browser, "", "storefront")
    Select(browser.find_element("tag name", "select")).select_by_visible_text("default")
    await_text(browser, " in default")
    await_loaded(browser)
    check("site" in text(browser) and "storefront" not in text(browser), "the filter shows another namespace")
    Select(browser.find_element("tag name", "select")).select_by_visible_text("All namespaces")


def finds_a_project_and_its_objects(browser):
    visit(browser, "projects")
    click(browser, "notes")
    for word in (":8099", "pages", "shoal rollback notes -n shop", "complete"):
        await_text(browser, word)
    click(browser, "editor")
    await_text(browser, "Connections")
    await_text(browser, ":8099")
    visit(browser, "search")
    browser.switch_to.active_element.send_keys("claim ord")
    await_true("the search", lambda: texts(browser, "td[data-name=Name]") == ["orders"])
    screenshot(browser, "admin-search", width=390)


def edits_every_kind(browser):
    """Adding a label changes nothing else."""
    for kind, name in (("Deployment", "storefront"), ("StatefulSet", "database"), ("Service", "storefront"), ("Ingress", "storefront"), ("CronJob", "report"),
                       ("PersistentVolumeClaim", "orders"), ("Pipeline", "prices"), ("Backup.example.com", "orders"), ("Secret", "database")):
        before = get("shop", kind.lower(), name)
        visit(browser, f"edit/{kind}/shop/{name}", f" {name} in shop")
        if kind == "Secret":
            click(browser, "Show values")
        has_labels = "labels" in before["metadata"]
        type_over(browser, *(("\n  labels:", "\n  labels:\n    team: blue") if has_labels else ("\nmetadata:", "\nmetadata:\n  labels: {team: blue}")))
        preview_and_save(browser)
        after = get("shop", kind.lower(), name)
        check(after["metadata"]["labels"]["team"] == "blue", f"{kind} has no new label")
        check(before["metadata"].get("annotations") == after["metadata"].get("annotations"), f"the annotations of {kind} have changed")
        for part in {"spec", "data"} | ({"status"} if "." in kind else set()):
            check(before.get(part) == after.get(part), f"the {part} of {kind} has changed from {before.get(part)} to {after.get(part)}")


def speaks_of_a_second_project_as_compose_does(browser):
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory, "compose.yaml")
        for version in (1, 2):
            file.write_text(SECOND_PROJECT.replace("VERSION", str(version)))
            shoal("up", "-n", "shop", "-f", str(file))
        visit(browser, "project/shop/two", "[archive] version 2")
        screenshot(browser, "admin-second-project")
        check(texts(browser, "td[data-name=Service]") == ["archive", "my_api", "nightly"], "the services lack the names of the file")
        check("pages" in texts(browser, "td[data-name=Name]"), "the volume lacks the name of the file")
        check(any(url.startswith("http://") and url.endswith(":8098") for url in texts(browser, "td[data-name=URLs] a")), "the port is no link")
        check(all(texts(browser, "td[data-name=Author]")), "a revision has no author")
        current, command = texts(browser, "td[data-name='To roll back']")
        check(current == "Current", "the newest revision is not the current one")
        shoal(*command.split()[1:])
        await_text(browser, "rollback to revision 1")
        shoal("down", "--volumes", "-n", "shop", "-f", str(file))


def applies_a_manifest_and_opens_a_shell(browser):
    visit(browser, "apply")
    browser.find_element("tag name", "textarea").send_keys(MANIFEST)
    click(browser, "Preview changes")
    await_text(browser, "1 pod starts on")
    await_text(browser, "+ kind: Pod")
    screenshot(browser, "admin-apply-preview")
    click(browser, "Apply")
    await_text(browser, "Done")
    visit(browser, "object/Pod/default/box", MARKUP)  # Markup in fields and logs is only text.
    visit(browser, "pod/default/box", MARKUP)
    check(browser.title == "Shoal" and not browser.find_elements("tag name", "img"), "markup from a pod was interpreted")
    click(browser, "Shell")
    await_text(browser, "#")
    browser.switch_to.active_element.send_keys("echo he''llo from $(hostname)\n")
    await_text(browser, "hello from box")
    screenshot(browser, "admin-shell")
    click(browser, "Delete")


def previews_a_list_as_the_cli_reads_it(browser):
    visit(browser, "apply")
    browser.find_element("tag name", "textarea").send_keys(LIST_MANIFEST)
    click(browser, "Preview changes")
    for line in ("defaultMode: 256", "day: '2026-01-31'", "mode: '0400'", "automountServiceAccountToken: false"):
        await_text(browser, line)


def changes_workloads_and_nodes(browser):
    visit(browser, "workload/Deployment/default/site")
    click(browser, "−")
    await_text(browser, "2/2 ready")
    click(browser, "Roll back")
    await_true("the rollback", lambda: field("deployment", "site", ".spec.template.spec.containers[0].image").endswith(":1"))
    click(browser, "Restart")
    await_true("the restart", lambda: "restartedAt" in field("deployment", "site", ".spec.template.metadata.annotations"))
    visit(browser, "node/m3")
    click(browser, "Cordon")
    click(browser, "Uncordon")
    visit(browser, "jobs")
    click(browser, "Run now")
    await_true("a second Job", lambda: text(browser).count("1/1 completed") > 1)


def reveals_secrets_and_manages_credentials(browser):
    visit(browser, "object/Secret/shop/database")
    check("correct-horse" not in text(browser), "a Secret's value is shown unasked")
    click(browser, "Show values")
    await_text(browser, "correct-horse")
    visit(browser, "credentials")
    browser.find_element("name", "name").send_keys("aaron\n")
    await_text(browser, "Token of aaron")
    await_true("aaron is listed", lambda: text(browser).count("Revoke") > 1)
    click(browser, "Revoke")
    await_true("the revocation", lambda: "aaron" not in shoal("access", "list"))


def runs_a_pipeline_by_keyboard(browser):
    visit(browser, "pipelines")
    click(browser, "Run…")
    await_text(browser, "Run prices")
    parameter = browser.find_element("xpath", "//label[contains(., 'least')]/input")
    parameter.send_keys(Keys.CONTROL, "a")
    parameter.send_keys("2", Keys.ENTER)
    await_text(browser, "least 2")
    visit(browser, "run/shop/first", "3 of 3 finished")
    steps = browser.find_elements("css selector", "ol a")
    label = " ".join(steps[1].get_attribute("textContent").split())
    check(all(word in label for word in ("test", "Succeeded", "after train", "accuracy")), f"a step's label is incomplete: {label!r}")
    steps[0].send_keys(Keys.ENTER)
    await_text(browser, "Step train")
    await_text(browser, "base=")  # from its log


def main():
    with open_browser() as browser:
        browser.get(PAGE)
        await_text(browser, "Log in")
        screenshot(browser, "login")
        log_in_as_root(browser)
        for name, (route, word) in views(cluster_wide=True).items():
            visit(browser, route, word)
            screenshot(browser, f"admin-{name}")
            screenshot(browser, f"admin-{name}", dark=True, width=390)
        for step in (shows_what_the_cli_shows, filters_by_namespace, finds_a_project_and_its_objects, speaks_of_a_second_project_as_compose_does,
                     applies_a_manifest_and_opens_a_shell, edits_every_kind, changes_workloads_and_nodes, previews_a_list_as_the_cli_reads_it,
                     reveals_secrets_and_manages_credentials, runs_a_pipeline_by_keyboard):
            step(browser)
        errors = console_errors(browser)
        check(not errors, f"browser errors: {errors}")


main()
