"""What makes the calls of a program those of an actor. `guest/actor_program.py` fills it in.

`object_server.py` serves every exported object, in hosts and in guests. In any other program than an actor,
`THIS_ACTOR` keeps its defaults, so no caller is a creator, and the types that a call offers are ignored.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from wetware.capnp.rpc.exceptions import DisconnectedError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.spawn.calls.running_calls import RunningCall

__all__ = ["CANCEL_CALLS", "IMPORTS_VARIABLE", "IN_ACTOR", "STOP", "THIS_ACTOR", "ActorRole"]

IMPORTS_VARIABLE: Final = "__wetware_imports__"
"""The global of an actor's main module that lists its `imports`."""
IN_ACTOR: Final = [False]
"""Whether this program is an actor. It then has all that its classes refer to, so its children run it too."""
STOP: Final = "__stop__"
"""The method with which a creator stops its actor. No object offers such a name (`offered_methods.py`)."""
CANCEL_CALLS: Final = "__cancel_calls__"
"""The method with which it then says that the time of the running calls is up."""


class _Gate(Protocol):
    running: set[RunningCall]
    is_stopping: bool

    async def serve(
        self, handle: Callable[[], Awaitable[object]], method: str, *, is_creator: bool
    ) -> object: ...


class ActorRole:
    """The settings of the running program.

    Attributes:
        exit: Ends the process if a method calls `sys.exit`. It is None unless the program is an actor.
        is_ending: Whether the program is ending. Its calls then fail as they do after its end.
        secret: The random number that identifies the creator's calls. Only the loader has given it out, and
            only a holder of the process's capability can call that.
        is_typed: Whether the actor uses the types that a call offers (`offered_types.py`).
        gate: What all calls pass (`guest/actor_stop.py`).
    """

    __slots__ = ("exit", "gate", "is_ending", "is_typed", "secret")

    def __init__(self) -> None:
        self.exit: Callable[[SystemExit], Awaitable[None]] | None = None
        self.is_ending = False
        self.secret: int | None = None
        self.is_typed = False
        self.gate: _Gate | None = None

    def check_not_ending(self) -> None:
        """Raise the error of a call that the end of the program refuses or cuts off."""
        if self.is_ending:
            raise DisconnectedError("the actor is ending")


THIS_ACTOR: Final = ActorRole()
