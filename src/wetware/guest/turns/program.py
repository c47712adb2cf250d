"""The main function of a durable actor's processes. `durable_actors/program.py` builds the program.

Invariants:

1. Each turn has a new object: the constructor runs, and the stored attributes replace its own.
2. A turn that fails returns no state and no effect.
3. No task outlives its turn, where it would act in the name of the next key. A callback or a thread that
   does cannot use `keyed`.
4. A turn fails if the application leaves work unfinished, or assigns to a class attribute (`leftovers.py`).

Tests: `tests/durable_actors/test_durable_turns.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import importlib
import reprlib
from typing import TYPE_CHECKING, Final, NamedTuple, NoReturn, cast

from wetware.base.guest_protocol.turns import MAX_STATE_BYTES, OWN_CLASS_GRANT, SHOW_METHOD, TYPED_EVERYWHERE
from wetware.base.steps import finish
from wetware.base.typed_values.calls import (
    IS_PLAIN_PROGRAM,
    RUNS_PLAIN,
    encode_typed_call,
    take_shape,
    unpacking_arguments,
)
from wetware.base.typed_values.unpacking import Unpacker
from wetware.base.values import plain_data
from wetware.guest import attempt
from wetware.guest.host_objects import TYPED_GRANTS
from wetware.guest.runner.output import flush_output
from wetware.guest.session import connect
from wetware.guest.turns.effects import TURN, Effects, RefusedEffectError
from wetware.guest.turns.leftovers import Leftovers, warn
from wetware.guest.turns.rows import Rows
from wetware.guest.turns.state import StateFormat
from wetware.guest.unstarted import refuse_discarded_calls
from wetware.schema.actors_capnp import Turns_Server
from wetware.spawn.calls.error_messages import Author
from wetware.spawn.calls.error_replies import (
    RESULT_PROBLEM,
    error_for_guest,
    error_reply,
    reply_for_creator,
    traceback_of,
)
from wetware.spawn.calls.object_server import ExportedObject
from wetware.spawn.calls.offered_methods import offered_methods
from wetware.spawn.calls.received_values import OWN_CLASSES

if TYPE_CHECKING:
    from wetware.schema.actors_capnp import Reply_Fields, Turns_RunResults_Fields
    from wetware.schema.actors_capnp import Rows as StoredRows

__all__ = ["main"]

LARGE_STATE_BYTES: Final = 256 << 10
"""The size from which a state causes a warning."""
_MAX_NAMED_LEFTOVERS: Final = 3
_MAX_SHOWN_ROWS: Final = 100
_MAX_SHOWN_ROW_LENGTH: Final = 1000
_SHOWN: Final = reprlib.Repr()
_SHOWN.maxdict = _SHOWN.maxlist = _SHOWN.maxset = _SHOWN.maxtuple = _SHOWN.maxdeque = 1000
_SHOWN.maxstring = _SHOWN.maxother = _SHOWN.maxlong = 10_000


class _Call(NamedTuple):
    """The parameters of `Turns.run` that `Effects` lacks."""

    state: bytes
    arguments: bytes
    idempotency_key: str
    has_key: bool
    is_detailed: bool


class _NeedsKey(BaseException):
    """Ends the trial of a constructor. Its `except Exception` must not turn this into a failure."""


class _Trial(Effects):
    """Stands for a turn while the constructor is tried."""

    def __init__(self, state_format: StateFormat) -> None:
        super().__init__("", "__init__", 0, state_format, is_read_only=False)
        del self.key

    def __getattr__(self, name: str) -> NoReturn:
        raise _NeedsKey if name == "key" else AttributeError(name)


class _TurnServer(Turns_Server):
    """Runs the turns of one class, one at a time."""

    def __init__(self, kind: type, errors: list[type[Exception]], modules: list[str]) -> None:
        self._kind = kind
        self._errors = tuple(errors)
        self._format = StateFormat(modules)
        self._leftovers = Leftovers(modules, self._format.classes)
        OWN_CLASSES.update(self._format.unique_classes())
        self._methods = [name for name in offered_methods(kind, None) if not name.startswith("_")]
        self._has_warned_of_size = False

    async def try_constructor(self) -> None:
        """Exit with the error of a constructor that fails before it reads its key, and so for every key."""
        trial = _Trial(self._format)
        self._leftovers.begin_turn()
        token = TURN.set(trial)
        try:
            with contextlib.suppress(_NeedsKey):
                self._kind()
        except Exception as error:  # noqa: BLE001 - the constructor may raise anything
            raise SystemExit(traceback_of(error).rstrip()) from None
        finally:
            TURN.reset(token)
            trial.has_ended = True
            await self._leftovers.end_turn(trial)
        self._leftovers.accept_process()

    async def run(
        self,
        *,
        key: str,
        state: memoryview,
        last_event: int,
        method: str,
        arguments: memoryview,
        idempotency_key: str,
        has_key: bool,
        is_read_only: bool,
        is_detailed: bool,
        is_message: bool,
        stores_names: bool,
        has_rows: bool,
        rows: StoredRows,
        context: object,  # noqa: ARG002 - the schema's
    ) -> Turns_RunResults_Fields:
        self._format.stores_names = stores_names
        turn = Effects(key, method, last_event, self._format, is_read_only=is_read_only)
        turn.stored_rows = rows if has_rows else None
        call = _Call(bytes(state), bytes(arguments), idempotency_key, has_key, is_detailed)
        reply: Reply_Fields = {}
        try:
            # Its own task has its own context variables, and can use `asyncio.timeout` from its first line.
            results = await asyncio.create_task(self._outcome(turn, call))
            reply = cast("Reply_Fields", results["reply"])
            # Only now, because saving runs the application's code too.
            if (assigned := self._leftovers.assigned_attributes()) and not reply.get("raised"):
                reply = cast("Reply_Fields", error_reply(_assignment_error(method, assigned[0])))
                results = {"reply": reply}
            if is_message and reply.get("raised"):  # no caller gets this error
                cause = reply.get("traceback") or f"{reply['raised']}: {reply['message']}"
                warn(f"the message {self._kind.__name__}[{key!r}].{method} has failed:\n{cause.rstrip()}")
            if self._leftovers.is_spent:
                results["is_spent"] = True
            return results
        finally:
            turn.has_ended = True
            turn.stored_rows = None
            attempt.finish(has_failed=bool(reply.get("raised")))
            flush_output()

    async def _outcome(self, turn: Effects, call: _Call) -> Turns_RunResults_Fields:
        TURN.set(turn)
        try:
            return await self._run_turn(turn, call)
        except RefusedEffectError as error:
            reply = error_reply(error)
        except (Exception, asyncio.CancelledError) as raised:  # noqa: BLE001 - the constructor may raise anything
            failure = raised
            if not isinstance(failure, Exception):  # the method has awaited something that was cancelled
                failure = RuntimeError(f"{turn.method} was cancelled")
                failure.__cause__ = raised
            author = Author(self._kind.__name__, self._kind.__module__)
            if call.is_detailed:
                reply = reply_for_creator(failure, author, has_started=True, has_run=False)
            else:
                reply = error_reply(error_for_guest(failure, author, None, has_started=True, has_run=False))
        return {"reply": cast("Reply_Fields", reply)}

    async def _run_turn(self, turn: Effects, call: _Call) -> Turns_RunResults_Fields:
        self._leftovers.begin_turn()
        try:
            actor = self._kind()
            is_adapted = not call.state or self._format.restore(actor, call.state)
            if turn.method == SHOW_METHOD:
                shown = {name: _SHOWN.repr(value) for name, value in vars(actor).items()}
                return {"reply": {"result": plain_data.encode(shown | await _shown_rows())}}
            # Not the stored bytes: equal values need not give them again.
            before = self._format.dump(actor)
            turn.actor = actor
            reply = await self._invoke(turn, call)
        finally:
            left = await self._leftovers.end_turn(turn)
        if reply.get("raised"):
            return {"reply": reply}
        if left:
            named = " and ".join(sorted(set(left))[:_MAX_NAMED_LEFTOVERS])
            raise RefusedEffectError(
                f"{turn.method} has left {named} unfinished, so it has changed nothing: wait for that, or "
                "use `keyed.send` for later work"
            )
        if turn.unstarted_reads:  # a test such as `is None` has then given the wrong answer
            raise RefusedEffectError(
                f"{turn.method} has not awaited `keyed.rows.get`, so it has changed nothing: add `await`"
            )
        if turn.is_deleted:
            return _results(turn, reply, b"")
        after = self._format.dump(actor)
        if turn.is_read_only:
            if after != before:
                raise self._read_only_error(turn, before, after)
            return {"reply": reply}
        # A value from the constructor or a migration, such as the time, would differ in the next call.
        if after == before and not (is_adapted or self._format.is_outdated(actor, call.state, after)):
            return _results(turn, reply, b"")
        results = _results(turn, reply, self._format.checked(actor, after))
        results["is_as_loaded"] = after == before
        self._warn_if_large(turn, len(after))
        return results

    async def _invoke(self, turn: Effects, call: _Call) -> Reply_Fields:
        names = [turn.method] if turn.method in self._methods else self._methods  # the error lists them
        if hidden := [name for name in names if name in vars(turn.actor)]:
            raise RefusedEffectError(
                f"the attribute self.{hidden[0]} hides the method of that name: rename one of them"
            )
        offered = ExportedObject({name: getattr(turn.actor, name) for name in names}, ())
        offered.errors = self._errors
        offered.on_error = attempt.note_failure
        arguments = _without_key(call.arguments) if call.has_key else call.arguments
        reply = await offered.invoke(
            turn.method, arguments, call.idempotency_key, is_creator=call.is_detailed
        )
        if reply.pop("handles", None):
            raise RefusedEffectError(
                f"the result of {turn.method} has a handle or a generator, which is not data: return values"
            )
        if RESULT_PROBLEM in reply.get("message", ""):  # alone, that suggests a commit
            reply["message"] += f" ({turn.method} has not changed its key)"
        return cast("Reply_Fields", reply)

    def _read_only_error(self, turn: Effects, before: bytes, after: bytes) -> RefusedEffectError:
        changed = self._format.changes(turn.actor, before, after)
        what = ", ".join(f"self.{name}" for name in changed) or "the state"
        return RefusedEffectError(
            f"{turn.method} is read-only, but has changed {what}: leave that as it is, or remove "
            "`keyed.read_only`"
        )

    def _warn_if_large(self, turn: Effects, size: int) -> None:
        if size > LARGE_STATE_BYTES and not self._has_warned_of_size:
            self._has_warned_of_size = True
            warn(
                f"the state of {self._kind.__name__}[{turn.key!r}] has {size} bytes, which each call loads "
                f"and saves, and calls fail beyond {MAX_STATE_BYTES}: keep "
                f"self.{self._format.largest_attribute(turn.actor)} in `keyed.rows`, or in more keys"
            )


async def _shown_rows() -> dict[str, str]:
    shown: dict[str, str] = {}
    try:
        async for key, value in Rows().scan(limit=_MAX_SHOWN_ROWS + 1):
            if len(shown) == _MAX_SHOWN_ROWS:
                return shown | {"rows[…]": f"more than these {_MAX_SHOWN_ROWS}"}
            shown[f"rows[{key!r}]"] = _SHOWN.repr(value)[:_MAX_SHOWN_ROW_LENGTH]
    except RefusedEffectError as error:
        shown["rows[…]"] = str(error)
    return shown


def _assignment_error(method: str, attribute: str) -> RefusedEffectError:
    return RefusedEffectError(
        f"{method} has assigned to the class attribute {attribute}, which is never saved, so it has changed "
        "nothing: use an attribute of `self`, or keep a cache in a module's variable"
    )


def _results(turn: Effects, reply: Reply_Fields, state: bytes) -> Turns_RunResults_Fields:
    results: Turns_RunResults_Fields = {"reply": reply, "state": state}
    if turn.is_deleted or turn.messages or turn.cancelled or turn.events or turn.kept_events >= 0:
        results["is_deleted"] = turn.is_deleted
        results["kept_events"] = turn.kept_events
        results["events"] = turn.events
        results["messages"] = list(turn.messages.values())
        results["cancelled"] = sorted(turn.cancelled)
    if turn.rows and not turn.is_deleted:
        results["row_keys"] = list(turn.rows)
        results["row_values"] = list(turn.rows.values())
    return results


def _without_key(arguments: bytes) -> bytes:
    """Remove the first argument from a call that has come through a class's capability."""
    sent = plain_data.decode(arguments)
    if (packed := take_shape(sent)) is None:
        return plain_data.encode([sent[0][1:], sent[1]])
    (args, named), _ = finish(unpacking_arguments(packed, Unpacker()))
    return encode_typed_call(args[1:], named)


async def _serve(server: _TurnServer) -> None:
    await server.try_constructor()  # a process that ends before it serves rolls an update back
    async with connect() as host:
        await host.provide(server)
        await asyncio.Event().wait()


def main(classes: list[list[str]], modules: list[str], typed_grants: list[str]) -> None:
    """Serve turns until this process is killed.

    Args:
        classes: The module and the name of the actor's class, and then of each listed exception.
        modules: The application's modules.
        typed_grants: The names of the capabilities whose calls keep their types, or `TYPED_EVERYWHERE`.
    """
    RUNS_PLAIN[0] = IS_PLAIN_PROGRAM[0] = TYPED_EVERYWHERE not in typed_grants
    kind, *errors = [getattr(importlib.import_module(module), name) for module, name in classes]
    for module in modules:
        importlib.import_module(module)
    TYPED_GRANTS.update([OWN_CLASS_GRANT, *typed_grants])
    refuse_discarded_calls()
    attempt.watch()
    asyncio.run(_serve(_TurnServer(kind, errors, modules)))
