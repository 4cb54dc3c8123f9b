"""Checks that the dashboard lists a run with its command, owner and files."""
import os

from chromium import await_text, check, click, console_errors, log_in_as_root, open_browser, screenshot, shoal, visit


def main():
    os.environ["USER"] = "alice"
    shoal("create", "namespace", "lab")
    shoal("run", "-n", "lab", "-d", "--name", "train", "shoal.example/busybox:1", "sh", "-c", "mkdir /workspace/outputs; echo 1 >/workspace/outputs/model.bin")
    shoal("wait", "-n", "lab", "job/train", "--for", "condition=Complete")
    with open_browser() as browser:
        log_in_as_root(browser)
        visit(browser, "jobs", "Runs")
        for text in ("mkdir /workspace/outputs", "alice", "workspace-train-0"):
            await_text(browser, text)
        screenshot(browser, "runs")
        visit(browser, "workload/Job/lab/train", "outputs/")
        click(browser, "outputs/")
        await_text(browser, "pvc/workspace-train-0:outputs")
        await_text(browser, "2 B")
        screenshot(browser, "run")
        check(not (errors := console_errors(browser)), f"the console has errors: {errors}")
    shoal("delete", "namespace", "lab")


main()
