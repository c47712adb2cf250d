"""The snippets with which a host drives `guest/background_work.py`, in interpreters of any format."""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from importlib.resources import files
from typing import TYPE_CHECKING, Final, Literal

if TYPE_CHECKING:
    from wetware.sandbox.result import Result

__all__ = ["END_SECONDS", "install_source", "notice_of", "report_source", "split_report"]

_NAME: Final = "wetware.guest.background_work"
_MODULES: Final = "__import__('sys').modules"
_MARK: Final = b"\0ended:"
_MAX_REPORT_BYTES: Final = 300

END_SECONDS: Final = 5.0


def report_source(function: Literal["after_resume", "end_all"]) -> str:
    """Return code that prints what a function returns. As the snippet's value, that would replace `_`."""
    report = f"{_MARK!r} + {_MODULES}[{_NAME!r}].{function}().encode(errors='replace')"
    return f"if {_NAME!r} in {_MODULES}: {_MODULES}['wetware.guest.host'].print_bytes(1, {report} + b'\\0')\n"


@cache
def install_source() -> str:
    """Return code that adds the module to an interpreter of formats 5 to 7."""
    source = files("wetware").joinpath("guest/background_work.py").read_text(encoding="utf-8")
    source += "threads.prepare_snapshot = prepare_snapshot\n"
    module = f"{_MODULES}.setdefault({_NAME!r}, {_MODULES}['types'].ModuleType({_NAME!r}))"
    return f"if {_NAME!r} not in {_MODULES}: {_MODULES}['builtins'].exec({source!r}, {module}.__dict__)\n"


def split_report(result: Result, mark: bytes = _MARK) -> tuple[Result, str | None]:
    """Take the output of `report_source` from a result. It is None if the interpreter lacks the module."""
    output, found, rest = result.stdout_bytes.partition(mark)
    report, _, rest = rest.partition(b"\0")
    text = "".join(filter(str.isprintable, report[:_MAX_REPORT_BYTES].decode(errors="replace")))
    return replace(result, stdout_bytes=output + rest), text if found else None


def notice_of(ended: str) -> str:
    """Return the sentence that tells a client which work a save has ended."""
    return ended and f"Saving the session ended {ended}."
