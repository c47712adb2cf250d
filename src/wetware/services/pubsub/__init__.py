"""Publish and subscribe: topics, subscriptions, and their relay between nodes.

Each node announces its subscriptions to the others. Publishers number their messages, and send them directly
to the subscribed nodes. `core/topics.py` has the state, `relay.py` sends, and `receiver.py` receives.
`core/subscriber_queue.py` bounds what waits for a slow reader. `topic.py` is the client, and
`capabilities.py` the RPC server.
"""

from __future__ import annotations

from importlib import import_module
from typing import Any


def __getattr__(name: str) -> Any:
    """Look up a name in `capabilities`, so that imports from the former single module keep working."""
    if name.startswith("__"):
        raise AttributeError(name)
    found = getattr(import_module("wetware.services.pubsub.capabilities"), name, None)
    if found is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return found
