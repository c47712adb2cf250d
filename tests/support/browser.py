"""Drives Debian's Chromium against locally served pages. It contacts no other host."""

import asyncio
import base64
import contextlib
import json
import os
import shutil
from asyncio.subprocess import DEVNULL
from pathlib import Path

import pytest
from http_client import Socket, get
from wsproto.events import TextMessage

__all__ = ["NEEDS_BROWSER", "Browser", "opened"]

BROWSER = shutil.which("chromium")
NEEDS_BROWSER = pytest.mark.skipif(BROWSER is None, reason="needs Debian's chromium: apt install chromium")
OFFLINE_FLAGS = (
    *("--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"),
    *("--no-first-run", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE *.localhost"),
)


@contextlib.asynccontextmanager
async def opened(url, folder):
    """Open a page in a browser. `folder` must be empty."""
    command = [BROWSER, "--headless=new", "--disable-gpu", f"--user-data-dir={folder}", *OFFLINE_FLAGS]
    if os.geteuid() == 0:
        command.append("--no-sandbox")  # required when running as root
    process = await asyncio.create_subprocess_exec(*command, "--remote-debugging-port=0", url, stderr=DEVNULL)
    try:
        async with await _page(folder / "DevToolsActivePort") as socket:
            await socket.next()
            browser = Browser(socket)
            await browser.wait_for_navigation()
            yield browser
    finally:
        process.kill()
        await process.wait()


async def _page(port_file):
    while not (port_file.exists() and port_file.read_text()):  # noqa: ASYNC110 - nobody tells
        await asyncio.sleep(0.05)
    debugger = f"http://127.0.0.1:{port_file.read_text().split()[0]}"
    while True:
        for each in json.loads((await get(debugger, "/json")).body):
            if each["type"] == "page":
                return Socket(debugger, "/" + each["webSocketDebuggerUrl"].split("/", 3)[3])
        await asyncio.sleep(0.05)


class Browser:
    def __init__(self, socket):
        self._socket = socket

    async def run(self, script):
        """Evaluate an expression in the page, and return its value."""
        return (await self._ask("Runtime.evaluate", expression=script))["result"].get("value")

    async def wait_for_navigation(self):
        """Wait until the page has replaced the empty document with which a tab starts."""
        while True:
            with contextlib.suppress(KeyError):  # a script has no result if its document is replaced
                if await self.run("location.href !== 'about:blank'"):
                    return
            await asyncio.sleep(0.05)

    async def _ask(self, method, **params):
        self._socket.send(TextMessage(json.dumps({"id": 1, "method": method, "params": params})))
        pieces = [await self._socket.next()]
        while not pieces[-1].message_finished:
            pieces.append(await self._socket.next())
        return json.loads("".join(piece.data for piece in pieces))["result"]

    async def click(self, selector, text="", cap=120):
        """Wait for an element that matches the selector and starts with the text, and click it."""
        matches = f"[...document.querySelectorAll({json.dumps(selector)})]"
        found = f"{matches}.find(each => each.textContent.startsWith({json.dumps(text)}))"
        async with asyncio.timeout(cap):
            while not await self.run(f"(each => (each?.click(), Boolean(each)))({found})"):  # noqa: ASYNC110
                await asyncio.sleep(0.05)

    async def centre_of(self, selector):
        """Return the centre of an element in the window."""
        box = f"document.querySelector({json.dumps(selector)}).getBoundingClientRect()"
        return json.loads(
            await self.run(f"(b => JSON.stringify([b.x + b.width / 2, b.y + b.height / 2]))({box})")
        )

    async def point_at(self, selector):
        """Move the pointer to an element, and return that place."""
        x, y = await self.centre_of(selector)
        await self._ask("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
        return x, y

    async def click_at(self, place):
        """Click on whatever is at a place, as a mouse does."""
        for kind in "mousePressed", "mouseReleased":
            await self._ask(
                "Input.dispatchMouseEvent", type=kind, x=place[0], y=place[1], button="left", clickCount=1
            )

    async def type(self, selector, text, key):
        """Type a text into a field, and then press Enter or Escape."""
        await self._ask("Emulation.setFocusEmulationEnabled", enabled=True)
        await self.run(f"document.querySelector({json.dumps(selector)}).focus()")
        if text:
            await self._ask("Input.insertText", text=text)
        code, typed = {"Enter": (13, "\r"), "Escape": (27, "")}[key]
        for kind in "keyDown", "keyUp":
            await self._ask(
                "Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=code, text=typed
            )

    async def overflow(self, width):
        """Return by how many pixels the page is wider than a window of this width."""
        size = {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False}
        await self._ask("Emulation.setDeviceMetricsOverride", **size)
        return await self.run("document.documentElement.scrollWidth - document.documentElement.clientWidth")

    async def pictures(self, folder, name="page"):
        """Save screenshots of the page in a folder: wide and 400 pixels narrow, light and dark."""
        for width in (1100, 400):
            size = {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False}
            await self._ask("Emulation.setDeviceMetricsOverride", **size)
            for scheme in ("light", "dark"):
                feature = {"name": "prefers-color-scheme", "value": scheme}
                await self._ask("Emulation.setEmulatedMedia", features=[feature])
                content = (await self._ask("Page.captureScreenshot"))["data"]
                (Path(folder) / f"{name}-{width}-{scheme}.png").write_bytes(base64.b64decode(content))

    async def shows(self, *parts, cap=60):
        """Wait until the page shows all these texts, and return its whole text."""
        text = ""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(cap):
                while True:
                    with contextlib.suppress(KeyError):  # see `wait_for_navigation`
                        text = await self.run("document.body?.innerText ?? ''") or ""
                    if all(part in text for part in parts):
                        return text
                    await asyncio.sleep(0.05)
        raise AssertionError(f"the page lacks {[part for part in parts if part not in text]}:\n{text}")
