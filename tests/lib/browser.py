"""Tests the dashboard in headless Chromium: browser.py LINK DIRECTORY. Opens each page in wide, narrow and dark layouts, saves
screenshots in DIRECTORY, and fails on script errors, missing text and horizontal overflow."""
import json
import os
import sys
import time

from selenium.webdriver.common.keys import Keys

from chromium import await_text, console_errors, open_browser, shoal

MANIFEST = """apiVersion: v1
kind: Pod
metadata: {name: box}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '3600']}]
"""
BROKEN_MANIFEST = """apiVersion: v1
kind: Pod
metadata: {name: broken}
spec:
  initContainers: [{name: init, image: 'shoal.example/missing:1', imagePullPolicy: Never}]
  containers: [{name: main, image: 'shoal.example/busybox:1'}]
"""


def screenshot(browser, directory, name, dark, width):
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [
        {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]})
    screen = {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": width < 600}
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)
    time.sleep(0.3)
    wide, height = browser.execute_script("return [document.documentElement.scrollWidth, document.documentElement.scrollHeight]")
    if wide > width:
        sys.exit(f"{name} is {wide} pixels wide on a screen of {width}")
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {**screen, "height": min(height, 4000)})
    time.sleep(0.3)
    browser.save_screenshot(os.path.join(directory, f"{name}{'-dark' if dark else ''}-{width}.png"))
    browser.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})


def click(browser, title):
    """Clicks the button or link with this title."""
    browser.execute_script("""[...document.querySelectorAll('main button, main a')].find((item) => item.innerText.trim() === arguments[0]).click()""", title)


def apply_and_open_shell(browser, page):
    """Pastes, previews and applies a manifest, then opens a shell in its pod."""
    browser.get(f"{page}#/apply")
    await_text(browser, "Apply a manifest")
    browser.find_element("tag name", "textarea").send_keys(MANIFEST)
    click(browser, "Preview changes")
    await_text(browser, "1 pod starts on")
    await_text(browser, "+kind: Pod")
    click(browser, "Apply")
    await_text(browser, 'pod/box created')
    browser.get(f"{page}#/pod/default/box")
    await_text(browser, "Shell")  # The container is running.
    click(browser, "Shell")
    await_text(browser, "#")
    browser.switch_to.active_element.send_keys("echo he''llo from $(hostname)\n")
    await_text(browser, "hello from box")


def run_by_keyboard(browser, page):
    """Starts a run with a custom parameter, and checks that steps are accessible by keyboard and to screen readers."""
    browser.get(f"{page}#/pipelines")
    await_text(browser, "Recent runs")
    click(browser, "Run…")
    field = browser.find_element("xpath", "//label[contains(., 'least')]/input")
    field.send_keys(Keys.CONTROL, "a")
    field.send_keys("2", Keys.ENTER)
    await_text(browser, "least 2")
    browser.get(f"{page}#/run/default/first")
    await_text(browser, "3 of 3 finished")
    steps = browser.find_elements("css selector", "ol a")
    label = " ".join(steps[1].get_attribute("textContent").split())
    if not ("test" in label and "Succeeded" in label and "after train" in label and "accuracy" in label):
        sys.exit(f"a step's label is incomplete: {label!r}")
    steps[0].send_keys(Keys.ENTER)
    await_text(browser, "Step train")
    await_text(browser, "base=")  # from its log


def shows_what_the_cli_shows(browser, page):
    """Checks that a failing pod has the same problem and status on the page as in the CLI."""
    browser.get(page)
    await_text(browser, "The cluster is healthy")
    shoal("apply", "-f", "-", given=BROKEN_MANIFEST)
    await_text(browser, "ErrImageNeverPull: ")
    problem, = json.loads(shoal("status", "-o", "json"))["problems"]
    await_text(browser, problem["cause"])
    click(browser, problem["subjects"])
    await_text(browser, "Containers")
    await_text(browser, shoal("get", "pod", "broken", "--no-headers").split()[2])
    shoal("delete", "pod", "broken")


def main():
    link, directory = sys.argv[1:]
    page = link.split("?")[0]
    pods = json.loads(shoal("get", "pods", "-l", "app=site", "-o", "json"))["items"]
    pod = next(item["metadata"]["name"] for item in pods if "deletionTimestamp" not in item["metadata"])
    pages = {
        "overview": ("", "Nodes"),
        "workload": ("workload/Deployment/default/site", "Revisions"),
        "pod": (f"pod/default/{pod}", "Containers"),
        "node": ("node/m1", "Capacity"),
        "jobs": ("jobs", "CronJobs"),
        "pipelines": ("pipelines", "Recent runs"),
        "run": ("run/default/first", "Step deploy"),
        "events": ("events", "Scheduled"),
        "gossip": ("gossip", "Suspected by"),
        "apply": ("apply", "Apply a manifest"),
    }
    browser = open_browser()
    try:
        browser.get(link)
        await_text(browser, "Nodes")
        for name, (route, word) in pages.items():
            browser.get(f"{page}#/{route}")
            await_text(browser, word)
            for dark, width in ((False, 1280), (True, 1280), (False, 390)):
                screenshot(browser, directory, name, dark, width)
        shows_what_the_cli_shows(browser, page)
        apply_and_open_shell(browser, page)
        run_by_keyboard(browser, page)
        errors = console_errors(browser)
        if errors:
            sys.exit(f"browser errors: {errors}")
    finally:
        browser.quit()


main()
