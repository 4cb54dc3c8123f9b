"""Logs in through the provider of tests/release/sso: with `shoal login`, in the dashboard, and at an Ingress with oauth2-proxy."""
import os
import subprocess

from chromium import PAGE, await_text, check, click, open_browser, text, visit


def authenticate(browser, name):
    await_text(browser, "Password")
    browser.find_element("name", "username").send_keys(name)
    browser.find_element("name", "password").send_keys(name, "\n")


def log_in_from_terminal(browser, name):
    browser.execute_cdp_cmd("Network.clearBrowserCookies", {})
    with subprocess.Popen(["shoal", "login", "--context", "shoal"], env={**os.environ, "HOME": f"/run/{name}"}, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as login:
        url = next(line.strip() for line in login.stdout if print(line, end="") or line.startswith("  https://"))
        subprocess.run(["curl", "-s", "http://localhost:8000/?code=forged&state=forged"], check=False)
        browser.get(url)
        authenticate(browser, name)
        await_text(browser, "return to the terminal")
        output = login.stdout.read()
    check(login.returncode == 0 and f"Logged in as oidc:{name}@example.com" in output, output)


with open_browser() as browser:
    log_in_from_terminal(browser, "bob")
    log_in_from_terminal(browser, "ann")

    browser.execute_cdp_cmd("Network.clearBrowserCookies", {})
    browser.get(PAGE + "?code=forged&state=forged")
    await_text(browser, "not started in this tab")
    browser.get(PAGE + "#/configuration")
    click(browser, "Use single sign-on")
    authenticate(browser, "ann")
    await_text(browser, "oidc:ann@example.com")
    check(browser.current_url == PAGE + "#/configuration", f"the login ends at {browser.current_url}")
    await_text(browser, "kube-root-ca.crt")
    visit(browser, "pod/ml/talker", "hello")
    check("Credentials" not in text(browser), "a developer is offered the credentials")
    click(browser, "Log out")
    await_text(browser, "Use single sign-on")

    browser.execute_cdp_cmd("Network.clearBrowserCookies", {})
    browser.get("https://mlflow.example.com/runs?a=1&b=2")
    authenticate(browser, "bob")
    await_text(browser, "/runs?a=1&b=2 for ['bob@example.com']")
