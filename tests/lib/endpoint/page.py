"""Calls the models of tests/release/model-endpoint from a page of another origin, and finds the requests on the dashboard.

    page.py LOGIN_FRAGMENT SCREENSHOT
"""
import http.server
import os
import sys
import threading

from chromium import PAGE, await_text, await_true, check, open_browser, visit

CALL = """
    const [path, model, headers, done] = arguments;
    const body = JSON.stringify({ model, messages: [{ role: 'user', content: 'Hello' }], max_tokens: 4 });
    fetch('http://llm.example/v1' + path, { method: 'POST', body, headers: { 'Content-Type': 'application/json', ...headers } })
      .then(async (response) => `${response.status} ${await response.text()}`).then(done, (error) => done(String(error)));"""
ROWS = "return [...document.querySelectorAll('tr')].map((row) => row.innerText.trim().split(/\\s+/).join(' '))"

server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
threading.Thread(target=server.serve_forever, daemon=True).start()
key = os.environ["API_KEY"]
with open_browser() as browser:
    browser.get(f"http://127.0.0.1:{server.server_port}/")
    for model, text in ("llama", "llll"), ("open", "oooo"):
        for path, headers, expected in (("/chat/completions", {"Authorization": f"Bearer {key}", "X-Stainless-Lang": "js"}, text),
                                        ("/messages", {"X-Api-Key": key, "Anthropic-Version": "2023-06-01"}, text),
                                        ("/messages", {"X-Api-Key": "wrong"}, "invalid_api_key")):
            response = browser.execute_async_script(CALL, path, model, headers)
            check(expected in response, f"{path} of {model}: {response}")
    browser.get(PAGE + sys.argv[1])
    await_text(browser, "Log out")
    visit(browser, "serving", "Wrong keys")
    await_true("both rows of the key", lambda: sum(row.endswith(("llama web 2", "open web 2")) for row in browser.execute_script(ROWS)) == 2)
    browser.save_screenshot(sys.argv[2])
