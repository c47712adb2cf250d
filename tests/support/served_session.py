"""An ASGI application that uses its process's grants: a capability, and HTTP through sockets."""

import asyncio
import urllib.request

from wetware.guest import connect
from wetware.schema.cluster_capnp import Signer


async def app(scope, receive, send):
    if scope["type"] == "lifespan":
        await receive()
        async with connect() as host:
            scope["state"]["stamp"] = host.capability("stamp", Signer)
            await send({"type": "lifespan.startup.complete"})
            await receive()
            await send({"type": "lifespan.shutdown.complete"})
        return
    if scope["path"] == "/fetch":
        body = urllib.request.urlopen("http://site.test/").read()  # noqa: ASYNC210 - as programs do
    elif scope["path"] == "/stream":
        reader, writer = await asyncio.open_connection("site.test", 80)
        writer.write(b"GET / HTTP/1.0\r\nhost: site.test\r\n\r\n")
        body = (await reader.read()).rpartition(b"\r\n")[2]
        writer.close()
    else:
        body = bytes((await scope["state"]["stamp"].sign(challenge=scope["path"].encode())).signed)
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": body})
