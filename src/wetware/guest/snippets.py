"""Runs the Python source that a host sends: the guest side of `Node.run` and `Node.interpreter`.

A request arrives on standard input: a four-byte length, then plain data, and any upload (`uploads.py`). The
reply is embedded in standard output: the token from the request, a length in eight hexadecimal digits, the
plain data, and the content of the files that it lists. So a snippet that only prints needs no RPC connection.

Invariants:

1. Standard input after the first request belongs to the snippet. In a persistent interpreter, descriptor 0
   reads the snippet's own input instead of the requests (`wasm/wasi2/snippet_input.py`).
2. A persistent interpreter is called once per request, and its stack is empty in between. A request that
   arrives while a snippet runs can only be an interrupt (`interruption.py`), and stays unread until the
   snippet ends.
3. Granted host objects are called through `session.granted`.
4. A snippet can tamper with everything in this module, but gains nothing: the host trusts no reply.
5. Hosts without a version send source that uses `_runners`, `_run_and_report` and `_set_variables`.
"""

from __future__ import annotations

import asyncio
import builtins
import contextlib
import contextvars
import inspect
import io
import linecache
import os
import sys
import traceback
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.base.guest_protocol import snippet_request
from wetware.base.guest_protocol.call_log import CallLog
from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.base.guest_protocol.process_calls import Operation
from wetware.base.typed_values.calls import RUNS_PLAIN
from wetware.base.typed_values.envelope import is_envelope, opened
from wetware.base.values import plain_data
from wetware.base.values.plain_values import is_image
from wetware.errors import LocalError, TypedValueError
from wetware.guest import (
    attempt,
    background_work,
    display,
    host,
    job,
    outcome,
    snapshot_resources,
    step_parts,
    threads,
    unstarted,
    uploads,
)
from wetware.guest.host_objects import CALL_LOGS, report_idleness
from wetware.guest.interruption import Interruption
from wetware.guest.loop import GuestLoop, new_event_loop
from wetware.guest.notebook import changed_modules, hooks
from wetware.guest.processes import listeners, signals, spawning
from wetware.guest.relay import ACTIVE_RELAYS, Relay
from wetware.guest.runner import (
    command_view,
    figures,
    hints,
    new_modules,
    preload,
    site_packages,
    time_zone,
)
from wetware.guest.runner.ending import end_program, exit_code, flush_files
from wetware.guest.runner.output import flush_output, is_closed, open_output
from wetware.guest.runner.report import is_out_of_memory, report, restore_emergency_memory_reserve
from wetware.guest.runner.seeding import seed_generators
from wetware.guest.script import Script
from wetware.guest.script import input as fast_input
from wetware.guest.session import granted
from wetware.guest.snippet_code import VALUE_VARIABLE, compile_snippet
from wetware.guest.snippet_values import plain_fields, refusal_fields, typed_fields
from wetware.guest.typed_snippets import PENDING_VALUES, open_request
from wetware.spawn.calls.handles import HAS_SENT_HANDLES
from wetware.spawn.output_copy import copying_tasks

if TYPE_CHECKING:
    from collections.abc import Coroutine, Iterable
    from types import CodeType

__all__ = ["SnippetRunner", "main", "print_traceback", "read_request"]

_COROUTINE_FLAG: Final = inspect.CO_COROUTINE
_asyncio_run: Final = asyncio.run
_create_task: Final = asyncio.create_task
_built_in_input: Final = input
_MAX_SHORT_VALUE_BYTES: Final = 16 << 10

_OWN_FILE_NAME: Final = sys._getframe().f_code.co_filename  # noqa: SLF001 - tracebacks hide this name
(_CALL_CODE,) = compile_snippet("function(*args, **named)", _OWN_FILE_NAME)
(_AWAIT_CODE,) = compile_snippet("await value", _OWN_FILE_NAME)

_runners: Final[list[SnippetRunner]] = []


class _Input(io.BytesIO):
    """The buffer of a session's `sys.stdin`. Descriptor 0 has the same content."""

    def fileno(self) -> int:
        return host.STDIN


