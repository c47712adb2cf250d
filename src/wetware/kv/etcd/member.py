"""The gRPC channel to one etcd member, with its login, and the translation of etcd's errors."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar

from wetware.base.distribution.extras import extra_command
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError, WetwareError
from wetware.kv.core.transaction import CompactedError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.kv.etcd.address import EtcdAddress

__all__ = ["LeaseExistsError", "Member", "NotSentError", "check_setup", "import_etcd_libraries"]

T = TypeVar("T")

MAX_RESPONSE_BYTES: Final = 64 << 20
MAX_LOGINS_PER_CALL: Final = 3
_GRPC_CHANNEL_OPTIONS: Final = (
    ("grpc.max_receive_message_length", MAX_RESPONSE_BYTES),
    # A shared subchannel would hand a dead connection on to the channel that replaces it.
    ("grpc.use_local_subchannel_pool", 1),
    # By default gRPC waits up to two minutes between attempts, and leases last seconds.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
)
_EXPIRED_LOGIN_MESSAGES: Final = ("auth token", "user name is empty", "revision of auth store is old")
_UNAVAILABLE_CODES: Final = ("UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED", "UNKNOWN")


class NotSentError(BrokenError):
    """The member did not process the request, so even a write can be retried."""


class LeaseExistsError(RemoteError):
    """etcd already has a lease with the requested id."""


def import_etcd_libraries() -> tuple[Any, Any]:
    """Import gRPC and etcd's messages. Raises `LocalError` if they are not installed."""
    try:
        import aetcd.rpc  # type: ignore[import-untyped]  # the package has no types
        import grpc.aio  # type: ignore[import-untyped]  # the package has no types
    except ImportError:
        raise LocalError(
            f"the etcd backend requires the optional 'etcd' extra: {extra_command('etcd')}"
        ) from None
    return grpc, aetcd.rpc


def check_setup(address: EtcdAddress) -> None:
    """Raise `LocalError` if a TLS file is unreadable or the client library is missing."""
    for path in filter(None, address.tls or ()):
        _read_file(path)
    import_etcd_libraries()


class Member:
    """The connection to an etcd member. Each member has its own channel, so TLS verifies its host name.

    Attributes:
        metadata: the gRPC metadata that each request must carry.
    """

    def __init__(self, endpoint: str, address: EtcdAddress) -> None:
        self.endpoint = endpoint
        self._address = address
        self._grpc, self._rpc = import_etcd_libraries()
        self._token = ""  # stays empty while etcd has authentication disabled
        self._login_count = 0
        self._login_lock = asyncio.Lock()
        self.open()

    def open(self) -> None:
        """Create a new channel; the caller closes the previous one. Certificates are read again."""
        target = f"dns:///{self.endpoint}"
        if self._address.tls is None:
            self.channel = self._grpc.aio.insecure_channel(target, options=_GRPC_CHANNEL_OPTIONS)
        else:
            ca, certificate, key = (_read_file(path) if path else None for path in self._address.tls)
            credentials = self._grpc.ssl_channel_credentials(ca, key, certificate)
            self.channel = self._grpc.aio.secure_channel(target, credentials, options=_GRPC_CHANNEL_OPTIONS)
        self.kv = self._rpc.KVStub(self.channel)
        self.leases = self._rpc.LeaseStub(self.channel)
        self.watches = self._rpc.WatchStub(self.channel)

    @property
    def connected(self) -> bool:
        """Whether the channel has an established connection."""
        return self.channel.get_state() is self._grpc.ChannelConnectivity.READY

    @property
    def metadata(self) -> tuple[tuple[str, str], ...]:
        """The request metadata: the login token, and a flag that makes a leaderless member fail fast."""
        return ("hasleader", "true"), *([("token", self._token)] if self._token else [])

    async def call(self, request: Callable[[Member], Awaitable[T]]) -> T:
        """Make a request, logging in first if needed. etcd rejects a stale token before it applies anything.

        Raises:
            BrokenError: the member is unavailable.
            WetwareError: etcd rejected the request or the login.
        """
        logins, stale = 0, 0
        while True:
            if self._address.user is not None and self._login_count == stale:
                await self._log_in(stale, *self._address.user)
            stale, had_token = self._login_count, bool(self._token)
            try:
                return await request(self)
            except self._grpc.aio.AioRpcError as error:
                expired = any(text in (error.details() or "") for text in _EXPIRED_LOGIN_MESSAGES)
                # Once authentication is enabled, etcd takes a client certificate's name as the user.
                expired |= not had_token and error.code().name == "PERMISSION_DENIED"
                logins += 1
                if not expired or self._address.user is None or logins > MAX_LOGINS_PER_CALL:
                    raise _translate_error(error) from None

    async def _log_in(self, stale: int, name: str, password: str) -> None:
        async with self._login_lock:  # hashing a password takes etcd 0.1 s: do it once for all callers
            if self._login_count != stale:
                return
            request = self._rpc.AuthenticateRequest(name=name, password=password)
            try:
                self._token = (await self._rpc.AuthStub(self.channel).Authenticate(request)).token
            except self._grpc.aio.AioRpcError as error:
                if error.code().name in _UNAVAILABLE_CODES:
                    raise NotSentError(error.details()) from None
                if "authentication is not enabled" not in (error.details() or ""):
                    raise LocalError(
                        f"etcd at {self.endpoint} rejected the login of {name!r}: {error.details()}"
                    ) from None
                self._token = ""
            self._login_count += 1


def _translate_error(error: Any) -> WetwareError:
    code, details = error.code().name, error.details() or ""
    if code == "NOT_FOUND" and "lease" in details:
        return RemoteError("the lease has ended: its keys may now belong to another holder")
    if "lease already exists" in details:
        return LeaseExistsError(details)
    if "has been compacted" in details:
        return CompactedError("etcd has compacted the requested revision: read the items again")
    if code == "RESOURCE_EXHAUSTED":
        remedy = ": run `etcdctl compact`, `etcdctl defrag` and `etcdctl alarm disarm`, and start etcd with "
        remedy += "--auto-compaction-retention=1h or a larger --quota-backend-bytes"
        return LimitError(
            f"etcd rejected the request: {details}{remedy * ('space' in details)}", limit="store"
        )
    if details == "etcdserver: no leader":
        return NotSentError(details)
    if code in _UNAVAILABLE_CODES:
        return BrokenError(details)
    return RemoteError(f"etcd rejected the request: {details}")


def _read_file(path: str) -> bytes:
    try:
        return Path(path).read_bytes()
    except OSError as error:
        raise LocalError(f"cannot read {path}: {error.strerror}") from None
