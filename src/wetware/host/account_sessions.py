"""Builds the sessions that a node gives to accounts.

A session holds the capabilities that the policy grants. All others are null. A session that a program has
requested holds only the view, the executor, the capability store, and what `Extension.for_programs` lists.
Tests: `tests/host/test_program_sessions.py`.
"""

from __future__ import annotations

import copy
import logging
from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.base.versions import CURRENT_VERSION
from wetware.capnp.client import hook_of
from wetware.capnp.errors import EncodeError
from wetware.cluster.core.policy import CORE_GRANTS, describe_shared_tenants, describe_unknown_grants
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.host.cluster_services import ClusterServices
from wetware.host.extension import Extension, log_extension_errors
from wetware.host.peering import PeeringServer
from wetware.host.revocable_grants import RevocableGrants
from wetware.schema.cluster_capnp import View
from wetware.schema.core_capnp import Session
from wetware.services.blobs.core.access import Principal
from wetware.services.blobs.rights import BlobRights
from wetware.spawn.wire import PROTOCOL_REVISION
from wetware.spawn.wire_limits import encode_limits
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Grant, Policy
    from wetware.cluster.net.relay_links import RelayLinks
    from wetware.cluster.net.view import ViewServer
    from wetware.host.guest_sessions import Guests
    from wetware.schema.core_capnp import Session_Builder

__all__ = ["AccountSessions"]

log: Final = logging.getLogger("wetware.cluster")

MAX_TRACKED_ACCOUNTS: Final = 100_000
"""The maximum number of recently active accounts that are tracked so that a policy change can revoke them.

Accounts that the policy lists, or that have an executor or a process, can always be revoked.
"""