class SnippetRunner:
    """Runs snippets, and holds the interpreter's state between them."""

    def __init__(self) -> None:
        self._token = ""
        self._max_value = 0
        self._large_numbers = False
        self._short_value = ""  # the encoded value, if the snippet has succeeded with a short, plain one
        self.persistent = False
        self._inline_figures = self._survives_exit = self._keeps_modules = False
        self._gives_exit_code = False
        self._known_ports: set[int] = set()
        self._loop: GuestLoop | None = None
        self._empty_stdin: Any = None
        self._has_input = False
        self._context = contextvars.copy_context()
        self._interruption = Interruption()
        self._relay = Relay(self._get_or_create_loop)
        self._script: Script | None = None
        self._given_variables: dict[str, str] = {}  # by the host; snippets may have changed them since
        self._packages: list[str] | None = None  # the requirements that the host has named

    def install(self) -> None:
        """Patch asyncio to use one shared event loop."""
        ACTIVE_RELAYS[:] = [self._relay]
        # equivalent for snippets
        asyncio.run = asyncio.runners.run = self.run_coroutine  # type: ignore[assignment]
        # likewise
        asyncio.create_task = asyncio.tasks.create_task = self.create_task  # type: ignore[assignment]

    def apply_initial_settings(self, first: dict[str, Any]) -> None:
        """Apply the settings in the first request. They stay in effect for all later requests."""
        self._meet_host(first)
        self._max_value = first["max_value"]
        self._large_numbers = first.get("large_numbers", False)
        self.persistent = first.get("persistent", False)
        if self.persistent:
            self._given_variables, self._packages = dict(os.environ), first.get("packages")
            new_modules.note_session()
            self._interruption.install()
            self._detach_stdin()
            changed_modules.watch()
            self._get_or_create_loop()
        self.module = sys.modules["__main__"] = ModuleType("__main__")
        names = self.module.__dict__
        names["__builtins__"] = builtins
        for name in first["capabilities"]:
            names[name] = granted(name)

    def _meet_host(self, first: dict[str, Any]) -> None:
        """Apply the settings that a snapshot does not keep."""
        self._token = first["token"]
        self._survives_exit, self._keeps_modules = "survive_exit" in first, "keep_modules" in first
        self._gives_exit_code = "exit_code" in first
        changed_modules.restart_count()
        site_packages.FINDER.prefers_own = "from_template" in first
        hints.FROM_TEMPLATE[0] = "from_template" in first or "script" in first
        hints.IS_DURABLE[0] = self._keeps_modules or job.is_job()

    # --- running
    def load_inputs(self, request: dict[str, Any]) -> None:
        """Set the variables and files of a request."""
        if values := request["values"]:
            for name in request.get("old_switches", ()):  # see `sandbox/old_guests.py`
                values.pop(name, None)
            self.module.__dict__.update(values)
        if sealed := request.get("typed_values") or request.get("default_values"):
            PENDING_VALUES.append(sealed)
        if "inline_figures" in request:
            self._inline_figures = True
            command_view.enable()
        if paths := request["files"] or request.get("uploaded"):
            uploads.finish_files(cast("snippet_request.Request", request))
            preload.warn_of_missed_files(paths)

    def run(self, request: dict[str, Any]) -> dict[str, Any]:
        """Run one snippet and return the fields of its reply. The snippet's exceptions propagate."""
        open_request(cast("snippet_request.Request", request), self.module.__dict__)
        self.load_inputs(request)
        if self._inline_figures:
            CALL_LOGS[:] = [CallLog()]
        reply = None
        try:
            reply = self._run_source(request)
        except BaseException as error:
            if isinstance(error, SystemExit) and not error.code:
                unstarted.end_step(self.module.__dict__, None)
            else:
                unstarted.forget_step(self.module.__dict__, error)
            raise
        finally:
            if self._inline_figures and "matplotlib.pyplot" in sys.modules:
                figures.finish_step(succeeded=reply is not None)
        return reply

    def _run_source(self, request: dict[str, Any]) -> dict[str, Any]:
        names = self.module.__dict__
        if "may_link" in request or request.get("action") == "continue":
            return step_parts.run(request, self._run_part, self._loop)
        if "action" in request:
            return _run_action(request)
        if "script" in request:
            self._script = script = Script(cast("snippet_request.Request", request))
            request["name"] = script.path
            self._evaluate([script.prepare(names)], names)
            unstarted.end_step(names, None)
            return {}
        names.pop(VALUE_VARIABLE, None)
        if changed_modules.WATCHED and not self._keeps_modules:
            changed_modules.reload_changed()
        source, name = request["source"], request["name"]
        if source == snippet_request.CALL_SOURCE:
            value = self._call_function(*names.pop(snippet_request.CALL_VARIABLE))
            unstarted.end_step(names, value)
            return self._value_fields(value)
        cell = request.get("cell", source)  # of which the source may be a part
        linecache.cache[name] = len(cell), None, cell.splitlines(keepends=True), name
        try:
            codes = compile_snippet(source, name)
        except SyntaxError:  # valid Python never pays for the translation, and is never changed by it
            if not any(sign in source for sign in ("%", "!", "pip")):
                raise
            codes = []
        value = self._evaluate(codes, names) if codes else self._evaluate_cell(source, name, names)
        value = names.pop(VALUE_VARIABLE, value)
        if self.persistent and value is not None:
            names["_"] = value
        unstarted.end_step(names, value)
        return self._value_fields(value)

    def _run_part(self, request: dict[str, object]) -> dict[str, object]:
        self._short_value = ""  # that of the previous part
        return self._run_source(request)

    def _call_function(
        self, name: str, args: list[object], named: dict[str, object], has_typed_calls: bool
    ) -> object:
        """Call a function of the snippets, and await its result if that is awaitable."""
        variables = self.module.__dict__
        if name not in variables:
            raise NameError(f"the sandbox has no function {name!r}: first run the code that defines it")
        if not callable(function := variables[name]):
            raise TypeError(f"the sandbox's {name!r} is a {type(function).__name__}, not a function")
        was_plain = RUNS_PLAIN[0]
        RUNS_PLAIN[0] = not has_typed_calls  # as a client of 0.5.0 can ask
        try:
            value = self._evaluate([_CALL_CODE], {"function": function, "args": args, "named": named})
            return self._evaluate([_AWAIT_CODE], {"value": value}) if inspect.isawaitable(value) else value
        finally:
            RUNS_PLAIN[0] = was_plain

    def _value_fields(self, value: object) -> dict[str, Any]:
        """Return the fields of the reply for a snippet's value."""
        if value is None:
            self._short_value = "null"
            return {}
        try:
            size = len(encoded := plain_data.encode(value, large_numbers=self._large_numbers))
        except LocalError:
            return self._converted_value_fields(value)
        if size > self._max_value:
            return {"repr": outcome.safe_repr(value), "too_large": size}
        if not RUNS_PLAIN[0] and (is_envelope(value) or not outcome.is_unchanged_as_plain_data(value)):
            return self._converted_value_fields(value)
        # A program that gets a large value does not pay for its text too.
        is_shown = self._inline_figures or size <= outcome.MAX_REPR_LENGTH
        if is_shown and not outcome.is_unchanged_as_plain_data(value):
            return {"value": value, "repr": outcome.plain_repr(value)}
        if size <= _MAX_SHORT_VALUE_BYTES:
            self._short_value = encoded.decode()
        return {"value": value}

    def report_failure(self, error: BaseException, request: dict[str, object]) -> dict[str, object]:
        """Print a snippet's traceback and the calls that it has made, and return the fields of its reply."""
        text = print_traceback(error, str(request["name"]), quiet=bool(request.get("quiet")))
        _print_calls()
        return {"error": outcome.error_fields(error, text, self._max_value)}

    def _report_exit(self, end: SystemExit) -> dict[str, object]:
        """Print what Python prints for `sys.exit`, and return the fields of the reply."""
        self._short_value = ""
        code = exit_code(end)
        if not code:
            return {}
        _print_calls()
        return {"failed": True, "exit_code": code, "error": outcome.error_fields(end, "", self._max_value)}

    def _converted_value_fields(self, value: object) -> dict[str, object]:
        """Return the fields of the reply for a value that plain data cannot carry as it is."""
        unstarted.note_result(value)
        is_displayed = display.queue_display(value)
        if RUNS_PLAIN[0]:
            is_stored = hints.IS_DURABLE[0] and not is_displayed
            fields = plain_fields(
                value, self._max_value, large_numbers=self._large_numbers, is_stored=is_stored
            )
        elif is_displayed and is_image(value):  # it is not rendered twice
            fields = refusal_fields(
                f"a value of type {type(value).__name__} is only in the result's `display`"
            )
        else:
            fields = typed_fields(value, self._max_value)
        is_sent = opened(fields.get("value")).plain is not None
        describe = outcome.plain_repr if is_sent and self._inline_figures else outcome.safe_repr
        return {**fields, "repr": describe(value)}

    def _evaluate_cell(self, source: str, name: str, names: dict[str, object]) -> object:
        """Run a snippet that may have a notebook's magics and shell lines."""
        from wetware.guest.notebook import magics, translation

        with magics.CELL_WRAPPERS:
            return self._evaluate(compile_snippet(translation.translate(source), name), names)

    def _evaluate(self, codes: list[CodeType], names: dict[str, Any]) -> Any:
        """Run a snippet's one or two code objects in order, and return the value of the last one.

        Context variables, including `decimal` contexts, persist between snippets.
        """
        value = None
        # As in a notebook, if any part awaits, all parts see a running event loop.
        loop = (
            self._get_or_create_loop() if (codes[0].co_flags | codes[-1].co_flags) & _COROUTINE_FLAG else None
        )
        others = set() if loop is None else asyncio.all_tasks(loop)
        for code in codes:
            if code.co_flags & _COROUTINE_FLAG:
                work = eval(code, names)  # noqa: S307 - running snippets is the purpose
                value = self.run_coroutine(work, self._context, others, keep_tasks=self.persistent)
            else:
                asyncio._set_running_loop(loop)  # noqa: SLF001 - there is no other way
                try:
                    value = self._context.run(eval, code, names)
                finally:
                    asyncio._set_running_loop(None)  # noqa: SLF001 - as above
        return value

    def finalize_process(self) -> None:
        """Finalize the process after its last snippet, as at the end of a program."""
        del self.module
        end_program()

    def reply(self, reply: dict[str, Any], *, flush: bool = True, with_files: bool = True) -> None:
        """Send a snippet's outcome, and the files that it changed."""
        if flush:
            flush_output()
        if signals.CONNECTED:  # or a background job could write into the middle of the reply
            host.control_process(Operation.HOLD_OUTPUT, True)
        if (script := self._script) is not None:
            reply, files = {}, script.list_files()
        else:
            files = host.changed_files() if with_files and host.file_usage_flags() else []
        if files:
            reply["files"] = files
        shown, size = ((), 0) if script else display.take_queued_values(self._max_value)
        if shown:
            reply["display"] = shown
        if size > self._max_value:
            reply.setdefault("too_large", size)
        if reply:
            self._write_reply(reply)
        if script is not None:
            script.print_files()
        elif files:
            host.print_files(sum(size for _, size in files))

    def _write_reply(self, reply: dict[str, Any]) -> None:
        content = plain_data.encode(reply, large_numbers=self._large_numbers)
        _write_all(1, f"{self._token}{len(content):08x}".encode() + content)

    def _receive_upload(self, request: snippet_request.Request) -> None:
        """Reply only whether an upload is refused. Changed files are left for the snippet's reply."""
        refusal = uploads.receive(request, may_refuse=True)
        if signals.CONNECTED:
            host.control_process(Operation.HOLD_OUTPUT, True)
        self._write_reply({"done": True, "refused": refusal})
        _write_all(2, self._token.encode())
        if signals.CONNECTED:
            host.control_process(Operation.HOLD_OUTPUT, False)

    def _get_or_create_loop(self) -> GuestLoop:
        """Return the shared event loop, creating it if necessary."""
        if self._loop is None or self._loop.is_closed():
            self._loop = new_event_loop()
            if threads.is_main():
                asyncio.set_event_loop(self._loop)
        return self._loop

    def create_task(self, work: Coroutine[Any, Any, Any], **options: Any) -> asyncio.Task[Any]:
        """Create an asyncio task, even from a snippet that has no `await` and so no running event loop.

        The task makes progress whenever a later snippet awaits something.
        """
        loop = (
            self._get_or_create_loop()
            if self.persistent and threads.is_main()
            else asyncio.get_running_loop()
        )
        return loop.create_task(work, **options)

    def run_coroutine(
        self,
        work: Coroutine[Any, Any, Any],
        context: contextvars.Context | None = None,
        others: set[asyncio.Task[Any]] | None = None,
        *,
        keep_tasks: bool = False,
        **options: Any,
    ) -> Any:
        """Run a coroutine on the shared event loop. This replaces `asyncio.run`, which would close the loop.

        Afterwards, all tasks that are not in `others` are cancelled. With `keep_tasks`, they are cancelled
        only if the coroutine was interrupted. A call from another thread uses a separate event loop.
        """
        if not threads.is_main():
            return _asyncio_run(work, **options)
        with self._relay.lock:
            return self._run_on_shared_loop(work, context, others, keep_tasks=keep_tasks)

    def _run_on_shared_loop(
        self,
        work: Coroutine[Any, Any, Any],
        context: contextvars.Context | None,
        others: set[asyncio.Task[Any]] | None,
        *,
        keep_tasks: bool,
    ) -> Any:
        loop, running = self._get_or_create_loop(), asyncio._get_running_loop()  # noqa: SLF001 - as asyncio.run does
        if running is not None and (running is not loop or loop.is_running()):
            work.close()
            raise RuntimeError("asyncio.run() cannot be called from a running event loop; await instead")
        asyncio._set_running_loop(None)  # noqa: SLF001 - `_evaluate` has set it
        others = asyncio.all_tasks(loop) if others is None else others
        task = loop.create_task(work, context=context)
        self._interruption.cancel_task_on_interrupt(loop, task)
        try:
            return loop.run_task(task)
        except Exception:
            raise
        except BaseException as error:
            keep_tasks = False  # tasks awaiting it would raise into the next snippet
            if isinstance(error, asyncio.CancelledError):
                raise self._interruption.exception_for(error) from None
            if task.done():
                task.exception()  # mark it as retrieved: it is raised here
            raise
        finally:
            self._interruption.stop_watching_for_interrupts(loop)
            if not keep_tasks:
                _cancel_and_wait(loop, asyncio.all_tasks(loop) - others - self._relay.tasks - copying_tasks())
            asyncio._set_running_loop(running)  # noqa: SLF001 - as above

    def resume(self, first: dict[str, Any]) -> None:
        """Initialize a process that was resumed from a snapshot, using its first request."""
        snapshot_resources.restore_resources(self._loop)
        background_work.after_resume()
        self._interruption.install()
        self._detach_stdin()
        self._meet_host(first)
        self._set_variables(first["environment"], first.get("given_environment", {}))
        self._warn_of_new_packages(first.get("packages", ()))
        if first["renewed"]:
            seed_generators()
            preload.reseed()
        for name in first["capabilities"]:
            self.module.__dict__[name] = granted(name)
        self.load_inputs(first)

    def _set_variables(self, forced: dict[str, str], given: dict[str, str]) -> None:
        """Set the `forced` variables, and the `given` ones for which the host had another value before."""
        changed = dict(given.items() - self._given_variables.items()) | forced
        self._given_variables |= changed
        os.environ.update(changed)
        time_zone.refresh()

    def _warn_of_new_packages(self, asked: Iterable[str]) -> None:
        if self._packages is not None and (new := [each for each in asked if each not in self._packages]):
            self._packages += new  # or each wake-up would repeat the warning
            problem = f"this session was created without {', '.join(new)} in `packages`, which cannot change"
            _write_all(2, f"warning: {problem}: use a new name, or `installable`\n".encode())

    def handle_request(self) -> None:
        """Read and handle the next request."""
        restore_emergency_memory_reserve()
        request = read_request()
        if "token" in request:
            self.resume(request)
        elif "rest" in request:
            if not (request.get("checkpoint") and threads.refuse_checkpoint()):
                background_work.prepare_snapshot()
            flush_files()
            snapshot_resources.record_open_resources()
        elif "restart" in request:
            flush_files()
            os._exit(request["restart"])
        if "source" not in request:  # for example, an interrupt that arrived too late
            if "upload" in request:
                self._receive_upload(cast("snippet_request.Request", request))
            return
        open_output()
        if "action" in request and request["action"] in step_parts.ACTIONS:
            self._answer_link_action(request)
            return
        if HAS_SENT_HANDLES[0]:
            report_idleness(self._loop, is_idle=False)
        host.SNIPPET_NUMBER[0] += "action" not in request
        threads.resume_others()
        self._open_stdin(request.get("stdin", b""))
        self._short_value = ""
        left: SystemExit | None = None
        run = self._run_with_environment if "step_environment" in request else self._run_and_report
        try:
            reply = {"done": True, **run(request)}
        except SystemExit as error:
            left = SystemExit(error.code)  # a new exception, for the reason given in `main`
        if left is not None:
            self.finalize_process()
            self.reply({})
            raise left
        threads.pause_others(last_turn=True)
        if HAS_SENT_HANDLES[0] and not self._keeps_modules:  # a durable function's next turn follows at once
            report_idleness(self._loop, is_idle=True)
        if "action" in request:
            reply["version"] = snippet_request.VERSION
        elif threads.has_other_threads() and not self._keeps_modules and threads.has_busy_threads():
            self._warn_of_listeners()
            if paused_ports := self._known_ports - listeners.PASSED_PORTS:
                reply["paused_ports"] = sorted(paused_ports)
                self._short_value = ""
        if (spawning.STARTED or new_modules.UNLINKED) and not self._keeps_modules and new_modules.look():
            reply["may_link"], self._short_value = True, ""
        if hooks.RESTART_REQUESTS:  # the host first makes sure that the files outlive this process
            hooks.RESTART_REQUESTS.clear()
            reply["restart"], self._short_value = self._packages or [], ""
        if not self._reply_in_one_call():
            flush_files()
            self.reply(reply)
            _write_all(2, self._token.encode())
            if signals.CONNECTED:
                host.control_process(Operation.HOLD_OUTPUT, False)
                spawning.STARTED.clear()

    def _answer_link_action(self, request: dict[str, object]) -> None:
        """Reply without running threads. List the changed files only before a link, which forgets them."""
        reply = step_parts.run_action(request, self._loop)
        self.reply({"done": True, **reply}, with_files="paused" in reply)
        _write_all(2, self._token.encode())
        if signals.CONNECTED:
            host.control_process(Operation.HOLD_OUTPUT, False)

    def _warn_of_listeners(self) -> None:
        """Say once that a server in a thread is paused. Its port still accepts clients, which hang."""
        ports = listeners.listening_ports()
        for port in sorted(ports - self._known_ports):
            flush_output()
            problem = f"threads run only during snippets, so the server on port {port} answers only then"
            _write_all(
                2, f"note: {problem}: to serve commands too, start it as a background command\n".encode()
            )
        self._known_ports = ports

    def _detach_stdin(self) -> None:
        """Separate descriptor 0 from the requests, and keep it open for all snippets."""
        host.put_file(snippet_request.STDIN_PATH, b"")
        host.duplicate_descriptor(
            -1
        )  # or `open(0).read()` would close it (`wasm/python/patches/duplicates.py`)

    def _open_stdin(self, content: bytes) -> None:
        """Give the snippet its standard input. An empty one is reused, because creating one is slow."""
        if content or self._has_input:
            host.put_file(snippet_request.STDIN_PATH, content)
            self._has_input = bool(content)
            if vars(builtins).get("input") is _built_in_input:  # a snippet's own replacement stays
                vars(builtins)["input"] = staticmethod(fast_input)
        stream = self._empty_stdin
        # An earlier snippet's own wrapper around the buffer would close it on being garbage-collected.
        if content or stream is None or is_closed(stream) or sys.getrefcount(stream.buffer) > 2:
            stream = io.TextIOWrapper(_Input(content), encoding="utf-8")
            self._empty_stdin = None if content else stream
        sys.stdin = sys.__stdin__ = stream  # type: ignore[misc]  # or it would buffer across snippets

    def _reply_in_one_call(self) -> bool:
        """Send the snippet's reply in one host call, if the reply consists of only a short value.

        Return False if the reply was not sent.
        """
        if not self._short_value:
            return False
        flush_output()
        content = f'{{"done":true,"value":{self._short_value}}}'
        reply = f"{self._token}{len(content):08x}{content}"
        return not display.has_queued_values() and host.finish_snippet(reply, self._token)

    def _run_with_environment(self, request: dict[str, Any]) -> dict[str, Any]:
        """Set variables for one snippet. Interrupts and timers, which could skip `finally`, are off here."""
        environment, variables = os.environ, request["step_environment"]
        before = {name: environment[name] for name in variables if name in environment}
        try:
            environment.update(variables)
            return self._run_and_report(request)
        finally:
            for name in variables.keys() - before.keys():
                environment.pop(name, None)
            environment.update(before)

    def _run_and_report(self, request: dict[str, Any]) -> dict[str, Any]:
        interruption = self._interruption
        interruption.begin()
        try:
            try:
                signals.resume_timer()
                return self.run(request)
            finally:
                signals.pause_timer()
        except BaseException as error:
            interruption.active = False
            if isinstance(error, SystemExit):
                if _is_raised_by_unittest(error):
                    return {"failed": bool(error.code)}
                if not (self._survives_exit or "survive_exit" in request):
                    if error.code:
                        _print_calls()
                    raise
                if (self._gives_exit_code or "exit_code" in request) and not interruption.happened:
                    return self._report_exit(error)
            self._short_value = ""
            if interruption.happened:  # computing threads would use up the time that is left to reply
                threads.pause_others()
                if pools := threads.process_pools():
                    pools.stop_snippets_calls()
                while spawning.STARTED:
                    spawning.kill_job(spawning.STARTED.pop())
            fields = self.report_failure(error, request)
            threads.resume_others()
            return {
                **fields,
                "failed": True,
                "interrupted": interruption.happened,
                "starved": is_out_of_memory(error),
            }
        finally:
            interruption.active = False


