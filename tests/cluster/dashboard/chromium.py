"""Headless Chromium, and the steps that the dashboard's tests share. The browser trusts the cluster's certificate authority."""
import contextlib
import json
import os
import re
import subprocess
import sys
import time

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

FLAGS = ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--window-size=1360,900", "--hide-scrollbars",
         "--disable-background-networking", "--no-first-run")
PAGE = "https://m2:6443/dashboard/"
# Pods have no metrics when they start, and optional features respond with 404.
EXPECTED_ERRORS = re.compile(r"status of 404|favicon")


@contextlib.contextmanager
def open_browser():
    options = webdriver.ChromeOptions()
    options.binary_location = "/usr/lib/chromium/chromium"  # /usr/bin/chromium needs files in /etc
    for flag in FLAGS:
        options.add_argument(flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    browser = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
    browser.set_script_timeout(60)
    try:
        yield browser
    except BaseException:
        print(f"on {browser.current_url}:\n{text(browser)[:2000]}\n{console_errors(browser)[-5:]}")
        raise
    finally:
        browser.quit()


def check(condition, message):
    if not condition:
        sys.exit(message)


def await_true(what, condition, limit_s=60, interval_s=0.1):
    since = time.monotonic()
    while not (result := condition()):
        check(time.monotonic() - since < limit_s, f"not within {limit_s} s: {what}")
        time.sleep(interval_s)
    return result


def text(browser):
    return browser.execute_script("return document.body?.innerText ?? ''")


def texts(browser, selector):
    return browser.execute_script("return [...document.querySelectorAll(arguments[0])].map((item) => item.innerText.trim())", selector)


def await_text(browser, word):
    await_true(repr(word), lambda: word in text(browser))


def await_loaded(browser):
    """Waits until the page has had no placeholder for a value that is loading, several times in a row."""
    def is_loaded():
        time.sleep(0.15)
        return browser.execute_script("return Boolean(document.querySelector('.frame')) && !document.querySelector('.loading')")
    await_true("the page is loaded", lambda: all(is_loaded() for _ in range(3)))


def visit(browser, route, word=""):
    browser.get(f"{browser.current_url.split('#')[0]}#/{route}")
    await_text(browser, word)
    await_loaded(browser)


def click(browser, title, agrees=True, panel=None):
    """Clicks the first enabled button or link with this title, in the page or in the panel with that heading."""
    await_true(f"a button {title!r}", lambda: browser.execute_script("""
        const [title, agrees, panel] = arguments;
        const item = [...document.querySelectorAll('button:enabled, main a')].find((item) => item.innerText.trim() === title &&
            (!panel || item.closest('.panel')?.querySelector('h2').innerText.startsWith(panel)));
        window.question = null;
        window.confirm = (question) => { window.question = question; return agrees; };
        item?.click();
        return Boolean(item)""", title, agrees, panel))


def click_and_answer(browser, title, agrees, panel=None):
    """Returns the question that the button asks."""
    click(browser, title, agrees, panel)
    return await_true(f"{title!r} asks a question", lambda: browser.execute_script("return window.question"))


def shoal(*words, given=None):
    result = subprocess.run(["shoal", *words], check=False, capture_output=True, text=True, input=given)
    check(result.returncode == 0, f"shoal {' '.join(words)}: {result.stderr}")
    return result.stdout


def login_link():
    return re.search(r"https://\S+#login=\S+", shoal("dashboard"))[0]


def log_in_as_root(browser, page=PAGE):
    browser.get(page + "#" + login_link().split("#")[1])
    await_text(browser, "Log out")


def log_in(browser, token, page=PAGE):
    browser.get(page)
    await_text(browser, "Log in")
    browser.find_element("name", "token").send_keys(token.strip(), "\n")
    await_text(browser, "Log out")


def console_errors(browser):
    return [entry["message"] for entry in browser.get_log("browser") if entry["level"] == "SEVERE" and not EXPECTED_ERRORS.search(entry["message"])]


def views(cluster_wide):
    """Returns the route of each view, and a word that it shows once it is loaded."""
    pods = json.loads(shoal("get", "pods", "-n", "shop", "-l", "app=storefront", "-o", "json"))["items"]
    pod = next(item["metadata"]["name"] for item in pods if "deletionTimestamp" not in item["metadata"])
    namespaced = {
        "overview": ("", "gpu-"),
        "workload": ("workload/Deployment/shop/storefront", "+     image: shoal.example/web:2"),
        "pod": (f"pod/shop/{pod}", "Containers"),
        "projects": ("projects", "2/2 services ready"),
        "project": ("project/shop/notes", "archive is open"),
        "jobs": ("jobs", "1/1 completed"),
        "pipelines": ("pipelines", "Succeeded"),
        "run": ("run/shop/first", "Step deploy"),
        "services": ("services", "Served"),
        "serving": ("serving", "storefront"),
        "volumes": ("volumes", "database-0"),
        "volume": ("volume/shop/orders", "manual failover"),
        "images": ("images", "shoal.example/busybox:1"),
        "configuration": ("configuration", "settings"),
        "yaml": ("object/ConfigMap/shop/settings", "+   CURRENCY: USD"),
        "custom-kinds": ("custom", "example.com/v1"),
        "custom-list": ("custom/backups.example.com", "s3://shop/orders"),
        "custom-object": ("object/Backup.example.com/shop/orders", "Cipher"),
        "events": ("events", "Started container"),  # Only the latest rows are rendered, and a start is a pod's last Event.
    }
    return namespaced if not cluster_wide else namespaced | {
        "secret": ("object/Secret/shop/database", "The values are hidden"),
        "nodes": ("nodes", "GPU: "),
        "node": ("node/m2", "of 2 allocated"),
        "edit": ("edit/Deployment/shop/storefront", "Preview changes"),
        "alerts": ("alerts", "No receivers"),
        "gossip": ("gossip", "Suspected by"),
        "credentials": ("credentials", "alice"),
        "apply": ("apply", "Apply a manifest"),
    }


def screenshot(browser, name, dark=False, width=1360):
    """Fails on horizontal overflow."""
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]})
    screen = {"width": width, "height": 760, "deviceScaleFactor": 1, "mobile": width < 600}
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)
    time.sleep(0.2)
    wide, height = browser.execute_script("return [document.documentElement.scrollWidth, document.documentElement.scrollHeight]")
    check(wide <= width, f"{name} is {wide} pixels wide on a screen of {width}")
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {**screen, "height": min(height, 2400)})
    time.sleep(0.2)
    browser.save_screenshot(os.path.join("/run/shots", f"{name}{'-dark' if dark else ''}{'-narrow' if width < 600 else ''}.png"))
    browser.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
