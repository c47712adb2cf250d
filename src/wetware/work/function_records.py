"""Reads all records of one durable function, and retries or replaces its execution.

Each change is one transaction. `store` is always narrowed to the functions of one account.

Tests: `tests/work/test_function_deployments.py`.
"""

from __future__ import annotations

import ast
import contextlib
import logging
import time
from dataclasses import dataclass, replace
from pathlib import PurePath
from typing import TYPE_CHECKING, Final

from wetware.base.typed_values.envelope import opened
from wetware.errors import LocalError
from wetware.kv.client import item_from_message
from wetware.kv.core.transaction import MAX_TRANSACTION_BYTES, MAX_TRANSACTION_KEYS
from wetware.process.reasons import Exited, Killed
from wetware.work.core.call_journal import CompletedCall, JournalEntry, journal_prefix
from wetware.work.core.function_history import FunctionEvent, History, Origin, arguments_digest
from wetware.work.core.functions import (
    ANSWER_PREFIX,
    ATTEMPTS_PREFIX,
    CANCEL_PREFIX,
    DEFINITION_PREFIX,
    DIGEST_PREFIX,
    EARLY_ANSWER_PREFIX,
    FAILED_PREFIX,
    FUNCTION_PREFIX,
    HISTORY_PREFIX,
    ORIGIN_PREFIX,
    REGISTERED_FUNCTION_PREFIX,
    RESULT_PREFIX,
    STATE_PREFIX,
    UNDONE_KEY,
    Compensation,
    Function,
    FunctionDefinition,
    FunctionOutcome,
    is_execution_timeout,
)
from wetware.work.core.records import AttemptHistory
from wetware.work.function_definitions import encode_definition, new_execution, read_registered
from wetware.work.job_records import read_result
from wetware.work.stored_spec import referenced_blobs

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.kv.client import Store
    from wetware.kv.core.transaction import Item

__all__ = ["FunctionDetails", "StoredFunction", "names_with_old_code", "restart_function", "retry_function"]

_KINDS: Final = (
    FUNCTION_PREFIX,
    RESULT_PREFIX,
    DEFINITION_PREFIX,
    DIGEST_PREFIX,
    ORIGIN_PREFIX,
    HISTORY_PREFIX,
    FAILED_PREFIX,
)
_NOT_KEPT: Final = (
    "its arguments, code and state were not kept, because it ended under an older release or in a full store"
)
_MAX_PARSED_LENGTH: Final = 100_000
"""The dashboard parses the source of any account, and a syntax tree is up to 1,000 times as large."""

_log: Final = logging.getLogger("wetware.jobs")


@dataclass(frozen=True, slots=True)
class FunctionDetails:
    """The arguments, code and history of a durable function.

    Attributes:
        function: the name under which its code is registered, or else its name in the source.
        arguments: the arguments of its current execution; None if they were not kept.
        source: its source code.
        file: the name of its source file, if that is known.
        first_line: the number that the first line of `source` has in that file.
        code: the version of its code: a hash of the source and the settings.
        registered_code: the version that is now registered as `function`; empty if there is none.
        expires: when its `execution_timeout` ends, in seconds since the epoch; None if it has none or ended.
        history: its latest events, oldest first.
        omitted: the number of earlier events.
        can_retry: whether it has failed, and `retry` can continue it.
        missing: what is not known about it, and why.
        calls: the completed calls of its current turn, oldest first.
    """

    function: str
    arguments: Sequence[object] | None
    source: str
    file: str
    first_line: int
    code: str
    registered_code: str
    expires: float | None
    history: Sequence[FunctionEvent]
    omitted: int
    can_retry: bool
    missing: str
    calls: Sequence[CompletedCall] = ()

    @property
    def old_code(self) -> bool:
        """Whether other code is registered than the code that it runs."""
        return self.registered_code not in ("", self.code)

    def describe_code(self) -> str:
        """Return the version of its code, and how that compares with the registered one."""
        if self.old_code:
            return f"{self.code} (old, replaced by {self.registered_code})"
        return self.code and f"{self.code} ({'current' if self.registered_code else 'not registered'})"