def _is_raised_by_unittest(end: SystemExit) -> bool:
    """Return whether `unittest.main()` has exited, which ends only the snippet."""
    frames = traceback.walk_tb(end.__traceback__)
    return any(frame.f_globals.get("__name__") == "unittest.main" for frame, _ in frames)


def _run_action(request: dict[str, Any]) -> dict[str, Any]:
    """Do the host's own work between snippets, and return the fields of the reply."""
    if "program" in request:
        sys.argv[:1] = [request["program"]]
    if "arguments" in request:
        sys.argv[1:] = request["arguments"]
    if "directory" in request:
        os.makedirs(request["directory"], exist_ok=True)  # noqa: PTH103 - `Path` is slower
        os.chdir(request["directory"])
    match request["action"]:
        case "after_resume":
            return {"ended": background_work.after_resume()}
        case "end_all":
            return {"ended": background_work.end_all()}
        case "wait_for_files":
            os.stat("/")  # noqa: PTH116 - as above
    return {}


def _cancel_and_wait(loop: asyncio.AbstractEventLoop, tasks: set[asyncio.Task[Any]]) -> None:
    """Cancel tasks, and wait until they have finished."""
    for task in tasks:
        task.cancel()
    ending = asyncio.gather(*tasks, return_exceptions=True) if tasks else None
    while ending is not None and not ending.done():
        with contextlib.suppress(KeyboardInterrupt):  # a task that raises it stops the loop
            loop.run_until_complete(ending)


