"""Measures the dashboard with about 1,000 pods in the Deployment `crowd`. For each page, checks how soon
a change appears, and the frame times while scrolling and while 100 pods start or stop."""
import json
import os
import re
import sys
import time

from chromium import await_loaded, await_text, await_true, console_errors, login_link, open_browser, shoal

PAUSE_FILE = "/run/pause-node"  # The test script keeps m4 paused while this file exists.
SEEN_S_MAX = 1
FRAME_MS_MAX = 50  # The 95th percentile. One frame at 60 Hz is 17 ms.
TASK_MS_MAX = 200  # The longest time that the page may be unresponsive.

PROBE = """
window.probe = { seen: 0, tasks: [] };
new PerformanceObserver((list) => probe.tasks.push(...list.getEntries().map((entry) => entry.duration))).observe({ type: 'longtask' });
probe.expect = (word) => {
  if (document.querySelector('main').textContent.includes(word)) throw new Error(`${word} is there already`);
  probe.seen = 0;
  const look = () => {
    if (!document.querySelector('main').textContent.includes(word)) return;
    watch.disconnect();
    requestAnimationFrame(() => { probe.seen = Date.now(); });
  };
  const watch = new MutationObserver(look);
  watch.observe(document.body, { subtree: true, childList: true, characterData: true });
};
// Calls `step` with the elapsed time on every frame for `ms`, then `done` with the frame times.
probe.frames = (ms, step, done) => {
  const frames = [];
  let begin, before;
  const next = (now) => {
    if (begin !== undefined) frames.push(now - before);
    begin ??= now;
    before = now;
    if (now - begin > ms) return done(frames);
    step(now - begin);
    requestAnimationFrame(next);
  };
  requestAnimationFrame(next);
};
"""
# Scrolls at the speed of a fast swipe. A long table has its own scroll container.
SCROLL = "probe.frames(3000, (ms) => (document.querySelector('.virtual') ?? document.documentElement).scrollTo(0, ms * 6), arguments[0])"
CROWD = "workload/Deployment/default/crowd"
STAY = "probe.frames(6000, () => {}, arguments[0])"


def pod(name):
    return json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {
        "terminationGracePeriodSeconds": 0,
        "containers": [{"name": "main", "image": "shoal.example/busybox:1", "command": ["sleep", "100000"]}]}})


class Visit:
    """A browser session, and the limits that it exceeded."""

    def __init__(self, browser, link):
        self.browser, self.page, self.faults = browser, link.split("#")[0], []

    def open(self, route):
        self.browser.get(f"{self.page}#/{route}")
        await_loaded(self.browser)

    def judge(self, what, value, unit, limit):
        print(f"figures: {what} {value:.2f} {unit}")
        if value > limit:
            self.faults.append(f"{what}: {value:.2f} {unit}, more than {limit}")

    def sees(self, title, route, word, change):
        """Measures the time from calling `change` until `word` is rendered. The limit excludes the time that `change` takes.
        `change` may return a different start time."""
        self.open(route)
        self.browser.execute_script("probe.expect(arguments[0])", word)
        begin = time.time()
        changed_at = change()
        ended = time.time()
        since = changed_at if isinstance(changed_at, float) else begin
        while not (seen := self.browser.execute_script("return probe.seen")):
            if time.time() - ended > 15:
                sys.exit(f"{title}: {word!r} is not seen")
            time.sleep(0.02)
        self.judge(f"{title}: seen after", seen / 1000 - since, "s", SEEN_S_MAX + ended - since)

    def moves(self, title, script):
        self.browser.execute_script("probe.tasks = []; scrollTo(0, 0)")
        frames = sorted(self.browser.execute_async_script(script))
        tasks = self.browser.execute_script("return probe.tasks")
        self.judge(f"{title}: p95 frame time", frames[int(0.95 * len(frames))], "ms", FRAME_MS_MAX)
        self.judge(f"{title}: longest task", max(tasks, default=0), "ms", TASK_MS_MAX)


def scale(count):
    shoal("scale", "deployment/crowd", "--replicas", str(count))


def await_failure():
    """Asks the test script to pause a node. Returns the time at which the agent has declared it dead."""
    with open(PAUSE_FILE, "w", encoding="ascii"):
        pass
    await_true("m4 is dead", lambda: re.search(r"^m4 .* dead ", shoal("gossip", "status"), re.M))
    return time.time()


def see_changes(visit, count):
    one, two = (f"new-{time.time_ns() // 1000000 + i}" for i in range(2))  # Names that no page shows yet.
    visit.sees("workload", CROWD, f"/{count - 1} ready", lambda: scale(count - 1))
    visit.sees("overview", "", one, lambda: shoal("apply", "-f", "-", given=pod(one)))
    visit.sees("pod", f"pod/default/{one}", "not found", lambda: shoal("delete", "pod", one))
    visit.sees("events", "events", two, lambda: shoal("apply", "-f", "-", given=pod(two)))
    visit.sees("node", "node/m2", "cordoned", lambda: shoal("cordon", "m2"))
    shoal("uncordon", "m2")
    visit.sees("jobs", "jobs", one, lambda: shoal("create", "job", one, "--image=shoal.example/busybox:1", "--", "true"))
    visit.sees("pipelines", "pipelines", one, lambda: shoal("pipeline", "run", "prices", "-n", "shop", "--name", one))
    visit.sees("run", f"run/shop/{two}", "Steps", lambda: shoal("pipeline", "run", "prices", "-n", "shop", "--name", two))
    scale(count)


def main():
    link = login_link()
    with open_browser() as browser:
        since = time.monotonic()
        browser.get(link)
        await_text(browser, "crowd")
        browser.execute_script(PROBE)
        visit = Visit(browser, link)
        print(f"figures: first page after {time.monotonic() - since:.2f} s")
        count = int(shoal("get", "deployment", "crowd", "-o", "jsonpath={.spec.replicas}"))
        see_changes(visit, count)
        for title, route in {"overview": "", "workload": CROWD, "node": "node/m1", "events": "events"}.items():
            visit.open(route)
            visit.moves(f"{title}, scrolled", SCROLL)
        for title, route in {"overview": "", "workload": CROWD}.items():
            visit.open(route)
            scale(count - 100)
            visit.moves(f"{title}, while pods stop", STAY)
            scale(count)
            visit.moves(f"{title}, while pods start", STAY)
        visit.sees("gossip", "gossip", "m4dead", await_failure)  # The text of two adjacent cells.
        os.remove(PAUSE_FILE)
        visit.faults += console_errors(browser)
    if visit.faults:
        sys.exit("\n".join(visit.faults))


main()
