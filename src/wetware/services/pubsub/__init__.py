"""Publish and subscribe: topics, subscriptions, and their relay between nodes."""

from __future__ import annotations

from importlib import import_module
from typing import Any


def __getattr__(name: str) -> Any:
    """Forward to `capabilities`, which has the names that this package had when it was a module."""
    if name.startswith("__"):
        raise AttributeError(name)
    found = getattr(import_module("wetware.services.pubsub.capabilities"), name, None)
    if found is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return found
