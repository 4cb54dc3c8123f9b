"""What a new user opens in a browser: first_visit.py SCREENSHOTS dashboard LINK, or SCREENSHOTS site DIRECTORY."""
import functools
import http.server
import sys
import threading
import time

from chromium import await_loaded, await_text, await_true, check, console_errors, open_browser, texts

SEARCHES = {"ulimits": "reference/annotations/#shoaldevulimits", "shoal.dev/gang": "reference/annotations/#shoaldevgang",
            "drain": "reference/commands/#shoal-node-drain", "AddressPool": "reference/kinds/#addresspool"}


def screenshot(browser, name):
    time.sleep(0.5)  # For animations.
    browser.save_screenshot(f"{sys.argv[1]}/{name}.png")


def dashboard(browser, link):
    browser.get(link)
    await_text(browser, "ERR_CERT_AUTHORITY_INVALID")
    browser.find_element("id", "details-button").click()
    browser.find_element("id", "proceed-link").click()
    await_text(browser, "Log out")
    await_text(browser, "node-3")
    await_loaded(browser)
    screenshot(browser, "dashboard")


def site(browser, directory):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory=directory))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    origin = f"http://127.0.0.1:{server.server_port}/"
    browser.get(origin)
    check("Reference" in texts(browser, ".md-tabs__link"), "the navigation is missing")
    screenshot(browser, "site-home")
    field = browser.find_element("name", "query")
    field.click()
    for words, page in SEARCHES.items():
        # Each key would start a search of its own.
        browser.execute_script("arguments[0].value = arguments[1]", field, words[:-1])
        field.send_keys(words[-1])
        result = await_true(f"{words!r} finds {page}", lambda page=page: browser.execute_script(
            "return [...document.querySelectorAll('.md-search-result__link')].find((link) => link.href.includes(arguments[0]))", page),
            limit_s=120, interval_s=1)
    screenshot(browser, "site-search")
    browser.get(result.get_property("href"))
    await_text(browser, "autoAssign")
    screenshot(browser, "site-reference")
    browser.get(origin + "how-to/keys/")
    check(texts(browser, "ol > li table"), "a table has left its list item")
    screenshot(browser, "site-guide")
    # The machine has no external network, so a font or script from another server is an error too.
    check(not (errors := console_errors(browser)), f"the console has errors: {errors}")


with open_browser() as chromium:
    {"dashboard": dashboard, "site": site}[sys.argv[2]](chromium, sys.argv[3])
