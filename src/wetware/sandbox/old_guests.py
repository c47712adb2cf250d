"""Translates requests for the interpreters of formats up to 12, and their printed reports into replies.

A saved session keeps its interpreter for ever. Those up to format 11 know only `source` and `values`.
The source in this module uses the names of the versions that it is for.

Invariants:

1. A translation keeps the request's own fields, and a guest with a version ignores what was added. So a
   request can be sent before the guest has stated its version, unless it has a `step_environment`.
2. A snippet never runs without its `step_environment`: it fails instead.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.snippet_request import (
    CALL_SOURCE,
    CALL_VARIABLE,
    OLD_SWITCHES,
    TYPED_SOURCE,
    TYPED_VARIABLE,
)
from wetware.base.typed_values.envelope import opened
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import has_buffers
from wetware.sandbox.typed_runs import BY_DEFAULT

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from wetware.base.guest_protocol.snippet_request import Request
    from wetware.sandbox.result import Result
    from wetware.sandbox.snapshots.saved import SavedSession

__all__ = ["STEP_ENVIRONMENT_SOURCE", "background_work_source", "install_ahead_source", "resume_source"]
__all__ += [
    "EXIT_CODE_SOURCE",
    "INPUTS_SOURCE",
    "PACKAGES_SOURCE",
    "split_reply",
    "translate",
    "without_types",
]

_MODULES: Final = "__import__('sys').modules"
_BACKGROUND_WORK: Final = "wetware.guest.background_work"
_MARKS: Final = {"ended": b"\0ended:", "kept_variables": b"\0variables:"}
_STEP_KEY: Final = "__call_with_variables__"
_REFUSAL: Final = f"""del {_STEP_KEY}
raise RuntimeError("the sandbox was restarted before this code ran: send it again")"""

# `_run_and_report`, unlike `run`, returns with interrupts and timers off, which could skip `finally`.
_PATCH_RUNNER: Final = """
import os, sys
runner = sys.modules["wetware.guest.snippets"]._runners[0]
def run_with_variables(request, run=runner._run_and_report):
    if key not in request["values"]:
        return run(request)
    (request["source"], variables), environment = request["values"].pop(key), os.environ
    before = {name: environment[name] for name in variables if name in environment}
    try:
        environment.update(variables)
        return run(request)
    finally:
        for name in variables.keys() - before.keys():
            environment.pop(name, None)
        environment.update(before)
vars(runner).setdefault("_run_and_report", run_with_variables)
"""
STEP_ENVIRONMENT_SOURCE: Final = f"__import__('builtins').exec({_PATCH_RUNNER!r}, {{'key': {_STEP_KEY!r}}})\n"
"""Prepares an interpreter of format 6 or later for the translation of `step_environment`."""

_PATCH_EXIT: Final = """
import sys
runner = sys.modules["wetware.guest.snippets"]._runners[0]
def run_to_exit(request, run=runner.run):
    try:
        return run(request)
    except SystemExit as end:
        if "exit_code" not in request:
            raise
        code, error = 0 if end.code is None else end.code, {"name": "SystemExit", "message": str(end)}
    if not isinstance(code, int):
        print(code, file=sys.stderr)
        code = 1
    return {"failed": True, "exit_code": code % (1 << 32), "error": error} if code else {}
vars(runner).setdefault("run", run_to_exit)
"""
EXIT_CODE_SOURCE: Final = f"__import__('builtins').exec({_PATCH_EXIT!r}, {{}})"
"""Teaches the field `exit_code` to an interpreter of a release up to 0.3.0."""

_PATCH_INPUTS: Final = """
import contextlib, os
from wetware.guest import uploads
def announce():
    from wetware.guest.runner.file_control import run_command
    with contextlib.suppress(OSError):  # a host of 0.5.0
        return run_command("/", "input-directory " + os.path.realpath(os.getcwd()))
