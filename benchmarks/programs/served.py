"""A minimal ASGI application, for measuring the server. `/busy` is CPU-bound."""


async def app(scope, receive, send):
    if scope["type"] == "http":
        body = str(sum(range(50_000))).encode() if scope["path"] == "/busy" else b"Hello, world!"
        headers = [(b"content-type", b"text/plain"), (b"content-length", str(len(body)).encode())]
        await send({"type": "http.response.start", "status": 200, "headers": headers})
        await send({"type": "http.response.body", "body": body})
