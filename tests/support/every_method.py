"""Calls every method of every schema on a capability, and then the capabilities that those calls return."""

import importlib
import pkgutil
from collections import deque

from wetware import schema
from wetware.capnp.client import Client
from wetware.capnp.pending import PendingCall
from wetware.capnp.runtime import outcome
from wetware.errors import WetwareError

METHODS = {
    f"{info.interface_name}.{info.name}": info
    for module in pkgutil.iter_modules(schema.__path__)
    for kind in vars(importlib.import_module(f"{schema.__name__}.{module.name}")).values()
    if isinstance(kind, type) and issubclass(kind, Client)
    for info in kind.METHODS.values()
}
WAITING = {f"Process.{name}" for name in ("wait", "monitor", "reason", "bootstrap")}
WAITING |= {"Topic.subscribe", "Topic.follow", "VersionedStore.watch", "Store.watch"}
"""These may never return, so they are awaited only if the test has arguments for them."""
FINAL = {"Process.kill", "Closer.close", "Revoker.revoke", "Blobs.remove"}
"""These come last, because they would hide the effects of other methods."""


async def call_every_method(capability, arguments, returned):
    """Call each method with the arguments that `arguments(capability)` lists for it, or else with defaults.

    A returned capability gets the calls that have listed arguments. `returned(name, content)` is awaited
    after each successful call, with the bytes of its results.
    """
    listed = arguments(capability)
    assert listed.keys() <= METHODS.keys()
    # The second round exceeds the limits that the first has only used up.
    calls = deque(_calls(capability, listed) + _calls(capability, arguments(capability)))
    calls += _calls(capability, {name: [{}] for name in METHODS if name not in listed})
    final, followed, waiting = deque(), set(), []
    while calls or final:
        early = bool(calls)
        target, name, number, fields = call = (calls or final).popleft()
        if early and name in FINAL:
            final.append(call)
            continue
        info = METHODS[name]
        # A client's own methods would not wait for a streaming call.
        answer = target._send(info.interface_id, info.method_id, outcome(info.params.Builder, fields))
        if name in WAITING and name not in listed:
            waiting.append(answer)
            continue
        try:
            message = (await PendingCall(answer))._m
        except WetwareError:
            continue
        await returned(name, b"".join(message.segments))
        if message.caps and (name, number) not in followed:
            followed.add((name, number))
            for derived in filter(None, map(Client, message.caps)):
                calls += _calls(derived, arguments(derived))
    for answer in waiting:
        answer.cancel()


def _calls(target, arguments):
    return [(target, name, *case) for name, cases in arguments.items() for case in enumerate(cases)]
