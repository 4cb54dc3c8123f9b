"""Checks that watches, logs and shells work through a reverse proxy with its own certificate."""
from chromium import await_text, click, log_in_as_root, open_browser, visit

with open_browser() as browser:
    log_in_as_root(browser, "https://m1:8443/dashboard/")
    visit(browser, "", "storefront")
    visit(browser, "pod/shop/database-0", "ready to accept connections")
    click(browser, "Shell")
    await_text(browser, "/ #")
