"""The environment of the node's helper processes, which parse and compile what guests send."""

from __future__ import annotations

import os

__all__ = ["without_credentials"]


def without_credentials() -> dict[str, str]:
    """Return this process's environment without the variables that give access to a bucket."""
    return {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
