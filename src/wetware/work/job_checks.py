"""Validates the arguments of a queue's methods, so that nodes receive only work that they can run."""

from __future__ import annotations

import ast
import asyncio
import datetime as dt
import inspect
import logging
import math
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from wetware.base.guest_protocol.snippet_request import MAX_FILE_BYTES
from wetware.base.keyword_arguments import delay_seconds
from wetware.base.system.host_paths import open_host_path
from wetware.base.units import parse_duration
from wetware.errors import LimitError, LocalError
from wetware.sandbox.function_source import ITEM_VARIABLE, CheckedSource, source_with_call
from wetware.sandbox.run import converting_files, source_only_options
from wetware.sandbox.source_text import reject_file_name
from wetware.spawn.options import Options, Role, check_values
from wetware.wasm.python.bundle import MAX_FILES, BundleError, check_name, is_bundle
from wetware.wasm.python.path_conflicts import checking_paths
from wetware.work.programs import read_program

if TYPE_CHECKING:
    from wetware.base.steps import Steps

__all__ = [
    "MAX_KEY_BYTES",
    "check_group",
    "check_integer",
    "check_key",
    "check_size",
    "parse_rate",
    "validate_files",
    "validate_groups",
    "validate_job_items",
]
__all__ += ["check_types", "distinct_keys", "source_of"]

MAX_KEY_BYTES: Final = 940
"""The maximum combined size of a queue name and a job key. It leaves room for the account in store keys."""
MAX_GROUP_LENGTH: Final = 256
_MAX_INTEGER: Final = 2**53

_log: Final = logging.getLogger("wetware.jobs")


def check_key(queue: str, key: object, *, reserve: int = 0) -> None:
    """Validate the key of a job or a schedule, leaving room for a suffix of `reserve` bytes."""
    if not isinstance(key, str) or not key:
        raise LocalError(f"invalid job key {key!r}: use a non-empty string")
    try:
        size = len(key.encode())
    except UnicodeEncodeError:
        raise LocalError(f"invalid job key {key!a}: it is not valid Unicode") from None
    if "\0" in key:
        raise LocalError(f"invalid job key {key!a}: it contains a zero byte")
    if size > (maximum := MAX_KEY_BYTES - len(queue.encode()) - reserve):
        raise LocalError(
            f"the key {key[:40]!r}… is too long: {size} bytes (maximum {maximum}); put long data in the "
            "job's item instead"
        )


def check_integer(name: str, value: object, minimum: int = -_MAX_INTEGER) -> None:
    """Check that an argument is an integer of at least `minimum`."""
    if not isinstance(value, int) or not minimum <= value <= _MAX_INTEGER:
        least = "" if minimum == -_MAX_INTEGER else f" of at least {minimum}"
        raise LocalError(f"invalid {name} {value!r}: use an integer{least}")


def check_size(what: str, content: bytes, maximum: int) -> None:
    """Raise `LimitError` if content is too large."""
    if len(content) > maximum:
        raise LimitError(
            f"{what} is too large: {len(content)} bytes (maximum {maximum}); upload it as a blob, "
            "and pass its CID in `dirs`",
            limit="work-bytes",
            used=len(content),
            allowed=maximum,
        )


def validate_job_items(queue: str, jobs: object) -> Steps[dict[str, Any]]:
    """Validate the `jobs` argument, a mapping or an iterable of keys, and return the items by key."""
    if isinstance(jobs, str | bytes) or not isinstance(jobs, Iterable):
        raise LocalError(f"`add` takes a list of keys or a mapping of keys to items: use add([{jobs!r:.60}])")
    items = {}
    for key, item in jobs.items() if isinstance(jobs, Mapping) else ((key, key) for key in jobs):
        check_key(queue, key)
        items[key] = item
        yield 1
    return items


def due_time(delay: float | str | dt.timedelta | dt.datetime, now: float) -> float:
    """Return the Unix time at which a delayed job may start, or 0 if it need not wait."""
    if isinstance(delay, dt.datetime):
        if delay.utcoffset() is None:
            raise LocalError(f"invalid delay {delay}: give the time a zone, as `datetime.now(UTC)` does")
        delay = max(0.0, delay.timestamp() - now)
    return now + seconds if (seconds := delay_seconds(delay)) else 0.0


def check_group(group: object) -> None:
    """Validate the name of a group of jobs."""
    if not isinstance(group, str) or not 0 < len(group) <= MAX_GROUP_LENGTH:
        raise LocalError(f"invalid group {group!r:.60}: use a string of 1 to {MAX_GROUP_LENGTH} characters")
    try:
        group.encode()
    except UnicodeEncodeError:
        raise LocalError(f"invalid group {group!a}: it is not valid Unicode") from None


