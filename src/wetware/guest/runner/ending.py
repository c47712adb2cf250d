"""Finalizes a program or snippet as standard Python does: destroys its objects and flushes open files.

The interpreter itself is never finalized; the host simply discards the process.
"""

from __future__ import annotations

import _io
import atexit
import contextlib
import gc
import logging
import sys
import traceback
from collections.abc import Callable
from types import ModuleType
from typing import Any, Final

from wetware.guest import host, threads
from wetware.guest.runner.output import flush_output
from wetware.guest.runner.report import trim_tracebacks

__all__ = ["end_program", "exit_code", "flush_files"]

atexit.unregister(logging.shutdown)  # `end_program` calls it only if the program added handlers
_INITIAL_LOG_HANDLER_COUNT: Final = len(logging._handlerList)  # type: ignore[attr-defined]  # noqa: SLF001 - there is no other way


def exit_code(end: SystemExit) -> int:
    """Return the code of `sys.exit`, and print its argument if that is no number."""
    if end.code is None:
        return 0
    if isinstance(end.code, int):
        # As on 64-bit Linux, a larger number gives -1. Its low bits could report success.
        return (end.code if -(1 << 63) <= end.code < 1 << 63 else -1) & 0xFFFF_FFFF
    with contextlib.suppress(Exception):  # converting it to text may fail
        print(end.code, file=sys.stderr or sys.__stderr__)
    return 1


def end_program() -> None:
    """Wait for the program's threads, run its `atexit` functions, and destroy its modules' objects.

    The objects of `__main__` are destroyed first. The caller must hold no references to any of the objects.
    Objects in the interpreter's snapshot are not destroyed.
    """
    threads.join_all()
    atexit._run_exitfuncs()  # noqa: SLF001 - the interpreter itself does not end here
    if len(logging._handlerList) > _INITIAL_LOG_HANDLER_COUNT:  # type: ignore[attr-defined]  # noqa: SLF001 - as above
        logging.shutdown()
    threads.pause_others()  # daemon threads must not see their modules and files disappear
    if "__main__" not in sys.modules:  # already finalized
        return
    flush_output()  # before finalizers print, and while the program's own `sys.stdout` is in place
    del sys.modules["__main__"]
    objects = gc.get_objects()
    # A collection dirties much of the process's memory, so run it only if some object has a finalizer.
    if any(hasattr(kind, "__del__") for kind in set(map(type, objects))):
        for name in [vars(each).get("__name__") for each in objects if type(each) is ModuleType]:
            sys.modules.pop(str(name), None)
        files = _outermost_file_objects(objects)  # closed last, because finalizers may still write to them
        del objects
        gc.collect()
        for file in files:
            _try_flush_or_close(file, file.close)
        sys.stdout, sys.stderr = sys.__stdout__, sys.__stderr__


def flush_files() -> None:
    """Flush all open files, reporting failures on standard error."""
    if host.file_usage_flags() & host.FILES_OPEN_FLAG:
        for file in _outermost_file_objects(gc.get_objects()):
            _try_flush_or_close(file, file.flush)


def _outermost_file_objects(objects: list[Any]) -> list[Any]:
    """Return the file objects among `objects`, except those that another file object wraps."""
    base = _io._IOBase  # noqa: SLF001 - the real base class, ignoring ABC registration
    files = {id(each): each for each in objects if issubclass(type(each), base)}
    inner: set[int] = set()
    for each in files.values():
        inner.update(map(id, gc.get_referents(each, getattr(each, "__dict__", None))))
    return [file for number, file in files.items() if number not in inner]


def _is_closed(file: _io._IOBase) -> bool:
    try:
        return file.closed
    except ValueError:  # it is detached, or a paused thread is still creating it
        return True


def _try_flush_or_close(file: Any, finish: Callable[[], object]) -> None:
    try:
        if not _is_closed(file):
            finish()
    except BufferError:  # a `BytesIO` that a daemon thread still views; nothing is lost
        pass
    except Exception as error:  # noqa: BLE001 - a custom file class may raise anything
        unraisable = _UnraisableHookArgs(error, file)
        if sys.unraisablehook is not sys.__unraisablehook__:
            sys.unraisablehook(unraisable)
        elif sys.stderr is not None:  # the default hook accepts only its own argument type
            print(f"{unraisable.err_msg}: {file!r}", file=sys.stderr)  # noqa: T201 - as Python's would
            trim_tracebacks(error, _try_flush_or_close.__code__.co_filename, set())
            traceback.print_exception(error)


class _UnraisableHookArgs:
    """The argument of `sys.unraisablehook`."""

    def __init__(self, error: BaseException, file: object) -> None:
        self.exc_type = type(error)
        self.exc_value: BaseException | None = error
        self.exc_traceback = error.__traceback__
        self.err_msg: str | None = "Exception ignored while writing a file that was left open"
        self.object = file