@dataclass(frozen=True, slots=True)
class StoredFunction:
    """The records of a function at one revision, by kind. Unreadable ones raise `LocalError` when used."""

    name: str
    items: Mapping[str, Item]

    @classmethod
    async def read(cls, store: Store, name: str) -> StoredFunction | None:
        """Read the records. Return None if there is no such function."""
        found = (await store.capability.get(keys=[f"{kind}{name}" for kind in _KINDS])).items
        items = {each.key.removesuffix(name): item_from_message(each) for each in found}
        return cls(name, items) if FUNCTION_PREFIX in items or RESULT_PREFIX in items else None

    def _value(self, kind: str) -> bytes | None:
        return self.items[kind].value if kind in self.items else None

    @property
    def versions(self) -> dict[str, int]:
        """The versions that a transaction expects if the function must not have changed."""
        return {
            f"{kind}{self.name}": self.items[kind].version if kind in self.items else 0
            for kind in (FUNCTION_PREFIX, RESULT_PREFIX)
        }

    @property
    def task(self) -> Function | None:
        """Its record, unless it has ended."""
        return None if (content := self._value(FUNCTION_PREFIX)) is None else Function.read(content)

    @property
    def definition(self) -> FunctionDefinition | None:
        """Its code and arguments, if they were kept."""
        content = self._value(DEFINITION_PREFIX)
        return None if content is None else FunctionDefinition.read(content)

    @property
    def origin(self) -> Origin:
        """What is known about the origin of its code."""
        digest = self._value(DIGEST_PREFIX)
        if (found := Origin.of(self._value(ORIGIN_PREFIX), digest)) is not None:
            return found
        return Origin() if (given := self.definition) is None else Origin.inferred(given, digest)

    @property
    def history(self) -> History:
        """Its history; empty if it ended under an older version."""
        if (task := self.task) is not None:
            return History.of(self._value(HISTORY_PREFIX), started=task.started)
        ended = FunctionOutcome.read(self.items[RESULT_PREFIX].value).at
        return History.of(self._value(HISTORY_PREFIX), ended=ended)

    def is_repeated_by(self, given: FunctionDefinition, start: Origin) -> bool:
        """Return whether a start repeats the first one, as far as the records allow a comparison."""
        digest = self._value(DIGEST_PREFIX)
        if digest == start.digest:
            return True
        if not start.registered:
            return digest is None and self._value(DEFINITION_PREFIX) in (None, given.content())
        if (first := Origin.of(self._value(ORIGIN_PREFIX), digest)) is not None:
            function = start.function if first.registered else given.name
            return (first.function, first.arguments) == (function, start.arguments)
        stored = self.definition
        return stored is None or arguments_digest(stored.arguments) == start.arguments

    async def why_not_retriable(self, store: Store, *, force: bool = False) -> str:
        """Return why `retry` cannot continue the function, and the remedy; or "" if it can."""
        if (task := self.task) is not None:
            state = f"it is {'running' if task.holder else 'waiting'}, and has not failed"
        else:
            result = read_result("", 0, FunctionOutcome.read(self.items[RESULT_PREFIX].value).result)
            if DEFINITION_PREFIX not in self.items:
                return f"{'it is done' if result.ok else _NOT_KEPT}: remove it, and start it again"
            if result.ok:
                state = "it is done"
            elif isinstance(result.reason, Killed) and FAILED_PREFIX not in self.items:
                state = "it was cancelled"
            elif is_execution_timeout(result.reason):
                state = f"it {result.reason}"
            elif FAILED_PREFIX not in self.items:
                state = "its state was not kept"
            elif force or not isinstance(result.reason, Exited):
                return ""
            else:
                return await self._what_it_may_have_undone(store)
        return f"{state}: use `restart` to run it from the beginning"

    async def _what_it_may_have_undone(self, store: Store) -> str:
        """Return why the repeated calls of a function that has raised could be dropped as duplicates."""
        instance = Function.read(self.items[FAILED_PREFIX].value).instance_id
        item = await store.get(f"{EARLY_ANSWER_PREFIX}{self.name}/{instance}/{UNDONE_KEY}")
        found = Compensation.read(item.value) if item else None
        if found is None or found.ended != self.history.ended:
            problem = "nothing says whether it has undone earlier calls before it failed"
        elif found.call:
            problem = (
                f"it called {found.call:.100} while it handled its error, which may have undone earlier calls"
            )
        else:
            return ""
        return f"{problem}: use `restart` to run it from the beginning, or `force` if nothing was undone"

    async def registered_code(self, store: Store) -> tuple[FunctionDefinition, Origin] | None:
        """Return the registered version of its code, if any.

        If it was started from source, an unrelated function may be registered under its name, such as `main`.
        That is assumed if both the file's name and the parameters differ.
        """
        origin, given = self.origin, self.definition
        latest = await read_registered(store, origin.function)
        if latest is None or given is None or origin.registered:
            return latest
        if not (origin.file and latest[1].file) or _have_same_file(origin, latest[1]):
            return latest
        own, other = _parameters(given), _parameters(latest[0])
        if own is None or other is None:
            return latest
        return latest if own == (other[: len(own)] if own else other) else None  # a version may add some

    async def details(self, store: Store) -> FunctionDetails:
        """Describe the function."""
        try:
            given, origin, history, task = self.definition, self.origin, self.history, self.task
            latest = await self.registered_code(store)
            can_retry, missing = not await self.why_not_retriable(store), "" if given else _NOT_KEPT
        except LocalError as error:  # its state and its result may still be readable
            given, origin, history, task, latest = None, Origin(), History(), None, None
            can_retry, missing = False, str(error)
        return FunctionDetails(
            function=origin.function,
            arguments=[opened(each).plain for each in given.arguments] if given else None,
            source=given.source if given else "",
            file=origin.file,
            first_line=origin.offset + 1,
            code=origin.code,
            registered_code=latest[1].code if latest else "",
            expires=task.expires if task and task.expires else None,
            history=history.events,
            omitted=history.omitted,
            can_retry=can_retry,
            missing=missing,
            calls=await self._completed_calls(store, task) if task else (),
        )

    async def _completed_calls(self, store: Store, task: Function) -> list[CompletedCall]:
        created = self.items[FUNCTION_PREFIX].created
        found = []
        async for item in store.items(journal_prefix(self.name, task)):
            entry = JournalEntry.of(item, created=created, turns=range(task.turn, task.turn + 1))
            if entry is not None and entry.is_completed_call:
                found.append((item.version, CompletedCall(entry.at, entry.label, entry.raised)))
        return [call for _, call in sorted(found)]

    async def start_successor(
        self,
        store: Store,
        now: float,
        history: History,
        runs: AttemptHistory,
        arguments: Sequence[object] | None = None,
        more: Mapping[str, bytes] | None = None,
    ) -> bool:
        """Replace the execution with a new one. Return False if the function has changed meanwhile.

        With `arguments`, the function continues as new, unless it was cancelled. Otherwise it is restarted.
        `more` has further records for the same transaction.
        """
        name, given, origin, expect = self.name, self.definition, self.origin, self.versions
        if given is None:
            raise LocalError(
                f"cannot restart the function {name!r}: {_NOT_KEPT}: remove it, and start it again"
            )
        kind, passed = ("restarted", given.arguments) if arguments is None else ("continued", arguments)
        # Only its owner may move a function that was started from source to registered code and rights.
        if (origin.registered or arguments is None) and (latest := await self.registered_code(store)):
            given, origin = latest[0], replace(latest[1], arguments=origin.arguments, digest=origin.digest)
        content = encode_definition(replace(given, arguments=list(passed)))
        task = new_execution(given, now)
        if arguments is not None and (previous := self.task) is not None:
            task = replace(task, expires=previous.expires or task.expires)
            expect[f"{CANCEL_PREFIX}{name}/{previous.instance_id}"] = 0
        delete = [f"{each}{name}" for each in (RESULT_PREFIX, STATE_PREFIX, FAILED_PREFIX)]
        if len(content) + len(history.content()) > MAX_TRANSACTION_BYTES * 0.9:
            history, runs = History(omitted=history.omitted + len(history.entries)), AttemptHistory()
        else:  # these would block early answers until the first turn, which deletes all others
            answers = [item.key async for item in store.items(f"{ANSWER_PREFIX}{name}/")]
            delete += answers[: MAX_TRANSACTION_KEYS // 2]
        history = history.with_events(FunctionEvent(now, kind, f"with code {origin.code}"))
        put = {
            f"{FUNCTION_PREFIX}{name}": task.content(),
            f"{DEFINITION_PREFIX}{name}": content,
            f"{ORIGIN_PREFIX}{name}": origin.content(),
            f"{ATTEMPTS_PREFIX}{name}": runs.content(),
            f"{HISTORY_PREFIX}{name}": replace(history, started=now, ended=0.0).content(),
            **(more or {}),
        }
        return bool(
            await store.commit(expect=expect, put=put, delete=delete, blobs=referenced_blobs(given.spec))
        )


def _have_same_file(first: Origin, second: Origin) -> bool:
    return bool(first.file) and PurePath(first.file).name == PurePath(second.file).name


def _parameters(given: FunctionDefinition) -> list[str] | None:
    """Return the names of a function's positional parameters, or None if this Python cannot find them."""
    if len(given.source) > _MAX_PARSED_LENGTH:
        return None
    with contextlib.suppress(SyntaxError, ValueError, RecursionError, MemoryError):
        for node in ast.walk(ast.parse(given.source)):
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name == given.name:
                return [each.arg for each in (*node.args.posonlyargs, *node.args.args)]
    return None


async def _warn_about_other_file(store: Store, stored: StoredFunction) -> None:
    """Say which code a restart has chosen if only the name in its `def` links it to registered code."""
    origin = stored.origin
    if origin.registered or (latest := await read_registered(store, origin.function)) is None:
        return
    if latest[1].code != origin.code and not _have_same_file(origin, latest[1]):
        is_replaced = await stored.registered_code(store) is not None
        _log.warning(
            "the function %r was started from %s, and %s the code that is registered as %r from %s%s",
            stored.name,
            origin.file or "source",
            "now runs" if is_replaced else "keeps its own code instead of",
            origin.function,
            latest[1].file or "source",
            "" if is_replaced else ", which has other parameters",
        )


async def _read_existing(store: Store, name: str) -> StoredFunction:
    if (stored := await StoredFunction.read(store, name)) is None:
        raise LocalError(f"there is no function {name!r}")
    return stored


async def retry_function(store: Store, name: str, now: float, *, force: bool = False) -> None:
    """Put a failed function back as if its last turn had been interrupted. `now` identifies the request."""
    event = FunctionEvent(now, "retried")
    while event not in (history := (stored := await _read_existing(store, name)).history).events:
        if problem := await stored.why_not_retriable(store, force=force):
            raise LocalError(f"cannot retry the function {name!r}: {problem}")
        task = Function.read(stored.items[FAILED_PREFIX].value).as_retried(time.time() - history.ended)
        put = {
            f"{FUNCTION_PREFIX}{name}": task.content(),
            f"{HISTORY_PREFIX}{name}": replace(history, ended=0.0).with_events(event).content(),
        }
        delete = [f"{RESULT_PREFIX}{name}", f"{FAILED_PREFIX}{name}"]
        if await store.commit(expect=stored.versions, put=put, delete=delete):
            return


async def restart_function(store: Store, name: str, now: float) -> None:
    """Run a function from the beginning. `now` identifies the request, which may be sent twice."""
    while True:
        stored = await _read_existing(store, name)
        history = replace(stored.history, stdout=b"", stderr=b"")
        if any(event[:2] == (now, "restarted") for event in history.events):
            return
        if await stored.start_successor(store, now, history, AttemptHistory()):
            await _warn_about_other_file(store, stored)
            return


async def names_with_old_code(store: Store) -> list[str]:
    """Return the unfinished and the retriable functions whose code is not the one that is registered."""

    async def values(kind: str) -> dict[str, bytes]:
        return {item.key.removeprefix(kind): item.value async for item in store.items(kind)}

    latest = {}
    for function, content in (await values(REGISTERED_FUNCTION_PREFIX)).items():
        with contextlib.suppress(LocalError):  # one record must not fail the listing
            latest[function] = FunctionDefinition.read(content).code_version
    names = sorted({*await values(FUNCTION_PREFIX), *await values(FAILED_PREFIX)})
    origins, digests, found = await values(ORIGIN_PREFIX), await values(DIGEST_PREFIX), []
    for name in names:
        with contextlib.suppress(LocalError):
            origin = (
                Origin.of(origins.get(name), digests.get(name)) or (await _read_existing(store, name)).origin
            )
            if latest.get(origin.function, origin.code) != origin.code and (
                origin.registered or await (await _read_existing(store, name)).registered_code(store)
            ):
                found.append(name)
    return found
