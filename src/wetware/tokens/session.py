"""What a token may do on a node, apart from using sandboxes.

Invariants:

1. `TokenSession.methods` is an allow list. No method returns a capability of the account.
2. No argument carries a grant or a host path: grants come from a template, which is resolved here.
3. Everything runs through the account's own session, so the node's policy applies as well.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING

from wetware.errors import LimitError, LocalError, NodeStoppingError
from wetware.host.run_gate import Kind
from wetware.kept.placement import has_volume
from wetware.process.reasons import NODE_CPU, Limit, NodeLost, Shutdown
from wetware.sandbox.replies import Snippet
from wetware.sandbox.result import Result
from wetware.services.reuse_labels import combined_label
from wetware.spawn.options import Options, Role, changed
from wetware.tokens.scripts import INTERPRETER_BYTES, outcome_of, run_on_clock, script_options
from wetware.tokens.templates import DEFAULT_TEMPLATE
from wetware.work.node.names import resolve_spec

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.accounts.work_session import WorkSession
    from wetware.cluster.keys.identity import PeerId
    from wetware.kept.extension import KeptExtension
    from wetware.tokens.methods import Methods
    from wetware.tokens.registry import Registry

__all__ = ["TokenSession", "wait_until_revoked"]


def _has_network(options: Options) -> bool:
    return bool(options.having(Role.GRANT, unless=Role.OFFLINE))


def _is_repeatable(options: Options) -> bool:
    return not (_has_network(options) or has_volume(options))


async def wait_until_revoked() -> None:
    """Never return. A revocation fails this call, which tells the gateway to end the token's streams."""
    await asyncio.Event().wait()


class TokenSession:
    """The methods of a token.

    Attributes:
        account: the account as which the token acts.
        node: returns the account's session under the current policy.
    """

    def __init__(
        self, account: PeerId, node: Callable[[], WorkSession], registry: Registry, kept: KeptExtension
    ) -> None:
        self.account = account
        self.node = node
        self._registry = registry
        self._kept = kept

    def methods(self) -> Methods:
        """Return the methods that a gateway can call."""
        return {
            "ended": wait_until_revoked,
            "templates": self.templates,
            "has_network": self.has_network,
            "is_repeatable": self.is_repeatable,
            "run": self.run,
            "queued_run": self.run,  # the name under which gateways pass `max_wait`
        }

    async def templates(self) -> list[str]:
        """Return the names of the templates that the account may use."""
        return await self._registry.template_names(str(self.account))

    async def has_network(self, template: str) -> bool:
        """Return whether a template grants any host, or any object that could lead to one."""
        return _has_network((await self._registry.template(str(self.account), template)).run)

    async def is_repeatable(self, template: str) -> bool:
        """Return whether a template's runs can have no effects."""
        return _is_repeatable((await self._registry.template(str(self.account), template)).run)

    async def run(
        self,
        source: str,
        *,
        template: str = "",
        stdin: str | bytes = "",
        files: dict[str, bytes] | None = None,
        fetch: list[str] | None = None,
        seconds: float | None = None,
        label: str = "",
        memory: int | None = None,
        large: bool = True,  # unused: gateways of 0.5.0 pass it
        max_wait: float | None = None,
    ) -> dict[str, object]:
        """Run a script in a fresh process. Return a `RunOutcome` with the files that `fetch` names.

        Only runs with the same template and `label` share a worker. For the limits, see `script_options`.
        `max_wait` bounds the seconds in the node's queue.
        """
        account, gate = str(self.account), self._kept.gate()
        async with gate.turn(account, Kind.RUN, max_wait=max_wait) as turn:
            node = self.node()
            found = await self._registry.template(account, template)
            self._kept.check_node(found.sandbox.where)
            options, allowed = script_options(found, node, seconds, memory)
            if label or options.isolation == "account" or node.must_reuse_workers:
                name = template or DEFAULT_TEMPLATE
                options = changed(options, isolation_label=combined_label(name, options.env, label))
            options = changed(await resolve_spec(node, options), stdin=stdin, files=files)
            script = Snippet(source, script=True, may_await=bool(options.capabilities), fetch=fetch or ())
            try:
                start = partial(run_on_clock, node, script, options, allowed, turn, gate.executor)
                result = await gate.with_memory(start, max_wait)
            except LimitError as error:
                if error.limit == "files":  # a client or the queue would repeat a `LimitError` in vain
                    raise LocalError(str(error)) from None
                if memory is None or (error.limit, error.allowed) != ("memory", memory + INTERPRETER_BYTES):
                    raise
                # The interpreter does not fit into the requested memory. A retry would fail too.
                reason = Limit("memory", error.used, error.allowed)
                result = Result(stdout_bytes=b"", stderr_bytes=b"", reason=reason)
        is_repeatable = _is_repeatable(found.run)
        if isinstance(result.reason, Shutdown) and is_repeatable:
            raise NodeStoppingError
        outcome = outcome_of(result, fetch or ())
        is_stalled = outcome["limit"] == NODE_CPU or isinstance(result.reason, Shutdown | NodeLost)
        return {**outcome, "stalled": is_stalled, "repeatable": is_repeatable}
