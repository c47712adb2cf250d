"""Reads the policy file of `ww start`, and reloads it when it changes."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

from wetware.admin.command_error import CommandError
from wetware.base.text import decode_text
from wetware.cluster.core.policy import Policy
from wetware.errors import LocalError
from wetware.features import grant_names
from wetware.leashes.grants import check

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

__all__ = ["PolicyFile"]

POLL_INTERVAL_SECONDS: Final = 1.0
_log = logging.getLogger(__name__)


class PolicyFile:
    """A policy file, and the content that was last read from it."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._handled_content: bytes | str = b""
        self._last_content: bytes | str = b""

    def load(self) -> Policy:
        """Read the policy. Raises `CommandError` if the file is unreadable or invalid."""
        self._handled_content = self._last_content = self._read()
        return self._parse(self._last_content)

    def poll(self) -> Policy | None:
        """Return the new policy if the file has changed.

        Raises the same errors as `load`, but only once for each change to the file.
        """
        before, self._last_content = self._last_content, self._read()
        # Wait until two reads agree: a half-written file can be a valid policy that denies accounts.
        if self._last_content != before or self._last_content == self._handled_content:
            return None
        self._handled_content = self._last_content
        if not self._last_content.strip():
            raise CommandError(f"the policy {self._path} is empty")
        return self._parse(self._last_content)

    async def watch(self, apply: Callable[[Policy], None], log: Callable[..., None]) -> None:
        """Watch the policy file until cancelled. Apply each valid change, and log each invalid one."""
        while True:
            await asyncio.sleep(POLL_INTERVAL_SECONDS)
            try:
                if (policy := await asyncio.to_thread(self.poll)) is None:
                    continue
                apply(policy)
            except (CommandError, LocalError) as error:  # an extension rejects a policy with `LocalError`
                message = f"keeping the previous policy: {error}"
                log("warning", message, message=message)
            else:
                log("policy", f"reloaded the policy {self._path}", path=str(self._path))

    def _read(self) -> bytes | str:
        """Return the content, or the reason why the file cannot be read."""
        try:
            return self._path.read_bytes()
        except OSError as error:
            return str(error.strerror)

    def _parse(self, content: bytes | str) -> Policy:
        if isinstance(content, str):
            raise CommandError(f"cannot read the policy {self._path}: {content}")
        try:
            policy = Policy.parse(decode_text(content, "it"), grants=grant_names())
            check(policy)
        except LocalError as error:
            raise CommandError(f"the policy {self._path}: {error}") from None
        if policy.rule == "deny":  # also the default, which a list of accounts does not change
            _log.warning('the policy %s denies every account: set policy = "only" in [login]', self._path)
        return policy
