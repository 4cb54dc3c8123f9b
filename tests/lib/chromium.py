"""Headless Chromium helpers for browser.py and browser_speed.py."""
import subprocess
import sys
import time

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

FLAGS = ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--window-size=1280,900", "--hide-scrollbars",
         "--disable-background-networking", "--no-first-run")


def open_browser():
    options = webdriver.ChromeOptions()
    options.binary_location = "/usr/lib/chromium/chromium"  # /usr/bin/chromium needs files in /etc
    for flag in FLAGS:
        options.add_argument(flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    browser = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
    browser.set_script_timeout(60)
    return browser


def text(browser):
    return browser.execute_script("return document.body.innerText")


def await_text(browser, word, limit_s=15):
    since = time.monotonic()
    while word not in text(browser):
        if time.monotonic() - since > limit_s:
            sys.exit(f"not within {limit_s} s on {browser.current_url}: {word!r}\n{text(browser)[:3000]}")
        time.sleep(0.05)
    return time.monotonic() - since


def shoal(*words, given=None):
    return subprocess.run(["shoal", *words], check=True, capture_output=True, text=True, input=given).stdout


def console_errors(browser):
    return [entry["message"] for entry in browser.get_log("browser") if entry["level"] == "SEVERE"]
