"""Exposes this program's approval requests and leashes to the user who runs it.

    answer = await local_approval_requests().ask("ada", "refund?", by="shop.py")

Invariants:

1. The control socket (`control_sockets.py`) exists as long as there is a request or a leash to show.
2. Through it, the user can answer only requests that are addressed to no one in particular, to their login
   name, or to the peer id of their clients.
"""

from __future__ import annotations

import asyncio
import contextlib
import getpass
import logging
import os
import sys
import weakref
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.rpc.vat import Vat
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.keys.key_paths import account_key
from wetware.errors import LocalError, WetwareError
from wetware.leashes.approvals.control_sockets import listen_on_control_socket
from wetware.leashes.approvals.open_questions import PendingApprovals
from wetware.leashes.approvals.server import QuestionsServer
from wetware.leashes.approvals.sources import AddresseeFilter
from wetware.leashes.visible_leashes import LeashesServer
from wetware.schema.program_capnp import Program_Server

if TYPE_CHECKING:
    from wetware.leashes.approvals.question import Question
    from wetware.leashes.visible_leashes import LeashStatus

__all__ = ["local_approval_requests", "program_name", "register_leash"]

log: Final = logging.getLogger("wetware.services")


class _ControlServer(Program_Server):
    """Serves one event loop's approval requests and revocable proxies (leashes) on a control socket."""

    def __init__(self) -> None:
        self.open_questions = PendingApprovals(opened=self._on_new_request)
        self.shown: list[LeashStatus] = []
        self._serve_task: asyncio.Task[None] | None = None

    async def questions(self, *, context: Any) -> Any:
        """Return the requests that are addressed to the user."""
        return {"questions": QuestionsServer(AddresseeFilter(self.open_questions, _is_current_user))}

    async def leashes(self, *, context: Any) -> Any:
        """Return the capability proxies (leashes) that the user can revoke."""
        return {"leashes": LeashesServer(lambda: self.shown)}

    def _on_new_request(self, question: Question) -> None:
        who = f"{question.to} is asked" if question.to else "you are asked"
        log.warning("%s: %s (ww approve %s yes)", who, question, question.id)
        self.open()

    def open(self) -> None:
        """Start listening on the control socket, unless it is already open."""
        if self._serve_task is None or self._serve_task.done():
            self._serve_task = asyncio.create_task(self._serve(), name="control socket")

    async def _has_leashes_or_requests(self) -> bool:
        return bool(self.shown or await self.open_questions.list())

    async def _serve(self) -> None:
        """Serve the control socket for as long as there are approval requests or leashes to list."""
        try:
            while (
                await self._has_leashes_or_requests()
            ):  # a request may have arrived while the socket was closing
                async with Vat(self) as vat, listen_on_control_socket(vat):
                    while await self._has_leashes_or_requests():
                        await self.open_questions.wait_for_change()
        except WetwareError as error:
            log.warning("`ww approve` and `ww ui` cannot reach this program: %s", error)


_servers_by_loop: Final[weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, _ControlServer]] = (
    weakref.WeakKeyDictionary()
)


def _control_server() -> _ControlServer:
    loop = asyncio.get_running_loop()
    if loop not in _servers_by_loop:
        _servers_by_loop[loop] = _ControlServer()
    return _servers_by_loop[loop]


def local_approval_requests() -> PendingApprovals:
    """Return this program's approval requests for the running event loop."""
    return _control_server().open_questions


def register_leash(leash: LeashStatus) -> None:
    """List a revocable proxy (leash) in the user's `ww ui` until this program exits."""
    here = _control_server()
    here.shown.append(leash)
    here.open()


def program_name() -> str:
    """Return a human-readable name for this program."""
    path, *words = sys.argv or [""]
    name = Path(path).name
    if name in {"ww", "__main__.py"}:
        name = " ".join(["ww", *words[:1]])
    return f"{'python' if name in {'', '-c'} else name}, process {os.getpid()}"


def _is_current_user(name: str) -> bool:
    """Return whether the recipient `name` refers to the user who runs this program."""
    if not name:
        return True
    with contextlib.suppress(OSError, KeyError):  # a user without a name, as in a container
        if name == getpass.getuser():
            return True
    with contextlib.suppress(LocalError):  # not a peer id, or the account key cannot be stored
        return PeerId.parse(name) == account_key().peer
    return False
