"""Exchanges tokens for sessions, and ends the sessions of revoked tokens.

Invariants:

1. A session is opened only after a linearizable read of its token's record.
2. All capabilities of a session are behind a membrane, so revoking it also cancels the calls in progress.
3. A node that cannot read the store ends all sessions, because it could be missing a revocation. So a session
   outlives its token by at most `MAX_UNCONFIRMED_SECONDS` in which the node ran.
4. After a stall, the node reads the store again before it decides. New calls wait for that read.
5. A visitor's session has only the ports of one sandbox. Without a token, it ends likewise once the sandbox's
   template no longer allows public ports.

Tests: `tests/tokens/`.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import time
from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.accounts.work_session import WorkSession
from wetware.capnp.rpc.membrane import Membrane
from wetware.cluster.keys.identity import PeerId
from wetware.errors import BrokenError, LocalError, NodeStoppingError, OutcomeUnknownError, WetwareError
from wetware.kv.internal_records import InternalRecords
from wetware.tokens.agent_methods import AgentMethods
from wetware.tokens.credentials import Credential, TokenRecord
from wetware.tokens.directories import PRIVATE_PREFIX, reference_directories
from wetware.tokens.methods import MethodServer
from wetware.tokens.preparation import prepare_templates
from wetware.tokens.registry import Registry
from wetware.tokens.session import TokenSession, wait_until_revoked
from wetware.tokens.stalls import RunningClock
from wetware.tokens.template_users import template_users
from wetware.tokens.work import TokenWork
from wetware.work.secrets import Secrets

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.cluster.core.policy import Policy
    from wetware.kept.extension import KeptExtension
    from wetware.kv.cluster_store import ClusterStore
    from wetware.schema.gateway_capnp import Gateway_OpenResults_Fields, Gateway_VisitResults_Fields
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.server import NodeBlobs
    from wetware.tokens.methods import Methods
    from wetware.work.extension import WorkExtension

__all__ = ["TokenService"]

CHECK_INTERVAL_SECONDS: Final = 0.5
MAX_UNCONFIRMED_SECONDS: Final = 4.0
REPORT_LIFETIME_SECONDS: Final = 15.0
MAX_REPORTS: Final = 256
_RETRY_SECONDS: Final = 0.05
_UNCONFIRMED: Final = "the node cannot reach the store to check the token: retry later"


class _Use(NamedTuple):
    """The use of a token through the gateways of one account. An embedded gateway has no account.

    For the visitors of public sandboxes, `token` is empty, and `template` is that of their sandboxes.
    """

    gateway: PeerId | None
    token: str
    account: PeerId
    template: str = ""


class TokenService:
    """The token sessions of one node.

    Args:
        store: the cluster's store.
        policy: the login policy.
        work: has the rights of accounts on this node.
        kept: the node's sandboxes, and its queue.
        blobs: the node's blobs.
    """

    def __init__(
        self,
        store: ClusterStore,
        policy: Policy,
        work: WorkExtension,
        kept: KeptExtension,
        blobs: NodeBlobs[PeerId],
    ) -> None:
        self.registry = Registry(store, policy)
        self._policy = policy
        self._work, self._accounts = work, work.accounts
        self._kept, self._sandboxes = kept, kept.for_token
        self._blobs = blobs
        self._membranes: dict[_Use, Membrane] = {}
        self._sessions: dict[PeerId, tuple[int, WorkSession]] = {}
        self._reports: dict[str, tuple[float, Mapping[str, object]]] = {}
        self._watching: asyncio.Task[None] | None = None
        self._preparing: asyncio.Task[None] | None = None
        self._confirmed = 0.0  # when the last read of all tokens in use began
        self._held_calls: list[asyncio.Future[None]] | None = None
        self._is_closed = False
        self._store = store
        self._upgrading = asyncio.create_task(self._upgrade_templates())

    async def _upgrade_templates(self) -> None:
        """Replicate the directories of the templates that an earlier version has stored."""
        if self._store.exists:  # a read would create it
            with contextlib.suppress(WetwareError):  # the next backup or change of a template repeats it
                await self.reference_directories()

    async def reference_directories(self) -> list[BlobCid]:
        """See `directories.reference_directories`."""
        records = InternalRecords(self._store.service)
        return await reference_directories(records, self._blobs, self.registry.templates)

    def prepare_templates(self, account: PeerId) -> None:
        """Start to load the built-in templates under an account's policy, unless that has been done."""
        if self._preparing is None:
            self._preparing = asyncio.create_task(prepare_templates(self.registry, self._kept, str(account)))

    async def open(self, gateway: PeerId | None, text: str) -> Gateway_OpenResults_Fields:
        """Return the session of a credential, or no fields if it is invalid."""
        credential = Credential.parse(text)
        confirmed, use = await self._check_token(gateway, credential)
        if use is None or credential.is_for_ports:
            return {}
        account = use.account
        methods: Methods = {"ended": wait_until_revoked}
        if not credential.sandbox:
            node = partial(self._session_of, account)
            # Not `has_name`: without a policy file, each token could then answer every person's requests.
            work = TokenWork(node, partial(self._policy.has_own_name, account))
            agent = AgentMethods(account, self.registry, self._sandboxes(account, ""), self._blobs)
            methods = {
                **TokenSession(account, node, self.registry, self._kept).methods(),
                **work.methods(),
                **agent.methods(),
            }
        membrane = self._membrane_of(use, confirmed)
        return {
            "account": str(account),
            "methods": membrane.wrap(MethodServer(lambda: methods)),
            "sandboxes": membrane.wrap(self._sandboxes(account, credential.sandbox)),
        }

    async def visit(self, gateway: PeerId | None, text: str, sandbox: str) -> Gateway_VisitResults_Fields:
        """Return a visitor's session, or no fields if the credential does not open this sandbox."""
        if not text:
            confirmed, use = await self._check_public(gateway, sandbox)
        elif sandbox and (credential := Credential.parse(text)).sandbox == sandbox:
            confirmed, use = await self._check_token(gateway, credential)
        else:
            return {}
        if use is None:
            return {}
        membrane = self._membrane_of(use, confirmed)
        return {
            "account": str(use.account),
            "methods": membrane.wrap(MethodServer(lambda: {"ended": wait_until_revoked})),
            "ports": membrane.wrap(self._kept.ports_for_visitors(use.account, sandbox)),
        }

    async def _check_token(self, gateway: PeerId | None, credential: Credential) -> tuple[float, _Use | None]:
        """Return when the check began, and the credential's use if it is valid."""
        confirmed, found = await self._find_token(credential.token)
        if not found or not credential.matches(found[0]):
            return confirmed, self._if_admitted(None)
        return confirmed, self._if_admitted(_Use(gateway, credential.token, PeerId.parse(found[0].account)))

    async def _check_public(self, gateway: PeerId | None, sandbox: str) -> tuple[float, _Use | None]:
        """Like `_check_token`, for a visitor without one."""
        found = await self._kept.keeper().index.find_public(sandbox)
        use = found and _Use(gateway, "", PeerId.parse(found[0]), found[1])
        return time.monotonic(), self._if_admitted(use if use and await self._is_public(use) else None)

    def _if_admitted(self, use: _Use | None) -> _Use | None:
        if self._is_closed:
            raise NodeStoppingError
        return None if use is None or self._policy.grant_of(use.account) is None else use

    async def _is_public(self, use: _Use) -> bool:
        try:
            template = await self.registry.template(str(use.account), use.template)
        except LocalError:  # it is removed, no longer permitted, or unreadable
            return False
        return template.sandbox.public_ports

    def _membrane_of(self, use: _Use, confirmed: float) -> Membrane:
        membrane = self._membranes.setdefault(use, Membrane(self._hold_if_unconfirmed))
        if self._watching is None or self._watching.done():
            self._confirmed = confirmed
            self._watching = asyncio.create_task(self._watch(), name="tokens")
        return membrane

    async def _find_token(self, token: str) -> tuple[float, list[TokenRecord]]:
        """Return when the read began, and the token's record if it has one."""
        with RunningClock() as clock:
            deadline = clock.time() + MAX_UNCONFIRMED_SECONDS
            while (left := deadline - clock.time()) > 0:
                began = time.monotonic()
                with contextlib.suppress(TimeoutError, WetwareError):
                    async with asyncio.timeout(left):
                        found = await self.registry.find_tokens([token])
                    if time.monotonic() - began < MAX_UNCONFIRMED_SECONDS:
                        return began, found
                if not clock.stalled_seconds:
                    break
                await asyncio.sleep(_RETRY_SECONDS)
        raise BrokenError(_UNCONFIRMED)

    def _session_of(self, account: PeerId) -> WorkSession:
        known = self._sessions.get(account)
        if known is None or known[0] != self._policy.revision:
            known = self._sessions[account] = self._policy.revision, WorkSession(self._accounts, str(account))
        return known[1]

    async def _watch(self) -> None:
        try:
            with RunningClock() as clock:
                deadline = self._confirmed + MAX_UNCONFIRMED_SECONDS
                while self._membranes and (left := deadline - clock.time()) > 0:
                    with contextlib.suppress(TimeoutError, WetwareError):  # an election need end no session
                        async with asyncio.timeout(left):
                            due = self._confirmed + CHECK_INTERVAL_SECONDS - time.monotonic()
                            await asyncio.sleep(max(due, _RETRY_SECONDS))
                            began, running = time.monotonic(), clock.time()
                            await self._end_stale_sessions()
                        self._confirmed, deadline = began, running + MAX_UNCONFIRMED_SECONDS
                        if self._is_confirmed():
                            self._release_calls()
        finally:
            self._end(lambda _: True, _UNCONFIRMED)
            self._held_calls = None

    def _is_confirmed(self) -> bool:
        return time.monotonic() < self._confirmed + MAX_UNCONFIRMED_SECONDS

    def _hold_if_unconfirmed(self, _: object) -> asyncio.Future[None] | None:
        """Delay a call after a stall, or a token that was revoked meanwhile could still start work."""
        if self._held_calls is None:
            if self._is_confirmed():
                return None
            self._held_calls = []
        self._held_calls.append(asyncio.get_running_loop().create_future())
        return self._held_calls[-1]

    def _release_calls(self) -> None:
        held, self._held_calls = self._held_calls, [] if self._held_calls else None
        if held:
            for each in held:
                if not each.done():
                    each.set_result(None)
            # Until these have been passed on, new calls wait too, or they would overtake them.
            asyncio.get_running_loop().call_soon(self._release_calls)

    async def _end_stale_sessions(self) -> None:
        tokens = {use.token for use in self._membranes if use.token}
        revoked = tokens - {record.id for record in await self.registry.find_tokens(list(tokens))}
        self._end_revoked(revoked)
        private = {use for use in list(self._membranes) if not use.token and not await self._is_public(use)}
        self._end(private.__contains__, "the sandbox's ports are no longer public", "token-revoked")
        unused = {use for use, each in self._membranes.items() if not each.size and not each.under_way}
        self._end(unused.__contains__, "the session was released")

    def _end_revoked(self, tokens: set[str]) -> None:
        reason = "the token was revoked: ask the operator for a new one"
        self._end(lambda use: use.token in tokens, reason, "token-revoked")

    def _end(self, selects: Callable[[_Use], bool], reason: str, code: str = "") -> None:
        for use in list(filter(selects, self._membranes)):
            membrane = self._membranes.pop(use)
            membrane.revocation_code = code
            membrane.revoke(reason)
        for account in self._sessions.keys() - {use.account for use in self._membranes}:
            del self._sessions[account]

    def revoke_account(self, account: PeerId, reason: str) -> None:
        """End the sessions that act as an account, and those that it has opened as a gateway."""
        self._end(lambda use: account in (use.account, use.gateway), reason)

    async def purge(self, account: PeerId) -> None:
        """Revoke all tokens of an account, and drop the references of templates to its blobs."""
        for record in await self.registry.tokens():
            if record.account == str(account):
                await self._revoke(record.id)
        records = InternalRecords(self._store.service)
        async for item in records.items(f"{PRIVATE_PREFIX}{account}/"):
            await records.delete(item.key)

    async def close(self) -> None:
        """End all sessions."""
        self._is_closed = True
        self._end(lambda _: True, "the node is stopping: retry later", OutcomeUnknownError.error_code)
        for task in filter(None, (self._watching, self._upgrading, self._preparing)):
            task.cancel()
            await asyncio.wait([task])

    def report(self, url: str, counts: Mapping[str, int]) -> None:
        """Remember that a gateway is alive."""
        self._reports.pop(url, None)
        self._reports[url] = time.monotonic() + REPORT_LIFETIME_SECONDS, {"url": url, **counts}
        if len(self._reports) > MAX_REPORTS:
            del self._reports[next(iter(self._reports))]

    def operator_methods(self) -> Methods:
        """Return the methods that `TokenAdmin` calls."""
        return {
            "add_token": self._add_token,
            "tokens": self._tokens,
            "revoke": self._revoke,
            "set_template": self._set_template,
            "templates": self._templates,
            "remove_template": self._remove_template,
            "template_users": self._template_users,
            "gateways": self._gateways,
            "set_secret": self._set_secret,
            "secret_names": self._secret_names,
            "remove_secret": self._remove_secret,
            "accept_volume": self._work.volume_bindings().accept,
        }

    def _peer_of(self, account: str) -> PeerId:
        try:
            return self._policy.names.get(account) or PeerId.parse(account)
        except LocalError:
            raise LocalError(
                f"the account {account!r:.80} is neither a peer id nor a name in this node's policy: "
                "copy it from `ww token ls`, or choose another node with --ns or --peer"
            ) from None

    async def _add_token(self, name: str, account: str, digest: str, verifier: str) -> str:
        peer = self._peer_of(account)
        if self._policy.grant_of(peer) is None:
            raise LocalError(f"the policy does not admit the account {peer}: choose one with --account")
        if not re.fullmatch(r"[0-9a-f]{64}", digest):
            raise LocalError("invalid hash of a token: use SHA-256, in hexadecimal")
        record = TokenRecord(name, str(peer), time.time(), digest, str(PeerId.parse(verifier)))
        await self.registry.add_token(record)
        return record.account

    async def _tokens(self) -> object:
        return [asdict(record) for record in await self.registry.tokens()]

    async def _revoke(self, token: str) -> bool:
        existed = await self.registry.remove_token(token)
        self._end_revoked({token})
        return existed

    async def _set_template(self, name: str, table: dict[str, object]) -> None:
        await self.registry.set_template(name, table)
        await self.reference_directories()

    async def _remove_template(self, name: str) -> bool:
        existed = await self.registry.remove_template(name)
        await self.reference_directories()
        return existed

    def _secrets_of(self, account: str) -> Secrets:
        return Secrets.at(self._work.secrets.for_account(self._peer_of(account)))

    async def _set_secret(self, account: str, name: str, value: str) -> None:
        peer = str(self._peer_of(account))
        if all(each.account != peer for each in await self.registry.tokens()):  # a mistake would go unnoticed
            raise LocalError(f"the account {peer} has no token: copy an account from `ww token ls`")
        await self._secrets_of(account).set(name, value)

    async def _secret_names(self, account: str) -> object:
        return await self._secrets_of(account).names()

    async def _remove_secret(self, account: str, name: str) -> None:
        await self._secrets_of(account).remove(name)

    async def _templates(self) -> object:
        return await self.registry.templates()

    async def _template_users(self) -> object:
        return await template_users(self._store, self.registry, self._work)

    async def _gateways(self) -> object:
        return [report for expires, report in self._reports.values() if expires > time.monotonic()]
