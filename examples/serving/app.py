# /// script
# dependencies = ["starlette>=1,<2"]
# ///
"""A small Starlette application: a page that counts visits, streams and chats.

ww build examples/serving/app.py -o app.pyz
ww run --serve 127.0.0.1:8080 --processes 2 app.pyz
"""

import asyncio
import itertools
import os
from collections.abc import AsyncIterator

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import HTMLResponse, JSONResponse, Response, StreamingResponse
from starlette.routing import Route, WebSocketRoute
from starlette.websockets import WebSocket

PAGE = """<!doctype html>
<title>wetware</title>
<p id="hello">…</p>
<pre id="ticks"></pre>
<p id="echo">…</p>
<script>
const show = (id, text) => document.getElementById(id).textContent += text;
const clear = (id) => document.getElementById(id).textContent = "";
fetch("/hello?name=browser").then(r => r.json()).then(said => { clear("hello"); show("hello", said.hello) });
fetch("/ticks").then(async answer => {
  for await (const piece of answer.body.pipeThrough(new TextDecoderStream())) show("ticks", piece);
});
const socket = new WebSocket(location.href.replace("http", "ws") + "echo");
socket.onopen = () => socket.send("hi");
socket.onmessage = message => { clear("echo"); show("echo", message.data); socket.close() };
</script>
"""

requests = itertools.count(1)


async def page(_request: Request) -> Response:
    return HTMLResponse(PAGE)


def hello(request: Request) -> Response:
    """Handle a request synchronously, which blocks the process until it returns."""
    name = request.query_params.get("name", "world")
    return JSONResponse({"hello": name, "request": next(requests), "greeting": os.environ.get("GREETING")})


async def upload(request: Request) -> Response:
    size = 0
    async for piece in request.stream():
        size += len(piece)
    return JSONResponse({"bytes": size})


async def ticks(_request: Request) -> Response:
    async def content() -> AsyncIterator[str]:
        for number in range(5):
            yield f"tick {number}\n"
            await asyncio.sleep(0.05)

    return StreamingResponse(content(), media_type="text/plain")


async def echo(socket: WebSocket) -> None:
    await socket.accept()
    async for text in socket.iter_text():
        await socket.send_text(f"you said {text}")


app = Starlette(
    routes=[
        Route("/", page),
        Route("/hello", hello),
        Route("/upload", upload, methods=["POST"]),
        Route("/ticks", ticks),
        WebSocketRoute("/echo", echo),
    ]
)
