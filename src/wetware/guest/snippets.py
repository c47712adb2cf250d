"""Runs the Python source that a host sends: the inside of `Node.run` and `Node.interpreter`.

A request comes on standard input: its length in four bytes, then plain data. The reply goes to standard
output, between what the snippet prints: a token that the request names, the length of the plain data in eight
hexadecimal digits, these, and the content of the files that they name. So a snippet that only prints needs no
connection with its host.

Rules that hold here:

1. The bytes of standard input behind the first request are the snippet's own.
2. An interpreter that stays is called for each request, and has nothing on its stack between two. While a
   snippet runs, a request can only ask for its interruption (`interruption.py`), and stays unread until the
   snippet has ended.
3. What the host hands over by name is called over Cap'n Proto (`session.granted`).
4. A snippet can change all that is here. It reaches nothing by that: the host trusts no reply.
"""

from __future__ import annotations

import ast
import asyncio
import builtins
import contextlib
import contextvars
import inspect
import io
import linecache
import os
import random
import sys
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.base import plain_data, snippet_request
from wetware.errors import LocalError
from wetware.guest import display, host, moving
from wetware.guest.interruption import Interruption
from wetware.guest.plain_values import to_plain
from wetware.guest.runner import preload
from wetware.guest.runner.ending import end_program, flush_files
from wetware.guest.runner.output import flush_output, open_output
from wetware.guest.runner.report import report, restore_reserve
from wetware.guest.session import granted

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from types import CodeType

    from wetware.guest.loop import GuestLoop

__all__ = ["main"]

_VALUE: Final = "__value__"
_AWAIT: Final = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
_WAITS: Final = inspect.CO_COROUTINE
_MAX_REPR: Final = 10_000
_BYTES_PER_ITEM: Final = 8
"""The estimated size of an array's element as plain data."""

_begun: Final[list[_SnippetRunner]] = []


