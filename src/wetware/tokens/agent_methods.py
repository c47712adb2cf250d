"""The methods of a token that the gateway's MCP tools need, besides kept sandboxes.

Invariants:

1. A template's description has names and limits, but no variable, secret or source of a directory.
2. A command is supervised here, so it also ends if its token is revoked or its gateway is lost.
3. Attachments are private, unpinned blobs of the account. No other blob can be read as one.

Tests: `tests/gateway/test_mcp_route.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypedDict

from wetware.base.limit_table import non_default
from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import LocalError
from wetware.kept.client import KeptSandboxes, RelayedSandbox
from wetware.sandbox.core.losses import Receipt
from wetware.services.blobs.client import Blobs
from wetware.services.blobs.core.access import Principal
from wetware.services.blobs.rights import BlobRights
from wetware.spawn.process_info import exit_reason_fields
from wetware.wasm.limits import Limits
from wetware.wasm.python.command_files import shell_commands

if TYPE_CHECKING:
    from wetware.capnp.runtime import Server
    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.process_capnp import ExitReason_Fields
    from wetware.services.blobs.server import NodeBlobs
    from wetware.tokens.methods import Methods
    from wetware.tokens.registry import Registry

__all__ = ["AgentMethods", "CommandOutcome", "TemplateDescription"]


class TemplateDescription(TypedDict):
    """What a model may know about a template, and whether the node has a shell."""

    packages: list[str]
    installable: list[str]
    dirs: list[str]
    capabilities: list[str]
    network: bool
    shell: bool
    limits: dict[str, float]
    step_limits: dict[str, float]


class CommandOutcome(TypedDict):
    """The result of a command."""

    stdout: bytes
    stderr: bytes
    reason: ExitReason_Fields


class AgentMethods:
    """Describes templates, runs commands to their end, and stores attachments, for one account."""

    def __init__(
        self,
        account: PeerId,
        registry: Registry,
        sandboxes: Server,
        blobs: NodeBlobs[PeerId],
    ) -> None:
        self._account, self._registry, self._blobs = account, registry, blobs
        self._sandboxes = KeptSandboxes(sandboxes)
        self._header = f"wetware attachments of {account}\n".encode()

    def methods(self) -> Methods:
        """Return the methods that a gateway can call."""
        return {
            "describe_template": self.describe_template,
            "run_command": self.run_command,
            "store_attachments": self.store_attachments,
            "read_attachment": self.read_attachment,
        }

    async def describe_template(self, template: str) -> TemplateDescription:
        """Describe a template. Raises `NotFoundError` unless the account may use it."""
        options = (await self._registry.sandbox_template(str(self._account), template)).sandbox
        return {
            "packages": [*map(str, options.packages)],
            "installable": list(options.installable),
            "dirs": [*map(str, options.dirs or ())],
            "capabilities": [*(options.capabilities or ()), *(options.grants or ())],
            "network": bool(options.network or options.secret_headers),
            "shell": bool(shell_commands()),
            "limits": Limits.of(options.limits).as_dict(),
            "step_limits": non_default(Limits.of(options.step_limits).given),
        }

    async def run_command(
        self,
        sandbox: str,
        command: str,
        stdin: str,
        cwd: str,
        seconds: float,
        known: str = "",
        known_losses: list[int] | None = None,
    ) -> CommandOutcome:
        """Run a command in a kept sandbox. Cancelling the call kills the command."""
        box = RelayedSandbox(self._sandboxes[sandbox], Receipt.bounded(known, known_losses or ()))
        result = await box.commands.run(command, stdin=stdin, cwd=cwd, timeout=seconds)
        return {
            "stdout": result.stdout_bytes,
            "stderr": result.stderr_bytes,
            "reason": exit_reason_fields(result.reason),
        }

    def _private_blobs(self) -> Blobs:
        account = str(self._account)
        rights = BlobRights(
            Principal(account, shared=False, private=True), self._blobs.rights_of(account).limit
        )
        return Blobs(self._blobs.create_handle(self._account, rights))

    async def store_attachments(self, content: bytes) -> str:
        """Store bytes until the node needs the space, and return their CID."""
        return str(await self._private_blobs().put(self._header + content, pin=False))

    async def read_attachment(self, cid: str, offset: int, size: int) -> bytes | None:
        """Return a range of the bytes that the account has stored through any node, or None."""
        blobs, start = self._private_blobs(), len(self._header)
        try:
            await blobs.fetch(cid)
            if offset < 0 or await blobs.read(cid, size=start) != self._header:
                return None
            return await blobs.read(cid, offset=start + offset, size=size)
        except LocalError, FailedError:  # the CID is invalid, or no node has it for this account
            return None
