"""What the tests of repairs share. They use the CLI only to cause a fault and to check the outcome. The browser does the repair."""
import json

from selenium.webdriver import ActionChains

from chromium import await_text, await_true, check, click, shoal


def deployment(namespace, name, script, container=None, pod=None, replicas=1):
    main = {"name": "main", "image": "shoal.example/busybox:1", "command": ["sh", "-c", f"{script}; echo serving; sleep 100000"], **(container or {})}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [main], **(pod or {})}}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": namespace},
            "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}}


def apply(*objects):
    shoal("apply", "-f", "-", given="\n---\n".join(json.dumps(item) for item in objects))


def get(namespace, *words):
    return json.loads(shoal("get", "-n", namespace, *words, "-o", "json"))


def pods_of(namespace, name):
    return get(namespace, "pods", "-l", f"app={name}")["items"]


def await_serving(namespace, name, count=1, accepts=lambda pod: True):
    """Waits until the workload has only Ready pods, whose scripts got to their end. Returns the pods."""
    def is_serving(pod):
        ready = any(item["type"] == "Ready" and item["status"] == "True" for item in pod["status"].get("conditions", []))
        return ready and "deletionTimestamp" not in pod["metadata"] and accepts(pod) and "serving" in shoal("logs", "-n", namespace, pod["metadata"]["name"])

    def serving():
        pods = pods_of(namespace, name)
        return len(pods) == count and all(is_serving(pod) for pod in pods) and pods
    return await_true(f"{name} is serving", serving, limit_s=120, interval_s=0.5)


def start_database(namespace, node, annotations):
    """Starts the Deployment `database`, with the PVC `data` on `node`."""
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": namespace, "annotations": annotations},
             "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
    database = deployment(namespace, "database", "touch /data/rows", {"volumeMounts": [{"name": "data", "mountPath": "/data"}]},
                          {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]})
    database["spec"]["strategy"] = {"type": "Recreate"}
    apply(claim, database)
    await_serving(namespace, "database")
    shoal("volume", "move", "-n", namespace, "data", node)
    return await_serving(namespace, "database", accepts=lambda pod: pod["spec"]["nodeName"] == node)[0]


def add_row(namespace, row):
    shoal("exec", "-n", namespace, "deployment/database", "--", "sh", "-c", f"echo {row} >>/data/rows; sync")


def check_rows(namespace, *expected):
    rows = shoal("exec", "-n", namespace, "deployment/database", "--", "cat", "/data/rows").split()
    check(rows == list(expected), f"the database has {rows}, not {expected}")


def type_over(browser, old, new):
    """Selects `old` in the editor, and types `new`."""
    await_true(f"{old!r} is in the editor", lambda: browser.execute_script("""
        const editor = document.querySelector('textarea'), start = editor?.value.indexOf(arguments[0]) ?? -1;
        if (start < 0) return false;
        editor.focus();
        editor.setSelectionRange(start, start + arguments[0].length);
        return true""", old))
    ActionChains(browser).send_keys(new).perform()


def preview_and_save(browser, *words):
    click(browser, "Preview changes")
    for word in words:
        await_text(browser, word)
    click(browser, "Save")
    await_true("the editor is closed", lambda: "#/edit/" not in browser.current_url)
