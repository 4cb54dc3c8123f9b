"""Checks that no view shows a made-up value while responses are delayed, forbidden or impossible."""
import collections
import re
import time

from chromium import await_loaded, await_text, await_true, check, log_in_as_root, open_browser, screenshot, views, visit

# Holds every request for data until the test releases it, or fails it, depending on sessionStorage.fault.
INTERCEPT = """
const realFetch = fetch;
window.held = [];
window.fetch = async (path, options) => {
  const { fault } = sessionStorage;
  if (fault === 'disconnect') throw new TypeError('Failed to fetch');
  if (!fault || /session|selfsubject/.test(path)) return realFetch(path, options);
  if (fault !== 'delay') return new Response('{}', { status: Number(fault) });
  if (!window.released?.has(path)) await new Promise((resolve) => held.push(() => { (window.released ??= new Set()).add(path); resolve(); }));
  return realFetch(path, options);
};
"""
# The pieces of text in the view, except for explanations, times and logs.
TEXTS = """
const walker = document.createTreeWalker(document.querySelector('main') ?? document.head, NodeFilter.SHOW_TEXT), texts = [];
while (walker.nextNode())
  if (!walker.currentNode.parentElement.closest('.description, .unknown, .timeline, time, pre, option')) texts.push(walker.currentNode.data.trim());
return texts;
"""
# What a page would say if it took missing data for no data. Zeros are matched only as whole counts and sizes, because usage varies.
NOTHING = re.compile(r"^0(/\d+.*| pods| B.*)?$|^No |^None|healthy|was not found|not configured")


def claims(browser, pattern=NOTHING):
    return collections.Counter(piece for piece in browser.execute_script(TEXTS) if pattern.search(piece))


def reload_with(browser, fault):
    browser.execute_script("sessionStorage.fault = arguments[0]", fault)
    browser.refresh()
    await_text(browser, "Log out")


def delay(browser, name, word, release):
    """Releases one response at a time. No intermediate state may claim something that the complete page does not."""
    reload_with(browser, "delay")
    await_true("a request is held", lambda: browser.execute_script("return held.length"))
    time.sleep(0.3)
    check(not claims(browser, re.compile(r"^\d")), f"{name} shows a number without any data")
    if name == "overview":
        screenshot(browser, "loading")
    seen = collections.Counter()
    while True:
        seen |= claims(browser)
        if not browser.execute_script(f"const next = held.{release}(); next?.(); return Boolean(next)"):
            break
        time.sleep(0.25)
    browser.execute_script("sessionStorage.fault = ''; held.forEach((next) => next())")
    await_text(browser, word)
    await_loaded(browser)
    check(not seen - claims(browser), f"{name} shows {list(seen - claims(browser))} while loading")


def main():
    anything = re.compile(rf"{NOTHING.pattern}|^\d")
    with open_browser() as browser:
        browser.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": INTERCEPT})
        log_in_as_root(browser)
        for name, (route, word) in views(cluster_wide=True).items():
            if name == "apply":  # It reads nothing.
                continue
            visit(browser, route)
            for status in ("403", "500"):
                reload_with(browser, status)
                await_loaded(browser)
                check(not claims(browser, anything), f"{name} shows {list(claims(browser, anything))} after status {status}")
            for release in ("shift", "pop"):
                delay(browser, name, word, release)
        visit(browser, "", "storefront")
        browser.execute_script("sessionStorage.fault = 'disconnect'")
        await_text(browser, "Reconnecting")
        screenshot(browser, "disconnected")
        check(not claims(browser, anything), f"the overview shows {list(claims(browser, anything))} while disconnected")
        browser.execute_script("sessionStorage.fault = ''")
        await_text(browser, "storefront")


main()
