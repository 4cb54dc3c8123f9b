"""The steps of expected.txt with kr8s."""
import asyncio

import kr8s.asyncio
from kr8s.asyncio.objects import ConfigMap, Pod

NAME = "kr8s"


async def watch_and_patch(api):
    events = api.watch("configmaps", field_selector=f"metadata.name={NAME}")
    thing = await ConfigMap({"metadata": {"name": NAME}, "data": {"a": "1"}})
    await thing.create()
    types = [(await anext(events))[0]]
    await thing.patch({"data": {"b": "2"}})
    await thing.patch([{"op": "replace", "path": "/data/c", "value": "3"}], type="json")
    print("patch:", *(f"{key}={value}" for key, value in sorted(thing.data.items())))
    await thing.delete()
    while types[-1] != "DELETED":
        types.append((await anext(events))[0])
    print("watch:", *types)
    await events.aclose()


async def main():
    api = await kr8s.asyncio.api()
    print("list:", *[pod.name async for pod in api.get("pods", label_selector="app=web")])
    await watch_and_patch(api)
    pod = await Pod.get("web")
    # kr8s cannot write to stdin, because it offers only v4.channel.k8s.io.
    done = await pod.exec(["sh", "-c", "echo out; echo err >&2; exit 3"], check=False)
    print("exec:", done.stdout.decode().strip(), done.stderr.decode().strip(), done.returncode)
    async with pod.portforward(8080, local_port="auto") as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"GET / HTTP/1.0\r\n\r\n")
        await reader.readuntil(b"\r\n\r\n")
        print("forward:", (await reader.readline()).decode().strip())
        writer.close()
    print("log:", *[line async for line in pod.logs()])


asyncio.run(main())