if hasattr(uploads, "copy_to_directory") and not hasattr(uploads, "announce"):
    receive, copy, uploads.announce = uploads.receive, uploads.copy_to_directory, announce
    uploads.receive = lambda sizes, **options: (sizes["files"] and announce(), receive(sizes, **options))[1]
    uploads.copy_to_directory = lambda new, to: "" if type(new) is list and announce() else copy(new, to)
"""
INPUTS_SOURCE: Final = f"__import__('builtins').exec({_PATCH_INPUTS!r}, {{}})"
"""Makes an interpreter of 0.5.0 name its directory before an upload, instead of copying the files there."""

PACKAGES_SOURCE: Final = (
    f"[*({_MODULES}['wetware.guest.snippets']._runners[0].__dict__.get('_packages') or ())]"
)
"""Gives the requirements with which an interpreter was created, if it has recorded them."""

# Formats 4 to 7 reopen their files at the old offsets, and cannot tell which have changed. So they lose all
# to which invariant 5 of `guest/snapshot_resources.py` could apply.
_CLOSE_STALE_FILES: Final = """
import gc, os, sys
format_4 = sys.modules.get("wetware.guest.moving")
old = format_4 or sys.modules["wetware.guest.snapshot_resources"]
stale = {
    file.descriptor: file.path for file in old._files
    if not (hasattr(file, "version") or file.flags & os.O_APPEND) and os.path.isfile(file.path)
    and os.path.isfile(file.descriptor)
}
old._files[:] = [file for file in old._files if file.descriptor not in stale]
for descriptor in stale:
    os.close(descriptor)
if stale:
    reserved = [0]  # or native code would write to the next file that gets such a number
    while reserved[-1] < max(stale):
        reserved.append(
            os.open("/", os.O_RDONLY) if format_4 else old.file_control.open_descriptor_by_command("lost")
        )
    for descriptor in reserved[1:] - stale.keys():
        os.close(descriptor)
    if not format_4:
        old._close_lost_databases(gc.get_objects(), set())
    (old._lose if format_4 else old._invalidate_lost_descriptors)(stale, gc.get_objects(), None)
"""

# Formats up to 9 lack `SnippetRunner._set_variables`, and a record of their first variables. So the first
# time, a value that a snippet has set cannot be told from an outdated one. It stays, and is reported, unless
# it is a secret. Saved interpreters have `sys._given_secrets`, although it now holds all variables.
_SET_VARIABLES: Final = """
import contextlib, os, time
before = vars(sys).setdefault("_given_secrets", {})
changed = dict(given.items() - before.items())
unknown = changed.keys() - before - set(secrets)
kept = {name for name in unknown if os.environ.get(name, given[name]) != given[name]}
os.environ.update({name: changed[name] for name in changed.keys() - kept})
before.update(changed)
if "TZ" in changed.keys() - kept and hasattr(time, "tzset"):
    time.tzset()
if kept:
    with contextlib.suppress(Exception):  # a snippet may have closed the stream
        print(mark + ", ".join(sorted(kept)), end=chr(0), file=sys.__stdout__, flush=True)
"""
_IF_NO_SET_VARIABLES: Final = """
import sys
if not hasattr(getattr(sys.modules.get("wetware.guest.snippets"), "SnippetRunner", None), "_set_variables"):
    exec(source)
"""


def without_types(request: Request, *, knows_types: bool) -> Request:
    """Return a typed request (`typed_runs.py`) as the host of an interpreter before 0.6 has sent it.

    One that `knows_types`, as since 0.4, got them with the option `typed`, and in a `call`.
    """
    match request["source"] == TYPED_SOURCE and request.get("values", {}).get(TYPED_VARIABLE):
        case [_, dict(sent)] if (knows_types and BY_DEFAULT not in sent) or has_buffers(opened(sent)):
            pass
        case [source, dict(envelope)] if knows_types and source == CALL_SOURCE:
            held = opened(envelope).plain
            if isinstance(held, dict) and isinstance(call := held.get(CALL_VARIABLE), list):
                with_plain_calls = {**envelope, "value": {CALL_VARIABLE: [*call[:-1], False]}}
                return {**request, "values": {TYPED_VARIABLE: [source, with_plain_calls]}}
        case [str(source), sent] if isinstance(values := opened(sent).plain, dict):
            return {**request, "source": source, "values": values}
    return request


def translate(request: Request, extra: str = "") -> Request:
    """Add the source and the values that do the work of a request's fields. An action also runs `extra`."""
    values = request.get("values", {})
    if "action" in request:
        return {**request, "source": _action_source(request, extra)}
    if switches := [name for field, name in OLD_SWITCHES.items() if field in request and name not in values]:
        values = {**values, **dict.fromkeys(switches, True)}
        request = {**request, "values": values, "old_switches": switches}
    if "step_environment" in request:
        values = {**values, _STEP_KEY: [request["source"], request["step_environment"]]}
        request = {**request, "source": _REFUSAL, "values": values}
    return request


