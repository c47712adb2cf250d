"""The base of generated server classes.

It is separate from `hooks`, which is compiled: native code that refers to an ordinary class rejects
instances of subclasses that it does not know.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar

if TYPE_CHECKING:
    import weakref
    from collections.abc import Mapping

    from wetware.capnp.hooks import Handler

__all__ = ["ServerBase"]


class ServerBase:
    """The base of generated server classes."""

    __slots__ = ("__weakref__", "_wetware_cap")

    _wetware_cap: weakref.ref[Any]
    """The capability for this object, while one exists. Maintained by the RPC layer."""

    METHODS: ClassVar[Mapping[tuple[int, int], tuple[str, Handler]]] = {}
    """Maps (interface id, method id) to (name for traces, handler), including inherited methods."""

    SERIAL_STREAMS: ClassVar[bool] = True
    """Whether the object's other calls wait for its streaming calls, and fail if one of those has failed."""

    HANDOFF: ClassVar[bool | None] = None
    """Whether a node lets its holders hand this object off to other nodes (`docs/reference/handoff.md`).

    None means yes for an application's classes, and no for wetware's own and their subclasses.
    """

    TAKES_FRAMES: ClassVar[bool] = False
    """Whether its handler of `HostObject.call` takes a `CallFrame` like a reader (`rpc/core/frames.py`).

    Such a class also has `answer_frame(frame)`, which returns the call's packed result if nothing must wait.
    After None, the handler gets the frame.
    """

    def released(self) -> None:
        """Called on the loop when the last reference to this object is released.

        Subclasses may override it.
        """