def _print_calls() -> None:
    if CALL_LOGS and (text := CALL_LOGS[0].report()):
        with contextlib.suppress(Exception):  # the snippet may have closed or replaced the stream
            sys.stderr.write(text)


def print_traceback(error: BaseException, name: str, *, quiet: bool = False) -> str:
    """Print and return a traceback that starts in the snippet. For `quiet`, see `report`."""
    trace = error.__traceback__
    while trace is not None and trace.tb_frame.f_code.co_filename != name:
        trace = trace.tb_next
    if trace is not None or isinstance(error, SyntaxError | TypedValueError):
        error.__traceback__ = trace
    return report(error, [], main.__code__.co_filename, quiet=quiet)


# --- requests and replies
def read_request() -> dict[str, Any]:
    """Read the next request, in a single host call if all of it is available. Exits the process at EOF."""
    if content := host.read_request():
        if not uploads.PARTS and (request := snippet_request.decode(content)):
            return request
        encoded = content.encode("latin-1")
    else:
        encoded = uploads.read_exactly(int.from_bytes(uploads.read_exactly(4), "big"))
    found: dict[str, Any] = (
        plain_data.decode_with_parts(encoded, uploads.PARTS) if uploads.PARTS else plain_data.decode(encoded)
    )
    if "interrupt" not in found:  # a late one can come between an upload and its request
        uploads.PARTS.clear()
    if "upload" in found and "action" not in found:
        uploads.receive(cast("snippet_request.Request", found), may_refuse=False)
        return read_request()
    # Uploaded files exist already, and building a typed value can import modules.
    if any(each.startswith(DATA_FILE_PREFIX) for each in found.get("files") or found.get("uploaded", ())):
        from wetware.guest.runner.data_files import hide_from_imports

        hide_from_imports()
    return found


