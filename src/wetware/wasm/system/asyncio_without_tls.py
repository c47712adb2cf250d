"""Imports asyncio without TLS support, for commands that do not need it.

Loading OpenSSL takes a tenth of the time of a `ww run`.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from types import ModuleType

__all__ = ["import_asyncio_without_tls"]


def import_asyncio_without_tls() -> None:
    """Import asyncio as if Python had no OpenSSL, unless asyncio or `ssl` is already loaded.

    `import ssl` still works afterwards. Only asyncio connections with `ssl=…` fail, with a RuntimeError.
    """
    if "asyncio" in sys.modules or "ssl" in sys.modules:
        return
    sys.modules["ssl"] = cast("ModuleType", None)  # None marks a module that cannot be imported
    try:
        import asyncio  # noqa: F401
    finally:
        del sys.modules["ssl"]