def _action_source(request: Request, extra: str) -> str:
    source, action = "", request["action"]
    if action in ("after_resume", "end_all"):  # as the snippet's value, the report would replace `_`
        text = f"{_MODULES}[{_BACKGROUND_WORK!r}].{action}().encode(errors='replace')"
        report = f"{_MODULES}['wetware.guest.host'].print_bytes(1, {_MARKS['ended']!r} + {text} + b'\\0')"
        source = f"if {_BACKGROUND_WORK!r} in {_MODULES}: {report}\n"
    elif action == "wait_for_files":
        source = "__import__('os').stat('/')\n"
    if "program" in request:
        source += f"__import__('sys').argv[:1] = [{request['program']!a}]\n"
    if "arguments" in request:
        source += f"__import__('sys').argv[1:] = {request['arguments']!a}\n"
    if path := request.get("directory"):
        source += f"__import__('os').makedirs({path!a}, exist_ok=True); __import__('os').chdir({path!a})\n"
    return f"{extra}{source}None" if action == "end_all" else f"{source}{extra}None"


def resume_source(
    start: SavedSession | None, given: Mapping[str, str] | None, secrets: Collection[str]
) -> str:
    """Return source that does what later interpreters do on their first request."""
    is_stale = start is not None and start.files_are_newer
    source = f"__import__('builtins').exec({_CLOSE_STALE_FILES!r}, {{}})\n" if is_stale else ""
    if variables := {str(name): str(value) for name, value in (given or {}).items()}:
        mark = _MARKS["kept_variables"].decode()
        names = {"source": _SET_VARIABLES, "given": variables, "secrets": [*secrets], "mark": mark}
        source += f"__import__('builtins').exec({_IF_NO_SET_VARIABLES!r}, {names!a})\n"
    return source


@cache
def background_work_source() -> str:
    """Return source that adds `guest/background_work.py` to an interpreter of formats 5 to 7."""
    from importlib.resources import files  # slow to import

    source = files("wetware").joinpath("guest/background_work.py").read_text(encoding="utf-8")
    source, name = f"{source}threads.prepare_snapshot = prepare_snapshot\n", _BACKGROUND_WORK
    module = f"{_MODULES}.setdefault({name!r}, {_MODULES}['types'].ModuleType({name!r}))"
    return f"if {name!r} not in {_MODULES}: {_MODULES}['builtins'].exec({source!r}, {module}.__dict__)\n"


def install_ahead_source(command: str, cwd: str) -> str:
    """Return the snippet that installs a command's packages, if the interpreter's commands cannot."""
    module = "__import__('wetware.guest.notebook.commands', fromlist=['_'])"
    return f"{module}.install_ahead({command!r}, {cwd!r})"


def split_reply(result: Result) -> tuple[Result, dict[str, object]]:
    """Take the printed reports from the result of an action, and return them as the fields of a reply."""
    output, reply = result.stdout_bytes, dict[str, object]()
    for field, mark in _MARKS.items():
        output, found, rest = output.partition(mark)
        report, _, rest = rest.partition(b"\0")
        output += rest
        if found:
            reply[field] = report.decode(errors="replace")
    return replaced(result, stdout_bytes=output), reply