class AccountSessions:
    """Builds the sessions of accounts.

    Args:
        guests: returns the node's `Guests`, once the node is running.
        local: the node's peer id, server number and host name.
        policy: the login policy.
        view: returns the routing table as a capability.
        extras: factories for additional capabilities, by name. Each takes the account.

    Attributes:
        revocable: wraps the capabilities that nothing else would revoke.
    """

    def __init__(
        self,
        guests: Callable[[], Guests],
        local: tuple[PeerId, int, str],
        policy: Policy,
        view: Callable[[], ViewServer],
        extras: Mapping[str, Callable[[PeerId], Client | Server]],
    ) -> None:
        self._active: dict[PeerId, None] = {}  # least recently active first
        self._guests = guests
        self._local = local
        self._policy = policy
        self._view = view
        self._extras = extras
        self.revocable = RevocableGrants()

    def make(
        self,
        account: PeerId,
        grant: Grant,
        *,
        introduced: bool = False,
        for_program: bool = False,
    ) -> Session_Builder:
        """Build an account's session, after a direct login or when another node vouches for the account."""
        builder, guests = Session.new(), self._guests()
        held = partial(self._restrict_capability, account, grant)
        peer, builder.local.server, builder.local.host = self._local
        builder.local.peer = str(peer)
        builder.local.revision = PROTOCOL_REVISION
        builder.local.release = str(CURRENT_VERSION)
        builder.local.max_output = min(grant.limits.output or 0, (1 << 64) - 1)
        builder.local.max_deadline = grant.limits.deadline or 0.0
        allowed = Limits.of(grant.limits.per_process)
        builder.local.max_limits = encode_limits(
            {"memory": allowed.memory, "descriptors": allowed.descriptors, "files": allowed.files}
        )
        builder.local.core_only = guests.core_only
        builder.local.restricts_nodes = self._policy.restricts_nodes
        if not for_program:
            builder.dial_key = guests.remote_nodes.dial_key(account)
        self._active.pop(account, None)
        self._active[account] = None
        if len(self._active) > MAX_TRACKED_ACCOUNTS:
            del self._active[next(iter(self._active))]
        if "view" in grant:
            builder.view = View(hook_of(self.revocable.wrap(account, self._view())))
        if "exec" in grant or grant.tenant:
            executor = guests.executor_for_account(
                account, grant.limits, own_only="exec" not in grant, isolation=grant.isolation
            )
            assert executor.client_session is not None, "the executor belongs to an account"
            executor.client_session.for_program = for_program
            executor.client_session.is_operator = grant.is_operator(introduced=introduced)
            builder.exec = held("exec", executor)
        builder.cap_store = held("capStore", guests.cap_store.create_handle_for_grant(account, grant))
        named: dict[str, Any] = {}
        providers: dict[str, Extension] = {}
        for extension in guests.extensions:
            if for_program and not extension.for_programs:
                continue
            provided = _get_capabilities(extension, account, grant, introduced=introduced)
            for name, capability in provided.items():
                if for_program and not _is_for_programs(extension, name):
                    continue
                # Only `Cluster.extras` may replace a capability.
                if name in named and not isinstance(extension, ClusterServices):
                    first, second = type(providers[name]).__name__, type(extension).__name__
                    raise LocalError(f"{first} and {second} both provide {name!r}: rename one")
                named[name] = extension.narrow_for_program(name, capability) if for_program else capability
                providers[name] = extension
        if "accounts" in named:  # a field of the session, not an extra
            builder.accounts = named.pop("accounts")
        if named:
            for item, (name, capability) in zip(builder.init_extra(len(named)), named.items(), strict=True):
                try:
                    given = held(name, capability)
                    if not _is_revoked_by(providers[name], name):
                        given = self.revocable.wrap(account, given)
                    item.name, item.client = name, given
                    # A leash has no such method, and a copy on another node would escape its rules.
                    if name == "store" and hasattr(type(given), "_session_origin"):
                        builder.local.store_origin = given._session_origin()  # noqa: SLF001 - `kv` is above
                except EncodeError as error:
                    raise LocalError(
                        f"{type(providers[name]).__name__} provides an invalid capability {name!r}: {error}; "
                        "wrap a Python function or object in `wetware.exported`"
                    ) from error
        return builder

    def _restrict_capability(self, account: PeerId, grant: Grant, name: str, capability: Any) -> Any:
        """Let the node's extensions restrict a capability, and return the restricted capability."""
        given = capability
        for extension in self._guests().extensions:
            capability = extension.restrict_capability(account, grant, name, capability)
        # Without this, a node that runs without the feature would ignore the rules and grant everything.
        if name in grant.leashes and given is not None and capability is given:
            raise LocalError(
                f"the policy restricts {name!r} with a leash, "
                "but the leashes feature is disabled on this node"
            )
        return capability

    def check_policy(self, policy: Policy) -> None:
        """Raise `LocalError` if an extension rejects a policy."""
        for extension in self._guests().extensions:
            extension.check_policy(policy)

    def use_policy(self, policy: Policy, disconnect: Callable[[PeerId, str], None]) -> None:
        """Switch to another login policy, and revoke and disconnect every account that loses a capability."""
        self.check_policy(policy)  # first, because a revocation cannot be undone
        counts = self._guests().process_counts()
        for account in {*self._active, *self._policy.accounts, *counts}:
            old, new = self._policy.grant_of(account), policy.grant_of(account)
            if old is not None and (new is None or not new.covers(old)):
                why = f"the policy of this node has changed, and grants less to the account {account}"
                if counts.get(account):
                    log.warning("%s: ending its processes (%d)", why, counts[account])
                self._guests().revoke(account, why)
                disconnect(account, why)
        previous = copy.copy(self._policy)
        self._policy.update(policy)
        self.warn_about_policy()
        for extension in self._guests().extensions:
            with log_extension_errors(extension, "policy_changed"):
                extension.policy_changed(previous)

    def warn_about_policy(self) -> None:
        """Log tenants without isolation, and grants that neither the core nor an extension provides.

        Such grants are not errors: nodes with different extensions can share a policy, and `Cluster.extras`
        can get more entries later.
        """
        known = CORE_GRANTS.union(self._extras, *(each.grants for each in self._guests().extensions))
        grants = self._policy.default, *self._policy.accounts.values()
        names = {name for grant in grants if grant is not None for name in grant.names}
        if unknown := describe_unknown_grants(sorted(names), known):
            log.warning("the policy has a grant that this node does not know: %s", unknown)
        if tenants := self._policy.tenants_in_shared_mode():
            log.warning("%s: %s", *describe_shared_tenants(tenants))

    def blob_rights(self, account: str) -> BlobRights:
        """Return the blob permissions that the current policy gives an account.

        An account that may not log in can read only its own blobs.
        """
        try:
            return BlobRights.from_grant(account, self._policy.decide(PeerId.parse(account)))
        except WetwareError:
            return (
                BlobRights.for_shared_blobs(account)
                if account == str(self._local[0])
                else BlobRights(Principal(account))
            )

    def prepare_capability(
        self, account: PeerId, grant: Grant, name: str, prepare: Callable[[Any], None]
    ) -> Any:
        """Create an additional capability for an account, and call `prepare` on it before any wrapping.

        The capability is then wrapped in the policy's revocable proxy (leash), if any. Raises `RemoteError`
        if the policy does not grant the capability.
        """
        if name not in grant or name not in self._extras:
            raise RemoteError(f"this node has granted no {name!r} to this account")
        made = self._extras[name](account)
        prepare(made)
        return self._restrict_capability(account, grant, name, made)

    def peering(self, account: PeerId, links: RelayLinks | None = None) -> PeeringServer:
        """Return the node-to-node `Peering` capability for another node that has logged in.

        That node can request sessions on behalf of its accounts. Each such session gets only what this node's
        policy grants to the account.
        """

        def session_for(who: PeerId, for_program: bool) -> Session_Builder:
            session = self.make(who, self._policy.decide(who), introduced=True, for_program=for_program)
            if origin := session.local.store_origin:
                session.local.store_origin = f"{origin} {account}"  # that node can revoke the session too
            return session

        return PeeringServer(self._guests(), account, session_for, links)


def _is_revoked_by(extension: Extension, name: str) -> bool:
    """Return whether the provider of a capability is responsible for revoking it."""
    if isinstance(extension, ClusterServices):  # the other names are the application's `Cluster.extras`
        return name in CORE_GRANTS or name.startswith("volume:")
    return type(extension).revoke is not Extension.revoke


def _is_for_programs(extension: Extension, name: str) -> bool:
    return any(
        name.startswith(each) if each.endswith(":") else name == each for each in extension.for_programs
    )


def _get_capabilities(
    extension: Extension, account: PeerId, grant: Grant, *, introduced: bool
) -> Mapping[str, Any]:
    """Call `Extension.capabilities`, and name the extension if the call fails unexpectedly."""
    method = f"{type(extension).__name__}.capabilities"
    try:
        provided: object = extension.capabilities(account, grant, introduced=introduced)
    except WetwareError:
        raise
    except Exception as error:
        # The client receives the message below, so the error's own text goes only to the log.
        log.exception("%s failed", method)
        raise LocalError(f"{method} failed with {type(error).__name__}: see the node's log") from error
    if not isinstance(provided, Mapping):
        raise LocalError(f"{method} must return a dict, not {type(provided).__name__}")
    return provided
