"""What the methods of a durable actor can do: `from wetware.guest import keyed`.

    class Batcher:
        def add(self, item):
            self.items.append(item)
            keyed.send(self.flush, delay="10s", name="flush")

A call's rows, messages, events and deletion are committed together with its state. If the method raises,
none of them takes place.
"""

from __future__ import annotations

import inspect
from datetime import timedelta
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.base.guest_protocol.turns import (
    MAX_DELAY_SECONDS,
    OWN_CLASS_GRANT,
    READ_ONLY_MARK,
    checked_key,
)
from wetware.base.keyword_arguments import delay_seconds
from wetware.base.typed_values.calls import encode_typed_call
from wetware.base.typed_values.packing import pack
from wetware.base.values import plain_data
from wetware.base.values.declared_fields import signature_of
from wetware.errors import LocalError
from wetware.guest.host_objects import GrantedObject
from wetware.guest.session import granted
from wetware.guest.turns.effects import Effects, RefusedEffectError, running_turn
from wetware.guest.turns.rows import Rows
from wetware.spawn.calls.keyed_view import KeyedView
from wetware.spawn.calls.proxy_method import ProxyMethod

if TYPE_CHECKING:
    from types import MethodType

__all__ = ["actor", "cancel", "delete", "emit", "key", "read_only", "rows", "send", "trim"]

_Method = TypeVar("_Method")
_MAX_KEPT_EVENTS: Final = 1 << 62

rows: Final = Rows()
"""The running key's ordered map: `await keyed.rows.get(key)`, `put`, `delete` and `scan`."""


def read_only(method: _Method) -> _Method:
    """Mark a method that changes nothing. It sees the last commit, and does not wait for other calls.

    If it changes the state or a row, sends or emits, the call fails.
    """
    setattr(getattr(method, "__func__", method), READ_ONLY_MARK, True)
    return method


def key() -> str:
    """Return the key whose call is running. The constructor can use this too."""
    return running_turn("key").key


def actor(key: str | None = None) -> KeyedView:
    """Return the handle for a key of this class, by default the running one.

    Other classes must be granted, in the `capabilities` of `register`: `granted("rooms")["lobby"]`.
    """
    own = running_turn("actor").key
    return KeyedView(granted(OWN_CLASS_GRANT), own if key is None else key)


def send(
    method: object,
    /,
    *args: object,
    delay: float | str | timedelta = 0,
    name: str | None = None,
    **named: object,
) -> None:
    """Send a message: a call that runs after this one has been committed, and takes effect exactly once.

    Undelayed messages from one key to another keep their order. One that fails five times is kept and listed.

    Args:
        method: A method of `self`, of `actor(KEY)`, or of a granted key, without parentheses.
        *args: The method's arguments.
        delay: The time after which it runs: seconds, or text such as "10m". That makes it an alarm. If it is
            negative, as for a deadline that has passed, the message runs at once.
        name: Replaces this key's earlier message of this name, if that has not run yet.
        **named: The method's keyword arguments. Pass its own `delay` or `name` by position.

    Raises:
        LocalError: `method` does not belong to a durable actor, or an argument cannot be sent.
        TypeError: The arguments do not match a method of this class.
    """
    turn = _writing_turn("send")
    grant, receiver, method_name = _address_of(method, turn)
    if grant == OWN_CLASS_GRANT:  # otherwise the mistake would show only as a failed message
        options = [option for option, is_set in (("delay", delay != 0), ("name", name is not None)) if is_set]
        _check_signature(turn, method_name, args, named, options)
    label = "" if name is None else checked_key(name, "name")
    seconds = 0.0 if _is_negative(delay) else delay_seconds(delay, MAX_DELAY_SECONDS)
    arguments = encode_typed_call(args, named)
    if label not in turn.messages and label not in turn.cancelled:
        turn.check_has_room()
    turn.cancelled.discard(label)
    turn.messages.pop(label, None)  # the replacement takes its own place in the order
    turn.messages[label or next(turn.positions)] = {
        "grant": grant,
        "key": receiver,
        "method": method_name,
        "arguments": arguments,
        "delay": seconds,
        "label": label,
    }


def cancel(name: str) -> None:
    """Remove this key's message of this name. Nothing happens if it has run, or never existed."""
    turn = _writing_turn("cancel")
    label = checked_key(name, "name")
    if turn.messages.pop(label, None) is None and label not in turn.cancelled:
        turn.check_has_room()
    turn.cancelled.add(label)


def emit(value: object) -> int:
    """Append an event to this key's log, and return its number. A handle's `events` reads the log.

    The log is not part of the state, so it can grow without making calls slower.
    """
    turn = _writing_turn("emit")
    turn.check_has_room()
    turn.events.append(plain_data.encode(pack(value).sealed()))
    return turn.last_event + len(turn.events)


def trim(*, keep: int) -> None:
    """Remove all but the latest `keep` events, counting those that this call emits."""
    turn = _writing_turn("trim")
    if type(keep) is not int or keep < 0:
        raise LocalError(f"invalid keep {keep!r:.60}: use a number of events, from 0")
    turn.kept_events = min(keep, _MAX_KEPT_EVENTS)


def delete() -> None:
    """Delete this key when the call ends: its state, rows and events, and its pending messages to itself."""
    _writing_turn("delete").is_deleted = True


def _writing_turn(function: str) -> Effects:
    turn = running_turn(function)
    turn.check_allows(function)
    return turn


def _address_of(method: object, turn: Effects) -> tuple[str, str, str]:
    """Return the capability that reaches a method, the key within that capability, and the method's name."""
    if inspect.ismethod(method) and method.__self__ is turn.actor:
        return OWN_CLASS_GRANT, turn.key, _name_in_class(method)
    if isinstance(method, ProxyMethod):
        target, name = method.args
        receiver = ""
        if isinstance(target, KeyedView):
            receiver = target._key  # noqa: SLF001 - a handle has no public attribute
            target = target._target  # noqa: SLF001 - as above
        if isinstance(target, GrantedObject):
            return target._name, receiver, name  # noqa: SLF001 - as above
    if inspect.iscoroutine(method):
        method.close()
    raise LocalError(
        f"cannot send to {method!r:.80}: pass a method of a durable actor, followed by its arguments, as in "
        "`keyed.send(self.flush)` or `keyed.send(keyed.actor(KEY).deposit, 5)`"
    )


def _name_in_class(method: MethodType) -> str:
    """Return the name under which a method is called. A decorator may have given it another `__name__`."""
    kind = type(method.__self__)
    names = (method.__name__, *dir(kind))
    return next((name for name in names if getattr(kind, name, None) is method.__func__), method.__name__)


def _is_negative(delay: object) -> bool:
    return (
        delay < timedelta() if isinstance(delay, timedelta) else isinstance(delay, int | float) and delay < 0
    )


def _check_signature(
    turn: Effects, name: str, args: tuple[object, ...], named: dict[str, object], options: list[str]
) -> None:
    if name.startswith("_") or not callable(getattr(type(turn.actor), name, None)):
        raise RefusedEffectError(f"cannot send to {name!r}: this class has no public method of that name")
    signature = signature_of(getattr(turn.actor, name))
    try:
        for option in options:
            if option in signature.parameters and option not in signature.bind_partial(*args).arguments:
                raise TypeError(
                    f"`{option}=` is an option of `keyed.send`, and would not reach the parameter of that "
                    "name: pass that argument by position, or rename the parameter"
                )
        signature.bind(*args, **named)
    except TypeError as error:
        raise TypeError(f"cannot send to {name}: {error}") from None