class _SnippetRunner:
    """One interpreter's state between snippets."""

    def __init__(self) -> None:
        self._token = ""
        self._max_value = 0
        self._large_numbers = False
        self.persistent = False
        self._loop: asyncio.AbstractEventLoop | None = None
        self._context = contextvars.copy_context()
        self._interruption = Interruption()

    def install(self) -> None:
        """Put its event loop in the place of Python's, and have it reply before the process is left."""
        leave = os._exit

        def reply_and_leave(status: int) -> None:
            self.reply({}, flush=False)
            leave(status)

        os._exit = reply_and_leave  # type: ignore[assignment]  # it does not return either
        asyncio.run = asyncio.runners.run = self.run_coroutine  # type: ignore[assignment]  # for the snippet, it is the same
        asyncio.create_task = asyncio.tasks.create_task = self.create_task  # type: ignore[assignment]  # as above

    def begin(self, first: dict[str, Any]) -> None:
        """Take what the first request says of all of them."""
        self._token = first["token"]
        self._max_value = first["max_value"]
        self._large_numbers = first.get("large_numbers", False)
        self.persistent = first.get("persistent", False)
        if self.persistent:
            self._interruption.install()
            self._open_loop()
        self.module = sys.modules["__main__"] = ModuleType("__main__")
        names = self.module.__dict__
        names["__builtins__"] = builtins
        for name in first["capabilities"]:
            names[name] = granted(name)

    # --- running
    def load_inputs(self, request: dict[str, Any]) -> None:
        """Set the variables and files of a request."""
        self.module.__dict__.update(request["values"])
        for name, content in request["files"].items():
            host.put_file(name, content)

    def run(self, request: dict[str, Any]) -> dict[str, Any]:
        """Run one snippet; what there is to reply. Raises what the snippet raises."""
        self.load_inputs(request)
        names = self.module.__dict__
        names.pop(_VALUE, None)
        value = self._evaluate(_compile(request["source"], request["name"]), names)
        value = names.pop(_VALUE, value)
        if value is None:
            return {}
        if self.persistent:
            names["_"] = value
        try:
            size = len(plain_data.encode(value, large_numbers=self._large_numbers))
        except LocalError:
            display.keep(value)
            return {"repr": _text_of(value), **self._converted(value)}
        return {"value": value} if size <= self._max_value else {"repr": _text_of(value), "too_large": size}

    def _converted(self, value: object) -> dict[str, Any]:
        """Return the reply's field for the plain form of a value; empty if it has none, or a large one."""
        with contextlib.suppress(Exception):  # the snippet has succeeded, and its value still has a `repr`
            plain = to_plain(value, self._max_value // _BYTES_PER_ITEM)
            if len(plain_data.encode(plain, large_numbers=self._large_numbers)) <= self._max_value:
                return {"value": plain}
        return {}

    def _evaluate(self, codes: list[CodeType], names: dict[str, Any]) -> Any:
        """The value of the last part. Context variables stay, and with them the contexts of `decimal`."""
        value = None
        # where one part awaits, all of them have the event loop, as in a notebook
        loop = self._open_loop() if any(code.co_flags & _WAITS for code in codes) else None
        others = set() if self._loop is None else asyncio.all_tasks(self._loop)
        for code in codes:
            if code.co_flags & _WAITS:
                work = eval(code, names)  # noqa: S307 - this is what it is for
                value = self.run_coroutine(work, self._context, others, keep_tasks=self.persistent)
            else:
                asyncio._set_running_loop(loop)  # noqa: SLF001 - there is no other way
                try:
                    value = self._context.run(eval, code, names)
                finally:
                    asyncio._set_running_loop(None)  # noqa: SLF001 - as above
        return value

    def end(self) -> None:
        """The only snippet has ended, as a program ends."""
        del self.module
        end_program()

    def reply(self, reply: dict[str, Any], *, flush: bool = True) -> None:
        """Send what has become of a snippet, and the files that it has changed."""
        if flush:
            flush_output()
        files = host.changed_files() if host.files() else []
        if files:
            reply["files"] = files
        shown, size = display.taken(self._max_value)
        if shown:
            reply["display"] = shown
        if size > self._max_value:
            reply.setdefault("too_large", size)
        if reply:
            content = plain_data.encode(reply, large_numbers=self._large_numbers)
            _write_all(1, f"{self._token}{len(content):08x}".encode() + content)
            host.print_files(sum(size for _, size in files))

    def _open_loop(self) -> asyncio.AbstractEventLoop:
        """The one event loop, which stays."""
        if self._loop is None or self._loop.is_closed():
            self._loop = asyncio.new_event_loop()
            asyncio.set_event_loop(self._loop)
        return self._loop

    def create_task(self, work: Coroutine[Any, Any, Any], **options: Any) -> asyncio.Task[Any]:
        """A task, also of a snippet that awaits nothing: it goes on while later ones await."""
        loop = self._open_loop() if self.persistent else asyncio.get_running_loop()
        return loop.create_task(work, **options)

    def run_coroutine(
        self,
        work: Coroutine[Any, Any, Any],
        context: contextvars.Context | None = None,
        others: set[asyncio.Task[Any]] | None = None,
        *,
        keep_tasks: bool = False,
        **_options: object,
    ) -> Any:
        """Wait for a coroutine in the one event loop: in place of `asyncio.run`, whose loop ends with it.

        Tasks are cancelled that were begun since there were these `others`; with `keep_tasks`, only where the
        coroutine was interrupted.
        """
        loop, running = self._open_loop(), asyncio._get_running_loop()  # noqa: SLF001 - as asyncio.run does
        if running is not None and (running is not loop or loop.is_running()):
            work.close()
            raise RuntimeError("asyncio.run() cannot be called where an event loop runs; await the coroutine")
        asyncio._set_running_loop(None)  # noqa: SLF001 - `_evaluate` has set it
        others = asyncio.all_tasks(loop) if others is None else others
        task = loop.create_task(work, context=context)
        self._interruption.watch(loop, task)
        try:
            return loop.run_until_complete(task)
        except Exception:
            raise
        except BaseException as error:
            keep_tasks = False  # whoever awaits what has ended so would hand it to the next snippet
            if isinstance(error, asyncio.CancelledError):
                raise self._interruption.told(error) from None
            if task.done():
                task.exception()  # which is told here
            raise
        finally:
            self._interruption.unwatch(loop)
            if not keep_tasks:
                _end_tasks(loop, asyncio.all_tasks(loop) - others)
            asyncio._set_running_loop(running)  # noqa: SLF001 - as above

    def move_in(self, first: dict[str, Any]) -> None:
        """Go on in a process that has begun with the memory of another one, whose request this is."""
        moving.take_over(cast("GuestLoop | None", self._loop))
        self._interruption.install()
        self._token = first["token"]
        os.environ.update(first["environment"])
        if first["renewed"]:
            random.seed(int.from_bytes(os.urandom(32)))
            preload.renew()
        for name in first["capabilities"]:
            self.module.__dict__[name] = granted(name)
        self.load_inputs(first)

    def take_turn(self) -> None:
        """Do what the next request asks for."""
        restore_reserve()
        request = read_request()
        if "token" in request:
            self.move_in(request)
        elif "rest" in request:
            flush_files()
            moving.note()
        if "source" not in request:  # it may also be an interruption that has come too late
            return
        open_output()
        sys.stdin = io.TextIOWrapper(io.BytesIO(request.get("stdin", b"")), encoding="utf-8")
        left: SystemExit | None = None
        try:
            reply = {"done": True, **self._run_and_report(request)}
        except SystemExit as error:
            left = SystemExit(error.code)  # as in `main`
        if left is not None:
            self.end()
            self.reply({})
            raise left
        flush_files()
        self.reply(reply)
        _write_all(2, self._token.encode())

    def _run_and_report(self, request: dict[str, Any]) -> dict[str, Any]:
        interruption = self._interruption
        interruption.begin()
        try:
            return self.run(request)
        except SystemExit:
            raise
        except BaseException as error:  # noqa: BLE001 - whatever a snippet ends with
            interruption.active = False
            _print_traceback(error, request["name"])
            return {
                "failed": True,
                "interrupted": interruption.happened,
                "starved": isinstance(error, MemoryError),
            }
        finally:
            interruption.active = False


def _end_tasks(loop: asyncio.AbstractEventLoop, tasks: set[asyncio.Task[Any]]) -> None:
    """Cancel tasks, and wait until they have ended."""
    for task in tasks:
        task.cancel()
    ending = asyncio.gather(*tasks, return_exceptions=True) if tasks else None
    while ending is not None and not ending.done():
        with contextlib.suppress(KeyboardInterrupt):  # which leaves the loop wherever a task ends with it
            loop.run_until_complete(ending)


def _text_of(value: object) -> str:
    """The beginning of a value's `repr`; or why there is none, which is no fault of the snippet's."""
    try:
        return repr(value)[:_MAX_REPR]
    except Exception as error:  # noqa: BLE001 - whatever a class of the snippet's raises
        return f"<{type(value).__name__}, whose repr has failed: {type(error).__name__}>"


def _compile(source: str, name: str) -> list[CodeType]:
    """The code of a snippet, part by part: the value of its last expression is that of the last part.

    Else it is left under a name of ours.
    """
    linecache.cache[name] = len(source), None, source.splitlines(keepends=True), name
    return _split(source, name) or [_with_value(source, name)]


def _split(source: str, name: str) -> list[CodeType]:
    """The code before the last line, and that line's, where it is an expression; nothing elsewhere.

    This is the common case, and takes a third of what it takes to change a tree.
    """
    before, newline, last = source.rstrip().rpartition("\n")
    if not last or last[0] in " \t\f#" or " = " in last or before.endswith("\\"):
        return []
    try:
        code = compile("\n" * before.count("\n") + newline + last, name, "eval", _AWAIT, dont_inherit=True)
        if not before:
            return [code]
        first = compile(before + "\n", name, "exec", _AWAIT, dont_inherit=True)
    except SyntaxError:  # it belongs to what is before it, or is no expression
        return []
    # what the first part has begun would be ended with it
    return [] if first.co_flags & _WAITS else [first, code]


def _with_value(source: str, name: str) -> CodeType:
    tree = ast.parse(source, name)
    if tree.body and isinstance(last := tree.body[-1], ast.Expr):
        target = ast.copy_location(ast.Name(_VALUE, ast.Store()), last)
        tree.body[-1] = ast.copy_location(ast.Assign([target], last.value), last)
    code: CodeType = compile(tree, name, "exec", _AWAIT, dont_inherit=True)
    return code


def _print_traceback(error: BaseException, name: str) -> None:
    """Print a traceback that begins in the snippet."""
    trace = error.__traceback__
    while trace is not None and trace.tb_frame.f_code.co_filename != name:
        trace = trace.tb_next
    if trace is not None or isinstance(error, SyntaxError):
        error.__traceback__ = trace
    report(error, [], main.__code__.co_filename)


# --- requests and replies
def read_request() -> dict[str, Any]:
    """The next request. Ends the process where there is none."""
    size = int.from_bytes(_read_exactly(4), "big")
    request: dict[str, Any] = plain_data.decode(_read_exactly(size))
    return request


def _read_first_request() -> dict[str, Any]:
    """As `read_request`, in one call of the host where all of it is there."""
    content = host.read_request()
    if not content:
        return read_request()
    request: dict[str, Any] = snippet_request.decode(content) or plain_data.decode(content.encode("latin-1"))
    return request


def _read_exactly(size: int) -> bytes:
    content = bytearray()
    while len(content) < size:
        piece = host.read_input(min(size - len(content), 1 << 20))
        if not piece:
            raise SystemExit(0)
        content += piece
    return bytes(content)


def _write_all(descriptor: int, content: bytes) -> None:
    rest = memoryview(content)
    while rest:
        rest = rest[os.write(descriptor, rest) :]


def prepare() -> None:
    """Make what every run needs, when the interpreter is built, so that it costs no process anything.

    Code is specialised when it has run a few times. Else each process would write that into its own memory.
    """
    for _ in range(_REHEARSALS):
        for source, values in _REHEARSED:
            _rehearse(source, values)


_REHEARSALS: Final = 10
_REHEARSED: Final[tuple[tuple[str, dict[str, object]], ...]] = (
    ("print(sum(range(3)))", {}),
    ("print(a)", {"a": 1.5, "b": b"c"}),
    ("for i in range(2): c = [f'{i}']\ndef f(x): return {x: len(c)}\nf(1)\nNone", {}),
    ("import asyncio\nawait asyncio.sleep(0)", {}),
    ("1 / 0", {}),
)


def _rehearse(source: str, values: dict[str, object]) -> None:
    """Run a snippet of nobody, in place of the host that there is not yet."""
    token = "0" * 32
    if values:
        first = {"token": token, **snippet_request.usual(), "source": source, "values": values}
        content = plain_data.encode(first)
    else:
        content = snippet_request.encode(token, source)
    imports: Any = host._host  # noqa: SLF001 - so that what calls it is what calls the real one later
    main_module, streams = sys.modules.get("__main__"), (sys.stdout, sys.stderr)
    real = imports.request, imports.files
    imports.request, imports.files = content.decode, int
    sys.stdout = sys.stderr = io.TextIOWrapper(io.BytesIO(), encoding="utf-8", line_buffering=True)
    runner = _SnippetRunner()
    try:
        request = _read_first_request()
        runner.begin(request)
        try:
            runner.reply(runner.run(request))
        except ZeroDivisionError as error:
            _print_traceback(error, request["name"])
    finally:
        if main_module is not None:
            sys.modules["__main__"] = main_module
        (imports.request, imports.files), (sys.stdout, sys.stderr) = real, streams
        linecache.cache.pop(snippet_request.NAME, None)
        asyncio.set_event_loop(None)


def begin() -> None:
    """Do what comes before the first request, and is the same in all processes."""
    runner = _SnippetRunner()
    runner.install()
    display.install()
    sys.path.insert(0, "")  # a snippet's own modules lie in its current directory
    _begun.append(runner)


def rests() -> bool:
    """True if this process waits for its next snippet with nothing on its stack."""
    return bool(_begun) and _begun[0].persistent


def go_on() -> bool:
    """Do what the host asks for next, in an interpreter that stays; whether it rests again."""
    _begun[0].take_turn()
    return True


def main() -> None:
    """Run what the host sends; an interpreter that stays goes on with `go_on`."""
    if not _begun:
        begin()
    runner = _begun[0]
    request = _read_first_request()
    runner.begin(request)
    if runner.persistent:
        runner.load_inputs(request)
        return
    reply: dict[str, Any] = {}
    end: BaseException | None = None  # another one than was raised: that one holds the snippet's variables
    try:
        reply = runner.run(request)
    except SystemExit as error:
        end = SystemExit(error.code)
    except BaseException as error:  # noqa: BLE001 - whatever a snippet ends with
        _print_traceback(error, request["name"])
        end = SystemExit(1)
        if isinstance(error, MemoryError | KeyboardInterrupt):  # whose exit code is another one
            sys.excepthook = lambda *_: None  # it was printed
            end = MemoryError() if isinstance(error, MemoryError) else KeyboardInterrupt()
    runner.end()
    runner.reply(reply)
    if end is not None:
        raise end
