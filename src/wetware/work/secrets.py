"""Secrets: values that the cluster stores encrypted, and passes to jobs, services and functions by name.

    await client.secrets.set("mail", token)
    await jobs.use("send.py", secrets={"MAIL_TOKEN": "mail"})

The node's side is `work/node/secret_store.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.capnp.client import hook_of
from wetware.errors import LocalError
from wetware.schema.secrets_capnp import Secrets as SecretsClient
from wetware.work.node.secret_store import check_name

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.capnp.runtime import Server

    Ask = Callable[[Callable[[SecretsClient], Awaitable[Any]]], Awaitable[Any]]

__all__ = ["Secrets"]


class Secrets:
    """The secrets of an account. No method returns a secret's value.

    Args:
        ask: runs a request against a node's capability, and fails over if that node is lost.
    """

    def __init__(self, ask: Ask) -> None:
        self._ask = ask

    @classmethod
    def at(cls, server: Server) -> Secrets:
        """Return a `Secrets` client for a capability that is served in this process."""
        capability = SecretsClient(hook_of(server))
        return cls(lambda request: request(capability))

    async def set(self, name: str, value: str) -> None:
        """Create or replace a secret. Work that starts from now on gets the new value.

        Setting the current value again changes nothing.

        Raises:
            LocalError: the name is invalid, or the value is not text.
            LimitError: the value is too large, or the account has too many secrets.
        """
        check_name(name)
        if not _is_valid_environment_value(value):
            raise LocalError(
                "invalid secret value: use text without zero bytes, and encode other data as base64"
            )
        await self._ask(lambda secrets: secrets.set(name=name, value=value))

    async def names(self) -> list[str]:
        """Return the names of the secrets, sorted."""
        return list((await self._ask(lambda secrets: secrets.list())).names)

    async def revisions(self) -> dict[str, int]:
        """Return a number for each secret that only a new value increases."""
        listed = await self._ask(lambda secrets: secrets.list())
        return dict.fromkeys(listed.names, 0) | dict(zip(listed.names, listed.revisions, strict=False))

    async def remove(self, name: str) -> None:
        """Remove a secret if it exists. Work that is already running keeps the value that it received."""
        check_name(name)
        await self._ask(lambda secrets: secrets.remove(name=name))


def _is_valid_environment_value(value: object) -> bool:
    """Return whether an environment variable can hold a value: valid Unicode without a zero byte."""
    return isinstance(value, str) and "\0" not in value and value == value.encode(errors="replace").decode()
