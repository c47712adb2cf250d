"""Runs a few snippets against a fake host while the interpreter snapshot is being built."""

from __future__ import annotations

import asyncio
import builtins
import io
import linecache
import sys
from typing import Any, Final

from wetware.base.guest_protocol import snippet_request
from wetware.base.values import plain_data
from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.core.frames import CallFrame, read_message_or_frame
from wetware.capnp.rpc.runner import forget_cached_runner
from wetware.capnp.wire.framer import Framer
from wetware.capnp.wire.segments import DEFAULT_LIMITS
from wetware.guest import host
from wetware.guest.session import forget_host
from wetware.guest.snippets import SnippetRunner, read_request

__all__ = ["warm_up"]


def warm_up() -> None:
    """Warm up the snippet runner while the interpreter snapshot is being built.

    CPython specialises bytecode after a few executions. Without the warm-up, each process would specialise
    the bytecode itself, which would copy the shared memory pages that hold it.
    """
    for _ in range(_WARM_UP_ROUNDS):
        for source, values in _WARM_UP_SNIPPETS:
            _run(source, values)
        _run_script("print(sum(map(int, input().split())))")


_WARM_UP_ROUNDS: Final = 10
_WARM_UP_SNIPPETS: Final[tuple[tuple[str, dict[str, object]], ...]] = (
    ("print(sum(range(3)))", {}),
    ("print(a)", {"a": 1.5, "b": b"c"}),
    ("for i in range(2): c = [f'{i}']\ndef f(x): return {x: len(c)}\nf(1)\nNone", {}),
    ("import asyncio\nawait asyncio.sleep(0)", {}),
    ("await tool(1)", {}),
    ("b = await tool.method(a, key=[a])\nprint(b)", {"a": "text"}),
    ("1 + 1", {}),
    ("1 / 0", {}),
)


def _answer_calls(content: str, _interest: int, _timeout: int) -> str:
    """Stand in for the host's `exchange`, and answer each call with a number."""
    replies = Encoder(DEFAULT_LIMITS.message_bytes, bool, bool)  # type: ignore[arg-type]  # it needs no callbacks
    for message in Framer(DEFAULT_LIMITS, read_message_or_frame).feed(content.encode("latin-1")):
        if isinstance(message, CallFrame):
            replies.packed_result(message.number, b"\1")
    return chr(host.READABLE if replies.pieces else 0) + b"".join(replies.pieces).decode("latin-1")


def _run_script(source: str) -> None:
    """Run a warm-up script, and undo its changes to the process."""
    names = "argv", "path", "stdin", "getrecursionlimit", "setrecursionlimit"
    before, read, limit = {name: vars(sys)[name] for name in names}, input, sys.getrecursionlimit()
    sys.path, sys.stdin = [""], io.TextIOWrapper(io.BytesIO(b"1 2\n"), encoding="utf-8")
    try:
        _run(source, {}, "script")
    finally:
        vars(sys).update(before)
        vars(builtins)["input"] = read
        sys.setrecursionlimit(limit)
        linecache.cache.pop("/script.py", None)


def _run(source: str, values: dict[str, object], *flags: str) -> None:
    """Run a warm-up snippet against a fake host, because there is no real one at build time."""
    token = "0" * 32
    if values:
        first = {"token": token, **snippet_request.default_fields(), "source": snippet_request.TYPED_SOURCE}
        first["values"] = {snippet_request.TYPED_VARIABLE: [source, values]}
        content = plain_data.encode({**first, "capabilities": ["tool"], "version": snippet_request.VERSION})
    elif flags:
        content = snippet_request.encode(token, source, [], flags)
    else:
        content = snippet_request.encode_typed(source, token=token, capabilities=["tool"])
    snippet_request.decode(snippet_request.encode_typed(source, name=token).decode())
    imports: Any = host._host  # noqa: SLF001 - so that the real wrappers are warmed up too
    main_module, streams = sys.modules.get("__main__"), (sys.stdout, sys.stderr)
    fakes = {
        "request": content.decode,
        "files": int,
        "exchange": _answer_calls,
        "writes": len,
        "prints": lambda _descriptor, text: len(text),
    }
    real = {name: getattr(imports, name) for name in fakes}
    vars(imports).update(fakes)
    open_exchange, host.WorkerExchange.open = host.WorkerExchange.open, lambda _: False  # type: ignore[method-assign, assignment]  # a fake
    sys.stdout = sys.stderr = io.TextIOWrapper(io.BytesIO(), encoding="utf-8", line_buffering=True)
    runner = SnippetRunner()
    try:
        request = read_request()
        runner.apply_initial_settings(request)
        try:
            runner.reply(runner.run(request))
        except ZeroDivisionError as error:
            runner.report_failure(error, request)
    finally:
        if main_module is not None:
            sys.modules["__main__"] = main_module
        forget_host("the warm-up has ended")
        forget_cached_runner()
        host.WorkerExchange.open = open_exchange  # type: ignore[method-assign]  # as above
        vars(imports).update(real)
        sys.stdout, sys.stderr = streams
        linecache.cache.pop(snippet_request.SNIPPET_FILENAME, None)
        asyncio.set_event_loop(None)
