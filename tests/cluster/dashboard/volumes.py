"""Checks that the dashboard asks before it harms a database, and that a drain and a restore keep its rows."""
import time

from chromium import await_text, await_true, check, click, click_and_answer, log_in_as_root, open_browser, screenshot, shoal, texts, visit
from workloads import add_row, await_serving, check_rows, get, pods_of, start_database, type_over

NAMESPACE = "accounts"
DATABASE = f"Deployment/{NAMESPACE}/database"


def await_done(browser):
    result = await_true("the action ends", lambda: texts(browser, ".toast .status:not(.warn)"), limit_s=180)
    check(result == ["Done"], f"the action failed: {texts(browser, '.toast')}")
    click(browser, "×")


def check_untouched(browser, pod):
    await_true("the action is canceled", lambda: not texts(browser, ".toast"))
    time.sleep(1)
    check(get(NAMESPACE, "deployment", "database")["spec"]["replicas"] == 1, "the database was scaled")
    check([(item["metadata"]["uid"], item["metadata"].get("deletionTimestamp")) for item in pods_of(NAMESPACE, "database")] == [(pod["metadata"]["uid"], None)],
          "the database's pod has changed")


def asks_before_a_second_writer(browser, pod):
    visit(browser, f"workload/{DATABASE}", "Volumes")
    question = click_and_answer(browser, "+", False)
    check("Warning" in question and "data" in question, f"scaling asks {question!r}")
    check_untouched(browser, pod)
    click(browser, "Edit")
    type_over(browser, "replicas: 1", "replicas: 2")
    click(browser, "Preview changes")
    await_text(browser, "Warning: ")
    click_and_answer(browser, "Save", False)
    check_untouched(browser, pod)
    manifest = browser.find_element("tag name", "textarea").get_attribute("value")
    visit(browser, "apply", "Apply a manifest")
    browser.find_element("tag name", "textarea").send_keys(manifest)
    click(browser, "Preview changes")
    await_text(browser, "Warning: ")
    click_and_answer(browser, "Apply", False)
    check_untouched(browser, pod)


def asks_before_a_drain_strands_a_pod(browser, pod):
    visit(browser, "node/m4", "Move volumes and drain")
    screenshot(browser, "node-with-volume", width=390)
    question = click_and_answer(browser, "Drain", False)
    check(pod["metadata"]["name"] in question, f"the drain asks {question!r}")
    check_untouched(browser, pod)
    check(not get("", "node", "m4")["spec"].get("unschedulable"), "a canceled drain has cordoned the node")
    click_and_answer(browser, "Drain", True)
    await_done(browser)
    replicas = get(NAMESPACE, "pvc", "data")["status"]["shoal"]["replication"]["replicas"]
    check(any(replica.get("complete") for replica in replicas), f"the drain has ended without a complete replica: {replicas}")
    click(browser, "Uncordon")
    await_done(browser)


def drains_a_node_with_its_volumes(browser):
    pod = await_serving(NAMESPACE, "database")[0]
    question = click_and_answer(browser, "Move volumes and drain", True)
    check(pod["metadata"]["name"] not in question, f"the drain warns about a pod whose volume moves: {question!r}")
    await_done(browser)
    left = [item["metadata"]["name"] for item in get("", "pods", "-A", "--field-selector", "spec.nodeName=m4")["items"] if item["status"]["phase"] == "Running"]
    check(not left, f"the drain has left {left}")
    await_serving(NAMESPACE, "database", accepts=lambda moved: moved["spec"]["nodeName"] != "m4")
    check_rows(NAMESPACE, "first")
    click(browser, "Uncordon")
    await_done(browser)


def restore(browser, panel):
    """Restores the newest item of a panel, and checks that the next pod uses the same data as the one that the restore started."""
    old = pods_of(NAMESPACE, "database")[0]
    add_row(NAMESPACE, "mistake")
    click_and_answer(browser, "Restore", True, panel)
    await_done(browser)
    await_serving(NAMESPACE, "database", accepts=lambda pod: pod["status"]["containerStatuses"] != old["status"]["containerStatuses"])
    add_row(NAMESPACE, "later")
    shoal("delete", "pods", "-n", NAMESPACE, "-l", "app=database")
    await_serving(NAMESPACE, "database")
    await_true("the temporary PVC is deleted", lambda: len(get(NAMESPACE, "pvc")["items"]) == 1)


def restores_a_snapshot_and_a_backup(browser):
    shoal("annotate", "-n", NAMESPACE, "pvc", "data", "shoal.dev/snapshot-schedule=0 0 1 1 *")
    visit(browser, f"volume/{NAMESPACE}/data", "Restore")  # The first snapshot is taken at once.
    add_row(NAMESPACE, "second")
    shoal("backup", "run")
    restore(browser, "Snapshots")
    check_rows(NAMESPACE, "first", "later")
    click(browser, "List backups")
    await_done(browser)
    screenshot(browser, "volume-with-backups")
    screenshot(browser, "volume-with-backups", width=390)
    restore(browser, "Off-site backups")
    check_rows(NAMESPACE, "first", "second", "later")


def main():
    shoal("create", "namespace", NAMESPACE)
    pod = start_database(NAMESPACE, "m4", {"shoal.dev/replicas": "1"})
    add_row(NAMESPACE, "first")
    with open_browser() as browser:
        log_in_as_root(browser)
        asks_before_a_second_writer(browser, pod)
        asks_before_a_drain_strands_a_pod(browser, pod)
        drains_a_node_with_its_volumes(browser)
        restores_a_snapshot_and_a_backup(browser)
    shoal("delete", "namespace", NAMESPACE)


main()
