"""The HTTP service of the back office: a plain ASGI application. `app.toml` grants its capabilities."""

import json
from typing import Any

from wetware.guest.session import granted

uploads, customers, state = granted("uploads"), granted("customers"), granted("state")


async def route(method: str, path: str, body: bytes) -> tuple[int, str | bytes]:
    """Return the status and the content of the response."""
    match method, path.strip("/").split("/"):
        case "PUT", ["uploads", key]:
            upload = json.loads(body)
            # The key makes a retried request harmless: a key that exists adds no second job.
            await uploads.add([key], files={key: {"input.csv": upload["csv"], "script.py": upload["script"]}})
            return 202, "queued"
        case "GET", ["uploads", key]:
            result = await uploads.result(key)
            if result is None:
                return 404, "no result yet"
            if not result["ok"]:
                return 422, result["stderr"] or result["reason"]
            output = result["files"].get("output.csv")
            return (422, "the script wrote no output.csv") if output is None else (200, output)
        case "GET", ["customers", key]:
            history = await customers[key].events(follow=False)
            return 200, "".join([f"{number} {text}\n" async for number, text in history])
        case "GET", ["health"]:
            return 200, "ok"
        case "GET", ["report"]:
            report = await state.get("report")
            return (404, "no report yet") if report is None else (200, report["value"])
    return 404, "not found"


async def app(scope: dict[str, Any], receive: Any, send: Any) -> None:
    """Handle one request."""
    if scope["type"] != "http":
        return
    body, more = b"", True
    while more:
        message = await receive()
        body, more = body + message.get("body", b""), message.get("more_body", False)
    try:
        status, content = await route(scope["method"], scope["path"], body)
    except (KeyError, TypeError, ValueError) as error:
        status, content = 400, f"invalid request: {error}"
    except (LookupError, PermissionError) as error:  # the store has no leader, or a disk is full
        status, content = 503, f"try again: {error}"
    await send(
        {"type": "http.response.start", "status": status, "headers": [(b"content-type", b"text/plain")]}
    )
    await send(
        {"type": "http.response.body", "body": content if isinstance(content, bytes) else content.encode()}
    )
