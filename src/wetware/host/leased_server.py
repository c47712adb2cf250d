"""Marks the servers of a node whose capabilities outlast a lost connection; see `resumption.py`."""

__all__ = ["LeasedServer"]


class LeasedServer:
    """A server that stays referenced for `seconds` after the node that holds it has become unreachable."""

    __slots__ = ()
    seconds: float
