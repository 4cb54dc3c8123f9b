"""The dashboard in headless Chromium: browser.py LINK FOLDER. Opens each page, wide, narrow and dark, keeps screenshots in
FOLDER, and fails on what a person would notice: a script's error, a missing word, something that is cut off."""
import json
import os
import sys
import time

from selenium.webdriver.common.keys import Keys

from chromium import await_text, complaints, open_browser, shoal

MANIFEST = """apiVersion: v1
kind: Pod
metadata: {name: box}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '3600']}]
"""


def shoot(browser, folder, name, dark, width):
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
    browser.save_screenshot(os.path.join(folder, f"{name}{'-dark' if dark else ''}-{width}.png"))
    browser.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})


def click(browser, title):
    """The button or link of that name."""
    browser.execute_script("""[...document.querySelectorAll('main button, main a')].find((item) => item.innerText.trim() === arguments[0]).click()""", title)


def apply_and_look_inside(browser, page):
    """A manifest is pasted, shown as a plan, and applied; then a shell runs in its pod."""
    browser.get(f"{page}#/apply")
    await_text(browser, "Apply a manifest")
    browser.find_element("tag name", "textarea").send_keys(MANIFEST)
    click(browser, "Preview changes")
    await_text(browser, "1 pod starts on")
    await_text(browser, "+kind: Pod")
    click(browser, "Apply")
    await_text(browser, 'pod/box created')
    browser.get(f"{page}#/pod/default/box")
    await_text(browser, "Shell")  # its container runs
    click(browser, "Shell")
    await_text(browser, "#")
    browser.switch_to.active_element.send_keys("echo he''llo from $(hostname)\n")
    await_text(browser, "hello from box")


def run_by_keyboard(browser, page):
    """A run is started with a parameter of its own; its steps are a list of links, each of which says all that its box shows."""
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
    said = " ".join(steps[1].get_attribute("textContent").split())
    if not ("test" in said and "Succeeded" in said and "after train" in said and "accuracy" in said):
        sys.exit(f"a step says only {said!r}")
    steps[0].send_keys(Keys.ENTER)
    await_text(browser, "Step train")
    await_text(browser, "base=")  # from its log


def main():
    link, folder = sys.argv[1:]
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
        for name, (place, word) in pages.items():
            browser.get(f"{page}#/{place}")
            await_text(browser, word)
            for dark, width in ((False, 1280), (True, 1280), (False, 390)):
                shoot(browser, folder, name, dark, width)
        apply_and_look_inside(browser, page)
        run_by_keyboard(browser, page)
        errors = complaints(browser)
        if errors:
            sys.exit(f"the browser complains: {errors}")
    finally:
        browser.quit()


main()