def _write_all(descriptor: int, content: bytes) -> None:
    rest = memoryview(content)
    while rest:
        rest = rest[host.print_bytes(descriptor, rest) :]


def prepare_snippet_runner() -> None:
    """Perform the setup that is the same for all processes. It runs before the first request."""
    runner = SnippetRunner()
    runner.install()
    display.install()
    hooks.install()
    sys.path.insert(0, "")  # let snippets import modules from the current directory
    _runners.append(runner)


def remove_snippet_runner() -> None:
    """Undo `prepare_snippet_runner` in a subprocess, which behaves like standard Python."""
    if _runners:
        _runners.clear()
        asyncio.run = asyncio.runners.run = _asyncio_run
        asyncio.create_task = asyncio.tasks.create_task = _create_task
        ACTIVE_RELAYS.clear()
        del vars(builtins)["display"]
        hooks.uninstall()
        sys.path.remove("")


def reply_before_exit() -> None:
    """Send a snippet's files, because it calls `os._exit`. A patch would miss preloaded modules' calls."""
    if _runners:
        threads.pause_others()
        _runners[0].reply({}, flush=False)


def is_persistent() -> bool:
    """Return whether this is a persistent interpreter.

    Between snippets, a persistent interpreter returns to the host, so that its call stack is empty.
    """
    return bool(_runners) and _runners[0].persistent


