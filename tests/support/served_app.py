"""An ASGI application without dependencies, for the serving tests."""

import asyncio
import faulthandler
import json
import os

state = {"requests": 0}


async def app(scope, receive, send):
    if scope["type"] == "lifespan":
        await lifespan(scope, receive, send)
    elif scope["type"] == "websocket":
        await talk(scope, receive, send)
    else:
        state["requests"] += 1
        name = scope["path"].strip("/").partition("/")[0]
        await globals()[f"answer_{name or 'hello'}"](scope, receive, send)


async def lifespan(scope, receive, send):
    await receive()
    if "FAIL" in os.environ:
        await send({"type": "lifespan.startup.failed", "message": "no database"})
        return
    scope["state"]["started"] = True
    await send({"type": "lifespan.startup.complete"})
    await receive()
    print("shut down", flush=True)
    await send({"type": "lifespan.shutdown.complete"})


async def answer(send, body, status=200, headers=()):
    await send(
        {"type": "http.response.start", "status": status, "headers": [(b"x-served", b"yes"), *headers]}
    )
    await send({"type": "http.response.body", "body": body})


async def answer_hello(_scope, _receive, send):
    await answer(send, b"hello")


async def answer_scope(scope, _receive, send):
    shown = {
        key: value.decode("latin-1") if isinstance(value, bytes) else value
        for key, value in scope.items()
        if key != "headers"
    }
    shown["headers"] = [[name.decode(), value.decode()] for name, value in scope["headers"]]
    await answer(send, json.dumps(shown).encode())


async def answer_upload(_scope, receive, send):
    size, pieces = 0, 0
    while True:
        message = await receive()
        size += len(message["body"])
        pieces += 1
        if not message["more_body"]:
            break
    await answer(send, f"{size} {pieces > 1}".encode())


async def answer_stream(scope, _receive, send):
    count, size = map(int, scope["query_string"].split(b"x"))
    await send({"type": "http.response.start", "status": 200, "headers": []})
    for number in range(count):
        await send({"type": "http.response.body", "body": b"%d" % (number % 10) * size, "more_body": True})
        await asyncio.sleep(0)
    await send({"type": "http.response.body"})


async def answer_wait(scope, receive, send):
    """Wait until the client disconnects, or until a request to `/go` releases this one."""
    event = state.setdefault("event", asyncio.Event())
    print("waiting", flush=True)
    waiting = asyncio.ensure_future(event.wait())
    gone = asyncio.ensure_future(receive_disconnect(receive))
    await asyncio.wait([waiting, gone], return_when=asyncio.FIRST_COMPLETED)
    if gone.done():
        print("the client has gone", flush=True)
        return
    gone.cancel()
    await answer(send, b"went")


async def receive_disconnect(receive):
    while (await receive())["type"] != "http.disconnect":
        pass


async def answer_go(_scope, _receive, send):
    state.setdefault("event", asyncio.Event()).set()
    await answer(send, b"go")


async def answer_raise(_scope, _receive, _send):
    raise ValueError("a fault of the application")


async def answer_loop(_scope, _receive, _send):
    while True:
        pass


async def answer_trap(_scope, _receive, _send):
    faulthandler._sigsegv()


async def answer_exit(_scope, _receive, _send):
    os._exit(7)


async def answer_count(_scope, _receive, send):
    await answer(send, str(state["requests"]).encode())


async def answer_smuggle(_scope, _receive, send):
    await answer(send, b"x", headers=[(b"x", b"1\r\n\r\nHTTP/1.1 200 OK")])


async def talk(scope, receive, send):
    assert (await receive())["type"] == "websocket.connect"
    if scope["path"] == "/refused":
        await send({"type": "websocket.close"})
        return
    chosen = scope["subprotocols"][0] if scope["subprotocols"] else None
    await send({"type": "websocket.accept", "subprotocol": chosen, "headers": [(b"x-served", b"yes")]})
    while (message := await receive())["type"] == "websocket.receive":
        if message.get("text") == "close":
            await send({"type": "websocket.close", "code": 4000, "reason": "as you wish"})
            return
        await send({"type": "websocket.send", **{k: v * 2 for k, v in message.items() if k != "type"}})
    print("closed with", message["code"], flush=True)


if __name__ == "__main__":
    print("this is run, and not served")
