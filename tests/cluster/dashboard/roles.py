"""Checks what users with limited roles see and can do, and how sessions end. The argument is the token of alice, who may view shop."""
import re
import subprocess
import sys

from selenium.webdriver.support.select import Select

from chromium import (PAGE, await_loaded, await_text, check, click, console_errors, log_in, login_link, open_browser, screenshot, shoal, text,
                      texts, views, visit)

SHOP = "/api/v1/namespaces/shop"
STOREFRONT = "/apis/apps/v1/namespaces/shop/deployments/storefront"
FORBIDDEN = [
    ("PATCH", STOREFRONT, {"spec": {"replicas": 0}}),
    ("PATCH", STOREFRONT + "/scale", {"spec": {"replicas": 0}}),
    ("PUT", STOREFRONT, {}),
    ("DELETE", STOREFRONT, None),
    ("DELETE", "/api/v1/nodes/m1", None),
    ("POST", SHOP + "/pods/database-0/eviction", {}),
    ("DELETE", SHOP + "/pods/database-0", None),
    ("DELETE", SHOP + "/persistentvolumeclaims/orders", None),
    ("POST", SHOP + "/configmaps", {"metadata": {"name": "x"}}),
    ("POST", SHOP + "/pods/database-0/exec?command=true", None),
    ("PATCH", "/api/v1/nodes/m1", {"spec": {"unschedulable": True}}),
    ("POST", "/shoal/v1/access", {"name": "x", "role": "admin"}),
    ("GET", SHOP + "/secrets/database", None),
    ("GET", "/api/v1/namespaces/default/pods", None),
    ("GET", "/api/v1/nodes", None),
]
FETCH = """const [method, path, body, done] = arguments;
fetch(path, { method, body: body && JSON.stringify(body), headers: { Authorization: `Bearer ${localStorage.session}`,
  'Content-Type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' } }).then(({ status }) => done(status));"""
BINDING = """apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{name: ci, namespace: {}}}
subjects: [{{kind: ServiceAccount, name: ci, namespace: default}}]
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {}}}
"""


def status_on(node, token):
    """Returns the status of a request with this token to another node."""
    return subprocess.run(["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--cacert", "/run/ca.crt", "-H", f"Authorization: Bearer {token}",
                           f"https://{node}:6443{SHOP}/pods"], check=True, capture_output=True, text=True).stdout


def a_viewer_sees_one_namespace_and_changes_nothing(browser):
    for name, (route, word) in views(cluster_wide=False).items():
        visit(browser, route, word)
        screenshot(browser, f"viewer-{name}")
        check(not re.search(r"\bsite\b|\bdefault\b(?!-)|cluster is healthy", text(browser)), f"{name} shows something outside the namespace")
        check(not texts(browser, "main button") and not texts(browser, "a[href^='#/node'], a[href^='#/edit'], .forbidden"), f"{name} offers something that is forbidden")
    visit(browser, "images", "shoal.example/web:1")  # Only the namespace's own images include it.
    check(texts(browser, ".filter option") == ["shop"], "the filter offers other namespaces")
    check(not {"Nodes", "Alerts", "Gossip", "Credentials", "Apply"} & set(texts(browser, "nav a")), "the menu offers something that is forbidden")
    errors = console_errors(browser)
    check(not errors, f"browser errors: {errors}")
    for route in ("workload/Deployment/default/site", "node/m1", "credentials", "object/Secret/shop/database", "edit/Deployment/default/site"):
        visit(browser, route, "Your role does not allow")
    screenshot(browser, "viewer-forbidden")
    visit(browser, "apply")
    click(browser, "Load example")
    await_text(browser, "is forbidden")
    for method, path, body in FORBIDDEN:
        status = browser.execute_async_script(FETCH, method, path, body)
        check(status == 403, f"{method} {path}: {status}")


def a_session_is_not_ambient(browser):
    """Nothing that another page or a pod makes the browser request carries the session."""
    check(not browser.get_cookies(), "the page has set a cookie")
    for path in (SHOP + "/pods", SHOP + "/services/storefront/proxy/"):
        browser.get(PAGE.replace("/dashboard/", path))
        await_text(browser, "Unauthorized")
    browser.get("http://m2/")  # A tenant's page on the same host.
    check(browser.execute_script("return localStorage.length") == 0, "another port can read the session")
    browser.execute_async_script("document.body.append(Object.assign(document.createElement('iframe'), { src: arguments[0], onload: arguments[1] }))", PAGE)
    browser.switch_to.frame(0)
    check(browser.execute_script("return location.protocol") != "https:", "the page can be framed")
    browser.get(PAGE)


def sessions_end(browser, token):
    await_text(browser, "Log out")
    session = browser.execute_script("return localStorage.session")
    check(status_on("m3", session) == "200", "the session does not work on another node")
    click(browser, "Log out")
    await_text(browser, "Log in")
    check(status_on("m3", session) == "401", "the session has survived the logout")
    bob = shoal("access", "create", "bob", "--role", "view", "--namespace", "shop")
    log_in(browser, bob)
    shoal("access", "revoke", "bob")
    await_text(browser, "Your session has ended")
    check(status_on("m3", token) == "200", "the logout has ended the credential")


def bindings_decide_the_namespaces(browser):
    shoal("create", "serviceaccount", "ci")
    shoal("apply", "-f", "-", given=BINDING.format("shop", "edit") + "---\n" + BINDING.format("default", "view"))
    reply = subprocess.run(["curl", "-s", "--unix-socket", "/run/shoal/shoal.sock", "-H", "Content-Type: application/json", "-d", '{"spec":{}}',
                            "http://shoal/api/v1/namespaces/default/serviceaccounts/ci/token"], check=True, capture_output=True, text=True).stdout
    log_in(browser, re.search(r'"token": ?"(.*?)"', reply)[1])
    visit(browser, "workload/Deployment/default/site", "Revisions")
    check(texts(browser, ".filter option") == ["default", "shop"] and not texts(browser, "main button"), "the bindings are not reflected")
    Select(browser.find_element("tag name", "select")).select_by_visible_text("shop")
    visit(browser, "workload/Deployment/shop/storefront", "Restart")
    status = browser.execute_async_script(FETCH, "GET", SHOP + "/services/storefront/proxy/", None)
    check(status == 401, f"a session has reached a pod's content: {status}")
    click(browser, "Log out")
    await_text(browser, "Log in")


def a_link_works_once(browser):
    link = login_link()
    browser.get(link)
    await_loaded(browser)
    check("login" not in browser.current_url, "the link stays in the address bar")
    click(browser, "Log out")
    await_text(browser, "Log in")
    browser.get(link)
    await_text(browser, "was already used")


def main():
    token = sys.argv[1]
    with open_browser() as browser:
        log_in(browser, token)
        a_viewer_sees_one_namespace_and_changes_nothing(browser)
        a_session_is_not_ambient(browser)
        sessions_end(browser, token)
        bindings_decide_the_namespaces(browser)
        a_link_works_once(browser)


main()
