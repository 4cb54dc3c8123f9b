"""An HTTP proxy that supports only CONNECT, with Basic authentication.

usage: connect_proxy.py PORT USER:PASSWORD"""
import asyncio
import base64
import sys


async def copy(reader, writer):
    try:
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
    except ConnectionError:
        pass
    writer.close()


async def serve(reader, writer):
    head = await reader.readuntil(b"\r\n\r\n")
    if b"Proxy-Authorization: Basic " + base64.b64encode(sys.argv[2].encode()) + b"\r\n" not in head:
        writer.write(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
        writer.close()
        return
    host, port = head.split()[1].decode().rsplit(":", 1)
    server_reader, server_writer = await asyncio.open_connection(host, int(port))
    writer.write(b"HTTP/1.0 200 Connection established\r\n\r\n")
    await asyncio.gather(copy(reader, server_writer), copy(server_reader, writer))


async def main():
    server = await asyncio.start_server(serve, "0.0.0.0", int(sys.argv[1]))
    print("listening")
    await server.serve_forever()


asyncio.run(main())