def validate_groups(
    items: Mapping[str, object], group: str | Mapping[str, str] | None
) -> Steps[Mapping[str, str]]:
    """Validate the `group` argument of `add`, and return the groups by job key."""
    if group is None:
        return {}
    groups = group if isinstance(group, Mapping) else dict.fromkeys(items, group)
    for key, name in groups.items():
        if key not in items:
            raise LocalError(
                f"`group` names {key!r:.60}, which this call does not add: use group={{KEY: GROUP}}"
            )
        check_group(name)
        yield 1
    return groups


def validate_files(files: Mapping[str, object]) -> Steps[dict[str, bytes]]:
    """Return the files of a job as bytes by relative name. A job starts in `/`."""
    check_values({"files": files})
    given = files or {}
    files = {name.removeprefix("/"): content for name, content in given.items()}
    if len(files) < len(given):
        raise LocalError("invalid files: two names differ only in a leading '/'; remove one")
    for name in files:
        try:
            check_name(name)
        except BundleError:
            raise LocalError(
                f"invalid file name {name[:80]!r}: use a short, safe relative path such as 'in/data.csv'"
            ) from None
        yield 1
    try:
        yield from checking_paths(((name, False) for name in files), MAX_FILES)
    except ValueError as error:
        raise LocalError(f"invalid files: {error}; rename or remove some") from None
    found = yield from converting_files(files)
    check_size("the content of the files", b"".join(found.values()), MAX_FILE_BYTES)
    return found


def parse_rate(given: float | str) -> float:
    """Parse a rate limit, and return it as starts per second. Raises `LocalError` if it is invalid."""
    count, slash, unit = str(given).partition("/")
    try:
        rate = float(count) / (parse_duration(unit if unit[:1].isdigit() else f"1{unit}") if slash else 1)
    except ValueError, ZeroDivisionError:
        rate = 0.0
    if not 0 < rate < math.inf:
        raise LocalError(f"invalid rate {given!r}: use a number per second, or text such as '10/m'")
    return rate


def distinct_keys(keys: tuple[str, ...]) -> list[str]:
    """Return the keys with duplicates removed, because a transaction rejects duplicate keys."""
    for key in keys:
        if not isinstance(key, str):
            raise LocalError(f"invalid job key {key!r:.60}: pass each key as a separate string argument")
    return list(dict.fromkeys(keys))


def check_types(kind: type, **arguments: object) -> None:
    """Check that all arguments are of one type."""
    for name, value in arguments.items():
        if not isinstance(value, kind):
            raise LocalError(f"invalid {name} {value!r:.60}: use a {kind.__name__}")


async def source_of(program: object, options: Options, *, fetch: bool) -> tuple[str | bytes, str]:
    """Return a queue's program as source code, or as the content and the suffix of a program file."""
    if inspect.isfunction(program):
        variables = [*(options.values or ()), *(options.capabilities or ())]
        source = source_with_call(program, ITEM_VARIABLE, variables)
        return source, ""
    if isinstance(program, str) and not _is_program_path(program):
        reject_file_name(program)
        _check_source(source := program.removeprefix("\ufeff"), compiles=isinstance(program, CheckedSource))
        return source, ""
    if not isinstance(program, str | Path | bytes):
        raise LocalError("invalid program: pass a function, Python source, or a program's path or bytes")
    if options.having(Role.FOR_SOURCE):
        raise LocalError(
            f"{source_only_options()} cannot be used with a program file or folder: pass Python source"
        )
    if not isinstance(program, bytes) and not await asyncio.to_thread((path := Path(program)).is_dir):
        content = await asyncio.to_thread(_read_file, path)
        if path.suffix != ".py" or b"///" not in content:
            return content, path.suffix
    content = await read_program(program, fetch=fetch)
    return content, ".pyz" if is_bundle(content) else ".wasm"


def _check_source(source: str, *, compiles: bool) -> None:
    """Refuse source whose jobs would do nothing. A syntax error only warns: guests may run a newer Python."""
    try:
        last = ast.parse(source).body[-1:]
    except SyntaxError as error:
        if not compiles:
            _log.warning("the program has a syntax error in line %s: %s", error.lineno, error.msg)
    except ValueError, RecursionError, MemoryError:  # the job reports it
        pass
    else:
        if last and isinstance(last[0], ast.FunctionDef | ast.AsyncFunctionDef):
            call = f"{'await ' * isinstance(last[0], ast.AsyncFunctionDef)}{last[0].name}(item)"
            raise LocalError(f"the program ends with a function that it never calls: add the line `{call}`")


def _is_program_path(program: object) -> bool:
    """Return whether `program` is the path of a program file, as opposed to source code."""
    return (
        isinstance(program, str)
        and program.endswith((".py", ".pyz", ".wasm", ".wat"))
        and "\n" not in program
        and Path(program).is_file()
    )


def _read_file(path: Path) -> bytes:
    try:
        with open(path, "rb", opener=open_host_path) as file:
            return file.read()
    except OSError as error:
        raise LocalError(f"cannot read {path}: {error.strerror or error}") from None
