"""Checks work against this node's policy before the node claims it, so that a refusal causes no writes."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from wetware.base.limit_table import non_default, resolve
from wetware.errors import LocalError, WetwareError
from wetware.host.required_isolation import check_kernel_provides
from wetware.process.reasons import amount
from wetware.sandbox.run import with_default_limits
from wetware.serving.core.addresses import command_that_grants
from wetware.serving.settings import Serve
from wetware.spawn.node_support import SERVE_GRANT
from wetware.wasm.limits import Limits
from wetware.work.core.records import READ_ONLY_SUFFIX
from wetware.work.core.waiting import RefusedError
from wetware.work.node.grants import capability_for_grant
from wetware.work.node.secret_store import SECRETS_GRANT, describe_missing
from wetware.work.stored_spec import stored_options

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.cluster.keys.identity import PeerId
    from wetware.spawn.options import Options
    from wetware.work.node.names import Accounts, AccountSession

__all__ = ["AdmissionControl", "limits_for_work"]

SESSION_REUSE_SECONDS: Final = 1.0
"""How long an account's jobs share one session. Creating a session takes as long as a small job."""


def limits_for_work(asked: Limits, allowed: Limits) -> Limits:
    """Return the limits for a run under a policy. Raises `RefusedError` if it asks for too much."""
    defaults = with_default_limits(asked).as_dict()
    return Limits.of(resolve(non_default(asked.given), defaults, allowed.as_dict(), _above_policy))


def _above_policy(name: str, wanted: float, maximum: float) -> RefusedError:
    return RefusedError(
        f"the {name} limit of {amount(name, wanted)} is above the {amount(name, maximum)} that this "
        f"node allows: ask for less, or raise `limits = {{ {name} = … }}` in the node's policy"
    )


class _RecentSession(NamedTuple):
    """A cached session that an account's jobs share.

    `admitted` has the record's arguments, the options and the limits of each queue that the policy admits.
    """

    session: AccountSession
    policy_revision: int
    admitted: dict[str, tuple[Mapping[str, object], Options, Limits]]


class AdmissionControl:
    """Decides whether this node accepts a piece of work, based on its account and its arguments.

    A refusal raises `RefusedError`.

    Args:
        accounts: the rights of accounts on this node.
        open_session: creates an account's session.
    """

    def __init__(self, accounts: Accounts, open_session: Callable[[Accounts, str], AccountSession]) -> None:
        self._open_session = open_session
        self._accounts = accounts
        self._revoked: dict[tuple[str, int], str] = {}
        self._recent: dict[str, _RecentSession] = {}

    def revoke(self, account: PeerId, why: str) -> None:
        """Refuse the work of an account until the policy is reloaded."""
        self._revoked[str(account), self._accounts.policy_revision] = why
        self._recent.pop(str(account), None)

    def create_session(self, account: str) -> AccountSession:
        """Return a new session of an account."""
        if why := self._revoked.get((account, self._accounts.policy_revision)):
            raise RefusedError(why)
        try:
            return self._open_session(self._accounts, account)
        except WetwareError as error:
            raise RefusedError(str(error)) from None

    def recent_session(self, account: str) -> AccountSession:
        """Return a cached session for an account, which may be shared with the account's other jobs."""
        return self._recent_session(account).session

    def _recent_session(self, account: str) -> _RecentSession:
        recent, revision = self._recent.get(account), self._accounts.policy_revision
        if recent is None or recent.policy_revision != revision:
            recent = self._recent[account] = _RecentSession(self.create_session(account), revision, {})
            asyncio.get_running_loop().call_later(SESSION_REUSE_SECONDS, self._recent.pop, account, None)
        return recent

    def check_queue(self, queue: str, spec: Mapping[str, object]) -> tuple[Options, Limits]:
        """Call `check_record`, caching the result until `spec`, the policy or the session changes."""
        account = queue.split("/")[1]
        admitted = self._recent_session(account).admitted
        if queue not in admitted or admitted[queue][0] is not spec:
            admitted[queue] = spec, *self.check_record(account, spec)
        return admitted[queue][1:]

    def check_record(self, account: str, spec: Mapping[str, object]) -> tuple[Options, Limits]:
        """Call `check_grants` for the arguments of a record. Also return its `stored_options`."""
        try:
            options = stored_options(spec)
        except WetwareError as error:
            raise RefusedError(str(error)) from None
        return options, self.check_grants(account, options)

    def check_grants(self, account: str, options: Options) -> Limits:
        """Check that this node grants the account everything that the work's options require.

        Return the limits for a run.
        """
        session = self.recent_session(account)
        try:
            grant = self._accounts.grant_of(account)
            if grant.packages is not None and options.packages:
                from wetware.packages import index_wheels  # it loads the code that runs pip

                index_wheels.check_requirements(packages := cast("list[str]", options.packages))
                index_wheels.check_allowed(packages, grant.packages)
            session.executor  # noqa: B018 - raises if it is not granted
            check_kernel_provides(grant.isolation)
            if options.network:
                session.network  # noqa: B018 - as above
            if options.cap_store:
                session.cap_store  # noqa: B018 - as above
            for directory in cast("Mapping[str, object]", options.dirs or {}).values():
                if isinstance(directory, str):
                    session.volume(directory.removesuffix(READ_ONLY_SUFFIX))
            for held in (options.grants or {}).values():
                capability_for_grant(session, held)
            asked = Limits.of(options.limits)
        except WetwareError as error:
            raise RefusedError(str(error)) from None
        if (options.secrets or options.secret_headers) and SECRETS_GRANT not in grant:
            raise RefusedError(
                f"this node does not grant {SECRETS_GRANT!r} to this account: "
                "add that grant to the node's policy"
            )
        if isinstance(settings := options.serve, Serve):
            if SERVE_GRANT not in grant:
                raise RefusedError(
                    f"this node does not grant {SERVE_GRANT!r} to this account: "
                    "add that grant to the node's policy"
                )
            if not self._accounts.may_serve(settings):
                raise RefusedError(
                    f"this node does not grant the address {settings.address}: start it with "
                    f"`{command_that_grants(settings.address)}`"
                )
        return limits_for_work(asked, Limits.of(grant.limits.per_process))

    async def refusal_reason(self, account: str, spec: Mapping[str, object]) -> str:
        """Call `refusal_of` for the arguments of a record."""
        try:
            return await self.refusal_of(account, stored_options(spec))
        except LocalError as error:
            return str(error)
        except (AttributeError, LookupError, TypeError, ValueError) as error:  # the account wrote the spec
            return f"invalid arguments: {error}"

    async def refusal_of(self, account: str, options: Options) -> str:
        """Return why this node would refuse work with these options, or "" if it would accept it."""
        try:
            self.check_grants(account, options)
            for names in (options.secrets or {}, *(options.secret_headers or {}).values()):
                for name in names.values():
                    if not await self._accounts.has_secret(account, name):
                        return describe_missing(account, name)
        except (RefusedError, LocalError) as error:
            return str(error)
        return ""

    def may_approve(self, account: str, person: str) -> bool:
        """Return whether `person` is an account that may answer questions from the functions of `account`."""
        return self._accounts.may_approve(account, person)
