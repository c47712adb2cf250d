"""A plug-in that reports the number of orders, and sends a thank-you e-mail."""

from collections.abc import Callable
from typing import Any

from wetware.guest import granted

shop = granted("shop")


async def app(scope: dict[str, Any], _receive: object, send: Callable[[dict[str, Any]], Any]) -> None:
    if scope["type"] != "http":
        return
    count = sum(order["count"] for order in await shop.orders())
    try:
        await shop.email(f"thank you for {count} things")
        status, text = 200, f"{count} things were ordered\n"
    except PermissionError as error:
        status, text = 429, f"{error}\n"
    await send(
        {"type": "http.response.start", "status": status, "headers": [(b"content-type", b"text/plain")]}
    )
    await send({"type": "http.response.body", "body": text.encode()})
