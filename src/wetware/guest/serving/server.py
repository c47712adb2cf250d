"""Serves an ASGI application with the requests that the node accepts."""

from __future__ import annotations

import asyncio
import contextlib
import importlib
import sys
from typing import TYPE_CHECKING, Any, Final

from wetware.base.guest_protocol.request_records import APPLICATION_READY, REQUEST, WEBSOCKET_OPEN
from wetware.guest.loop import GuestLoop
from wetware.guest.runner.report import is_out_of_memory, report
from wetware.guest.serving.http import HttpExchange
from wetware.guest.serving.stream import RequestStream
from wetware.guest.serving.websocket import SocketExchange

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine
    from types import ModuleType

    from wetware.guest.serving.stream import Exchange

    Application = Callable[..., Awaitable[None]]

__all__ = ["find_application", "serve"]

_ASGI_VERSIONS: Final = {"version": "3.0", "spec_version": "2.3"}
START_FAILURE_EXIT_CODE: Final = 3
"""The exit code if the application fails to start; the same as uvicorn's."""


def find_application(named: str, main: ModuleType) -> Application:
    """Return the application: `NAME` in the program's main module, or `MODULE:NAME`.

    Exits with an error message if it does not exist.
    """
    module_name, _, name = named.rpartition(":")
    found: Any = importlib.import_module(module_name) if module_name else main
    where = module_name or main.__file__
    for part in name.split("."):
        if not hasattr(found, part):
            others = [key for key, value in vars(main).items() if _looks_like_application(value)]
            hint = f"; --app {others[0]} serves that one" if others and not module_name else ""
            sys.exit(f"{where} has no ASGI application {name!r}{hint}")
        found = getattr(found, part)
    if not callable(found):
        sys.exit(f"{name!r} of {where} is not an ASGI application: it cannot be called")
    application: Application = found
    return application


def _looks_like_application(value: object) -> bool:
    return not isinstance(value, type) and hasattr(value, "add_middleware")


def serve(application: Application) -> None:
    """Handle requests until the node asks the process to stop."""
    asyncio.run(_Server(application).run())


class _Server:
    def __init__(self, application: Application) -> None:
        self._application = application
        self._tasks: set[asyncio.Task[None]] = set()
        self._state: dict[str, Any] = {}

    async def run(self) -> None:
        loop = asyncio.get_running_loop()
        assert isinstance(loop, GuestLoop)
        self._loop = loop
        self._end = loop.create_future()
        self._stream = stream = RequestStream(
            {REQUEST: self._on_http_request, WEBSOCKET_OPEN: self._on_websocket_request}, self._stop
        )
        loop.serve(stream)
        lifespan = _Lifespan(self._application, self._state)
        await lifespan.start()
        stream.send_record(APPLICATION_READY, 0)
        await self._end
        while self._tasks:
            await asyncio.wait(self._tasks)
        await lifespan.stop()

    def _stop(self) -> None:
        if not self._end.done():
            self._end.set_result(None)

    def _on_http_request(
        self,
        number: int,
        method: str,
        path: str,
        raw_path: bytes,
        query: bytes,
        version: str,
        headers: list[tuple[bytes, bytes]],
        client: tuple[str, int] | None,
        server: tuple[str, int] | None,
        scheme: str,
        body: bytes,
        more: bool,
    ) -> None:
        scope = {
            "type": "http",
            "asgi": _ASGI_VERSIONS,
            "http_version": version,
            "method": method,
            "scheme": scheme,
            "path": path,
            "raw_path": raw_path,
            "query_string": query,
            "root_path": "",
            "headers": headers,
            "client": client,
            "server": server,
            "state": self._state.copy(),
        }
        exchange = HttpExchange(self._stream, number, body, more)
        self._start_exchange_task(number, exchange, self._call_application(scope, exchange))

    def _on_websocket_request(
        self,
        number: int,
        path: str,
        raw_path: bytes,
        query: bytes,
        version: str,
        headers: list[tuple[bytes, bytes]],
        client: tuple[str, int] | None,
        server: tuple[str, int] | None,
        scheme: str,
        subprotocols: list[str],
    ) -> None:
        scope = {
            "type": "websocket",
            "asgi": _ASGI_VERSIONS,
            "http_version": version,
            "scheme": scheme,
            "path": path,
            "raw_path": raw_path,
            "query_string": query,
            "root_path": "",
            "headers": headers,
            "client": client,
            "server": server,
            "subprotocols": subprotocols,
            "state": self._state.copy(),
        }
        exchange = SocketExchange(self._stream, number)
        self._start_exchange_task(number, exchange, self._call_application(scope, exchange))

    def _start_exchange_task(self, number: int, exchange: Exchange, work: Coroutine[Any, Any, None]) -> None:
        self._stream.exchanges[number] = exchange
        task = asyncio.Task(work, loop=self._loop, eager_start=True)
        if not task.done():
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _call_application(self, scope: dict[str, Any], exchange: HttpExchange | SocketExchange) -> None:
        try:
            await self._application(scope, exchange.receive, exchange.send)
        except Exception as error:  # noqa: BLE001 - an error affects only this request
            if not is_out_of_memory(error):
                report(error, (), __file__, advise=False)
            elif not self._end.done():  # the process cannot be trusted to continue
                self._end.set_exception(error)
        finally:
            exchange.fail()


class _Lifespan:
    """Runs the ASGI lifespan protocol, if the application supports it."""

    def __init__(self, application: Application, state: dict[str, Any]) -> None:
        self._application = application
        self._scope = {"type": "lifespan", "asgi": {"version": "3.0", "spec_version": "2.0"}, "state": state}
        self._messages: asyncio.Queue[dict[str, str]] = asyncio.Queue()
        self._answers: asyncio.Queue[str] = asyncio.Queue()
        self._task: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Send the startup event, and exit if the application reports a failure."""
        self._task = asyncio.create_task(self._run())
        if await self._send_event("startup") == "failed":
            sys.exit(START_FAILURE_EXIT_CODE)

    async def stop(self) -> None:
        if (
            self._task is not None
            and not self._task.done()
            and await self._send_event("shutdown") == "failed"
        ):
            sys.exit(START_FAILURE_EXIT_CODE)

    async def _send_event(self, event: str) -> str:
        self._messages.put_nowait({"type": f"lifespan.{event}"})
        return await self._answers.get()

    async def _run(self) -> None:
        with contextlib.suppress(Exception):  # an application without lifespan support raises
            await self._application(self._scope, self._messages.get, self._send)
        self._answers.put_nowait("gone")

    async def _send(self, message: dict[str, Any]) -> None:
        event, _, how = message["type"].removeprefix("lifespan.").partition(".")
        if how == "failed" and message.get("message"):
            print(message["message"], file=sys.stderr)  # noqa: T201 - shown to the operator
        if event in {"startup", "shutdown"}:
            self._answers.put_nowait(how)
