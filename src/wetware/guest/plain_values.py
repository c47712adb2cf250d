"""The former location of `base/plain_values.py`."""

from wetware.base.plain_values import to_plain

__all__ = ["to_plain"]
