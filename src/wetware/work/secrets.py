"""Secrets: values that the cluster keeps encrypted, and gives to jobs, services and functions by name.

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
    """The secrets of an account. No method returns a value.

    Args:
        ask: asks the capability of a node, and of another one where that is lost.
    """

    def __init__(self, ask: Ask) -> None:
        self._ask = ask

    @classmethod
    def at(cls, server: Server) -> Secrets:
        """The secrets behind a capability of this process."""
        capability = SecretsClient(hook_of(server))
        return cls(lambda question: question(capability))

    async def set(self, name: str, value: str) -> None:
        """Keep a secret, in place of one of the same name. Work that begins from now on gets this value.

        Raises:
            LocalError: the name is invalid, or the value is no text.
            LimitError: the value is too large, or the account has too many secrets.
        """
        check_name(name)
        if not _is_text(value):
            raise LocalError("a secret is a text without zero bytes: write other values in base64")
        await self._ask(lambda secrets: secrets.set(name=name, value=value))

    async def names(self) -> list[str]:
        """The names of the secrets, in order."""
        return list((await self._ask(lambda secrets: secrets.list())).names)

    async def remove(self, name: str) -> None:
        """Remove a secret, if there is one. Work that runs keeps the value that it has."""
        await self._ask(lambda secrets: secrets.remove(name=name))


def _is_text(value: object) -> bool:
    """Whether a value can be that of an environment variable: UTF-8, without a zero byte."""
    return isinstance(value, str) and "\0" not in value and value == value.encode(errors="replace").decode()
