"""Whether this code runs inside a guest, for the packages that hosts and guests share."""

from __future__ import annotations

import sys
from typing import Final

__all__ = ["IS_GUEST"]

IS_GUEST: Final = sys.platform == "wasi"
