"""Lets a spawner notify a node that a process's calls are waiting for approval.

The proxy that requests the approval (a leash) runs in the spawner, but the time limit, which excludes such
waits, is enforced by the node that runs the process.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.rpc.membrane import deciding
from wetware.errors import WetwareError
from wetware.schema.questions_capnp import Asking, Asking_Server

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.base.stopwatch import Stopwatch

__all__ = ["APPROVAL_NOTIFIER_NAME", "approval_notifier_for", "track_approval_waits"]

APPROVAL_NOTIFIER_NAME: Final = "ww.asking"
"""The capability name under which a spawner sends the notifier. The process never receives it."""


def approval_notifier_for(capabilities: Iterable[object]) -> dict[str, Asking_Server]:
    """Create a capability that tells a remote node when calls are waiting for approval.

    The result maps the capability's name to the capability.

    Return {} if none of `capabilities` is behind a leash (a policy-enforcing proxy) that requires approval.
    """
    watches = deciding(capabilities)
    return {APPROVAL_NOTIFIER_NAME: _ApprovalWaitNotifier(watches)} if watches else {}


class _ApprovalWaitNotifier(Asking_Server):
    """Tells a remote node whether any call is waiting for approval, as shown by the stopwatches `watches`."""

    def __init__(self, watches: list[Stopwatch]) -> None:
        self._watches = watches

    async def changed(self, *, asked: bool, context: Any) -> Any:
        """Wait until the waiting state differs from `asked`, and return the new state.

        The state is True while any call is waiting for approval. `asked` is the state that the caller last
        saw.
        """
        changed_event = asyncio.Event()
        for watch in self._watches:
            watch.watchers.append(changed_event.set)
        try:
            while any(watch.is_running for watch in self._watches) == asked:
                changed_event.clear()
                await changed_event.wait()
        finally:
            for watch in self._watches:
                watch.watchers.remove(changed_event.set)
        return {"asked": not asked}


async def track_approval_waits(notifier: Asking, watch: Stopwatch) -> None:
    """Keep the stopwatch `watch` running while the remote spawner reports a wait for approval.

    Return when the connection to the spawner fails.
    """
    try:
        while True:
            if (await notifier.changed(asked=watch.is_running)).asked:
                watch.start()
            else:
                watch.stop()
    except WetwareError:
        return
    finally:
        if watch.is_running:
            watch.stop()