def go_on() -> bool:
    """Handle a persistent interpreter's next request. Return True if the interpreter is idle again."""
    _runners[0].handle_request()
    return True


def main() -> None:
    """Handle the first request. In a persistent interpreter, the function `go_on()` handles later ones."""
    if not _runners:
        prepare_snippet_runner()
    runner = _runners[0]
    request = read_request()
    runner.apply_initial_settings(request)
    if runner.persistent:
        runner.load_inputs(request)
        return
    reply: dict[str, Any] = {}
    end: BaseException | None = None  # a new exception: the original keeps the snippet's variables alive
    try:
        reply = runner.run(request)
    except SystemExit as error:
        end = SystemExit(error.code)
        attempt.note_failure(error)
        if error.code:
            _print_calls()
    except BaseException as error:  # noqa: BLE001 - a snippet may raise anything
        reply = runner.report_failure(error, request)
        attempt.note_failure(error)
        end = SystemExit(1)
        if is_out_of_memory(error) or isinstance(error, KeyboardInterrupt):  # they have their own exit codes
            sys.excepthook = lambda *_: None  # the traceback is already printed
            end = MemoryError() if isinstance(error, MemoryError) else KeyboardInterrupt()
    runner.finalize_process()
    runner.reply(reply)
    if end is not None:
        raise end
