"""The node that serves the dashboard loses power, together with a database. Continues on another node, fails over and removes the node."""
import pathlib
import re
import time

from selenium.webdriver.common.keys import Keys

from chromium import await_text, await_true, check, click, click_and_answer, log_in, open_browser, screenshot, shoal, text, texts, visit
from workloads import add_row, apply, await_serving, check_rows, deployment, get, start_database

NAMESPACE = "outage"


def replica_instant_ms():
    return max((item.get("instantMs", 0) for item in get(NAMESPACE, "pvc", "data")["status"]["shoal"]["replication"]["replicas"]), default=0)


def prepare():
    shoal("create", "namespace", NAMESPACE)
    start_database(NAMESPACE, "m3", {"shoal.dev/replicas": "1", "shoal.dev/replication-interval": "5s"})
    member = deployment(NAMESPACE, "member", "true", pod={"nodeSelector": {"kubernetes.io/hostname": "m3"}})
    apply({**member, "kind": "StatefulSet"})
    await_serving(NAMESPACE, "member")
    add_row(NAMESPACE, "first")
    written_ms = time.time() * 1000
    await_true("the replica has the row", lambda: replica_instant_ms() > written_ms, interval_s=0.5)


def continues_on_another_node(browser, token):
    log_in(browser, token, "https://m3:6443/dashboard/")
    visit(browser, "volumes", "data")
    pathlib.Path("/run/power-off").touch()
    await_text(browser, "Node m3 is not responding")
    screenshot(browser, "dead-node", width=390)
    check(texts(browser, ".notice a") == ["m1", "m2", "m4"], f"the page links to {texts(browser, '.notice a')}")
    browser.find_element("link text", "m2").send_keys(Keys.ENTER)
    await_text(browser, "Log in")
    browser.find_element("name", "token").send_keys(token.strip(), "\n")
    await_text(browser, "via m2")
    await_text(browser, "Node is down")  # The link has kept the view.


def shows_the_wait(browser):
    visit(browser, "", "NodeDown")
    await_true("the wait of the StatefulSet's pod", lambda: re.search(r"pod/member-0 on m3.* is replaced in \d+.*shoal node remove", text(browser)))
    shoal("delete", "-n", NAMESPACE, "statefulset", "member", "--wait=false")


def open_dead_node(browser):
    visit(browser, "", "NodeDown")
    click(browser, "Open m3")
    await_text(browser, "Remove")


def spares_a_node_that_is_heard(browser):
    """The page is told that m1 still receives packets from m3. tests/cluster/32-absences.sh tests when the agent reports that."""
    browser.execute_script("""window.realFetch = fetch;
        window.fetch = (path, options) => (String(path).startsWith('/shoal/v1/heard?node=m3')
            ? Promise.resolve(Response.json({ heardBy: ['m1'], notChecked: [] })) : realFetch(path, options));""")
    click_and_answer(browser, "Fail over", True)
    await_text(browser, "m1 still receives packets")
    browser.execute_script("window.fetch = realFetch")
    check(get(NAMESPACE, "pvc", "data")["status"]["shoal"]["node"] == "m3", "the volume has failed over from a node that is still heard")


def repairs(browser):
    open_dead_node(browser)
    question = click_and_answer(browser, "Remove", False)
    check("Warning" in question and "data" in question, f"the removal asks {question!r}")
    check(get("", "node", "m3"), "a canceled removal has removed the node")
    click(browser, "data")
    spares_a_node_that_is_heard(browser)
    question = click_and_answer(browser, "Fail over", True)
    check("may be lost" in question and question.endswith("Is m3 powered off?"), f"the failover asks {question!r}")
    await_serving(NAMESPACE, "database", accepts=lambda pod: pod["spec"]["nodeName"] != "m3")
    check_rows(NAMESPACE, "first")
    open_dead_node(browser)
    click_and_answer(browser, "Remove", True)
    await_text(browser, "Node m3 was not found")
    check([node["metadata"]["name"] for node in get("", "nodes")["items"]] == ["m1", "m2", "m4"], "the node is still listed")
    visit(browser, "", "3 of 3")
    await_true("the problem ends", lambda: "NodeDown" not in texts(browser, ".health .status"))
    await_true("a new replica", lambda: replica_instant_ms() > 0, interval_s=0.5)


def main():
    prepare()
    with open_browser() as browser:
        continues_on_another_node(browser, shoal("access", "create", "oncall", "--role", "admin"))
        shows_the_wait(browser)
        repairs(browser)
    shoal("delete", "namespace", NAMESPACE)


main()
