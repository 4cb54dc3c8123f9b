"""The steps of expected.txt with the official Python client."""
from kubernetes import client, config, stream, watch

NAME = "python"
config.load_kube_config()
api = client.CoreV1Api()

print("list:", *(pod.metadata.name for pod in api.list_namespaced_pod("default", label_selector="app=web").items))

version = api.list_namespaced_config_map("default").metadata.resource_version
api.create_namespaced_config_map("default", {"metadata": {"name": NAME}, "data": {"a": "1"}})
api.patch_namespaced_config_map(NAME, "default", {"data": {"b": "2"}})
patched = api.patch_namespaced_config_map(NAME, "default", [{"op": "replace", "path": "/data/c", "value": "3"}])
print("patch:", *(f"{key}={value}" for key, value in sorted(patched.data.items())))
api.delete_namespaced_config_map(NAME, "default")
types = []
for event in watch.Watch().stream(api.list_namespaced_config_map, "default", field_selector=f"metadata.name={NAME}",
                                  resource_version=version):
    types.append(event["type"])
    if event["type"] == "DELETED":
        break
print("watch:", *types)

process = stream.stream(api.connect_get_namespaced_pod_exec, "web", "default", stdin=True, stdout=True, stderr=True,
                        command=["sh", "-c", "read word; echo $word; echo err >&2; exit 3"], _preload_content=False)
process.write_stdin("out\n")
process.run_forever()
print("exec:", process.read_stdout().strip(), process.read_stderr().strip(), process.returncode)

connection = stream.portforward(api.connect_get_namespaced_pod_portforward, "web", "default", ports="8080").socket(8080)
connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
print("forward:", b"".join(iter(lambda: connection.recv(4096), b"")).decode().split()[-1])

print("log:", *api.read_namespaced_pod_log("web", "default").split())
