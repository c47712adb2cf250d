"""One process of `ww gateway --processes`. `supervisor.py` starts it, and writes its `Plan` to stdin."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import pickle
import signal
import socket
import sys
from typing import TYPE_CHECKING, Final

from wetware.base.system.linux import die_with_parent
from wetware.cli.app import report_error
from wetware.cli.gateway.control import Control
from wetware.cli.loop_errors import LoopErrorHandler, raise_open_file_limit
from wetware.cli.main import GC_THRESHOLD, prepare_streams
from wetware.cli.render import note
from wetware.gateway.handover import Share

if TYPE_CHECKING:
    from wetware.cli.gateway.plan import Plan

__all__ = ["STOP_SIGNALS"]

STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)


def main() -> None:
    """Serve until the supervisor says otherwise, and exit."""
    supervisor, number, port, connections, control = map(int, sys.argv[1:])
    die_with_parent(supervisor)
    gc.set_threshold(GC_THRESHOLD)
    prepare_streams()
    for descriptor in connections, control:
        os.set_inheritable(descriptor, False)
    code = 0
    try:
        plan = pickle.load(sys.stdin.buffer)  # noqa: S301 - from the supervisor
        share = Share(number, port, socket.socket(fileno=connections))
        asyncio.run(_serve(plan, share, socket.socket(fileno=control)))
    except Exception as problem:  # noqa: BLE001 - no traceback may reach the user
        code = report_error(problem, as_json=False)
    os._exit(code)


async def _serve(plan: Plan, share: Share, end: socket.socket) -> None:
    from wetware.gateway.mcp_cancellation import CALLS
    from wetware.gateway.server import HttpGateway
    from wetware.gateway.sessions import EmbeddedBackend
    from wetware.wasm.compiling.compiler import Compiler

    loop, control = asyncio.get_running_loop(), await Control.open(end)
    loop.set_exception_handler(LoopErrorHandler(note, raise_open_file_limit()))
    # Ctrl-C and service managers signal all processes at once, but the store must be the last to stop.
    for number in STOP_SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            loop.add_signal_handler(number, control.send, "stop")
    signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
    Compiler.waits_for_others = True
    CALLS.forward = lambda key: control.send("cancel", key)
    server = HttpGateway(plan.divided_settings(), share)

    async def report_metrics() -> None:
        control.send("metrics", await running.metrics(server))

    async with plan.backend(share.number) as running, contextlib.AsyncExitStack() as serving:
        await serving.enter_async_context(server.serving(backend := running.backend))
        control.send("serving", running.token)
        reporting: asyncio.Task[None] | None = None  # it can wait for the store, and must not delay a stop
        async for kind, text in control.messages():
            if kind == "metrics" and (reporting is None or reporting.done()):
                reporting = asyncio.create_task(report_metrics(), name="metrics")
            elif kind == "ping":
                control.send("ping")
            elif kind == "cancel":
                CALLS.cancel(text)
            elif kind == "stop":
                await serving.aclose()
                control.send("finished")
            elif kind == "save" and isinstance(backend, EmbeddedBackend):
                await backend.node.features.kept.drain()
            elif kind == "exit":
                break


if __name__ == "__main__":
    main()
