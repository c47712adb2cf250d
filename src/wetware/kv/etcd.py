"""The engine that keeps a store in an existing etcd: `etcd://HOST:PORT`.

    etcd://[NAME:PASSWORD@]HOST:PORT[,HOST:PORT…][?ca=FILE&cert=FILE&key=FILE]

Rules that hold here:

1. Keys lie below `wetware/NAMESPACE/` in etcd, so that other programs can use the same etcd.
2. A lease's number is a revision of etcd, taken by a write of its own, and is the lease's id there, too:
   numbers grow, as with the embedded engine.
3. This node keeps the leases of its holders alive. If the node dies, they end after their seconds: etcd does
   not notice the end of a node at once.
4. Where there is a name and a password, this node logs in before its first call, and anew once etcd does not
   know the login any more. Without that, etcd takes the name from the certificate (test_etcd_access.py).
5. A call of `events` goes on with the stream that has answered the call before, so that an event takes no
   further round trip.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self
from urllib.parse import parse_qs, unquote, urlsplit

from wetware.errors import BrokenError, LimitError, LocalError, OutcomeUnknownError, RemoteError
from wetware.kv.core.transaction import Committed, CompactedError, Event, Item

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.kv.core.transaction import Lease, Transaction

__all__ = ["EtcdEngine", "EtcdPlace"]

TIMEOUT: Final = 10.0
LARGEST_ANSWER: Final = 64 << 20
"""The most bytes of an answer; a page that is larger is asked for again with fewer items."""
IDLE: Final = 30.0
"""Seconds for which a stream of events waits for the next question."""
IDLE_STREAMS: Final = 256
"""The most streams that wait so; the oldest one ends for a further one."""


class EtcdPlace(NamedTuple):
    """The address of an etcd, with the login and the certificates for it.

    Attributes:
        endpoints: the addresses of the etcd's members, `HOST:PORT` each.
        user: the name and password; None without a login.
        tls: the files of the certificate authority, of this client's certificate and of its key; None: no
            TLS.
    """

    endpoints: tuple[str, ...]
    user: tuple[str, str] | None = None
    tls: tuple[str, str, str] | None = None

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse an address.

        Raises:
            LocalError: the text is no address of an etcd.
        """
        parts = urlsplit(text)
        user, at, hosts = parts.netloc.rpartition("@")
        endpoints = tuple(host if ":" in host else f"{host}:2379" for host in hosts.split(",") if host)
        asked = parse_qs(parts.query)
        if parts.scheme != "etcd" or not endpoints or parts.path not in ("", "/") or asked.keys() - {*_FILES}:
            raise LocalError(
                f"{text!r} names no etcd: write etcd://HOST:2379, or several with commas between"
            )
        name, _, password = user.partition(":")
        files = tuple(asked.get(name, [""])[0] for name in _FILES)
        return cls(
            endpoints,
            (unquote(name), unquote(password)) if at else None,
            (files[0], files[1], files[2]) if any(files) else None,
        )


_FILES: Final = ("ca", "cert", "key")


class EtcdEngine:
    """A store in etcd; an `Engine`.

    Args:
        place: the address of the etcd.
        ns: the namespace of the cluster.
    """

    def __init__(self, place: EtcdPlace, ns: str) -> None:
        try:
            import aetcd.rpc  # type: ignore[import-untyped]  # the package has no types
            import grpc.aio  # type: ignore[import-untyped]  # the package has no types
        except ImportError:
            raise LocalError("a store in etcd needs the extra 'etcd': pip install 'wetware[etcd]'") from None
        self._rpc: Any = aetcd.rpc
        self._grpc: Any = grpc
        self._place = place
        self._root = f"wetware/{ns}/".encode()
        target = "ipv4:" + ",".join(place.endpoints) if len(place.endpoints) > 1 else place.endpoints[0]
        options = [("grpc.max_receive_message_length", LARGEST_ANSWER)]
        if place.tls is None:
            self._channel = grpc.aio.insecure_channel(target, options=options)
        else:
            ca, certificate, key = (_read(path) if path else None for path in place.tls)
            credentials = grpc.ssl_channel_credentials(ca, key, certificate)
            self._channel = grpc.aio.secure_channel(target, credentials, options=options)
        self._kv = self._rpc.KVStub(self._channel)
        self._leases = self._rpc.LeaseStub(self._channel)
        self._metadata: tuple[tuple[str, str], ...] = ()
        self._held: dict[int, asyncio.Task[None]] = {}
        self._idle: dict[Any, tuple[tuple[str, int], asyncio.TimerHandle]] = {}
        """The streams that have answered, each with its prefix and the revision after which it goes on."""

    async def close(self) -> None:
        """End the connection; the leases of this node's holders end after their seconds."""
        for task in self._held.values():
            task.cancel()
        for stream in list(self._idle):
            self._drop(stream)
        await self._channel.close()

    # --- calls
    async def _call(self, method: Any, request: Any, *, changes: bool = False) -> Any:
        """Call a method of etcd, and translate its errors to wetware's."""
        codes = self._grpc.StatusCode
        if self._place.user is not None and not self._metadata:
            await self._log_in()
        for attempt in range(2):
            try:
                return await method(request, timeout=TIMEOUT, metadata=self._metadata)
            except self._grpc.aio.AioRpcError as error:
                code, said = error.code(), error.details() or ""
                if attempt == 0 and self._place.user is not None and _wants_login(code, said, codes):
                    await self._log_in()
                    continue
                if code is codes.NOT_FOUND and "lease" in said:
                    raise RemoteError(
                        "the lease has ended: what it held may belong to another holder by now"
                    ) from None
                if code is codes.RESOURCE_EXHAUSTED:
                    helps = "compact and defragment it, or raise its limit (--quota-backend-bytes)"
                    raise LimitError(
                        f"etcd refuses it: {said}" + f": {helps}" * ("space" in said), limit="store"
                    ) from None
                if code in (codes.UNAVAILABLE, codes.DEADLINE_EXCEEDED, codes.CANCELLED, codes.UNKNOWN):
                    if changes:
                        raise OutcomeUnknownError(
                            f"etcd did not answer, and may have done it: {said}"
                        ) from None
                    raise BrokenError(f"etcd at {', '.join(self._place.endpoints)}: {said}") from None
                raise RemoteError(f"etcd refuses it: {said}") from None
        raise AssertionError("the second attempt answers or fails")

    async def _log_in(self) -> None:
        assert self._place.user is not None, "somebody to log in as"
        name, password = self._place.user
        request = self._rpc.AuthenticateRequest(name=name, password=password)
        codes, where = self._grpc.StatusCode, ", ".join(self._place.endpoints)
        try:
            answer = await self._rpc.AuthStub(self._channel).Authenticate(request, timeout=TIMEOUT)
        except self._grpc.aio.AioRpcError as error:
            said = error.details()
            if error.code() in (codes.UNAVAILABLE, codes.DEADLINE_EXCEEDED, codes.CANCELLED, codes.UNKNOWN):
                raise BrokenError(f"etcd at {where}: {said}") from None
            raise LocalError(f"etcd at {where} does not let {name!r} in: {said}") from None
        self._metadata = (("token", answer.token),)

    def _key(self, key: str) -> bytes:
        return self._root + key.encode()

    def _item(self, found: Any) -> Item:
        key = found.key[len(self._root) :].decode()
        return Item(key, found.value, found.mod_revision, found.create_revision, found.lease)

    # --- questions
    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """See `Engine.get`."""
        ranges = [self._range(key=self._key(key)) for key in keys]
        answer = await self._call(self._kv.Txn, self._rpc.TxnRequest(success=ranges))
        return self._found(answer), answer.header.revision

    def _range(self, **what: Any) -> Any:
        return self._rpc.RequestOp(request_range=self._rpc.RangeRequest(**what))

    def _found(self, answer: Any) -> list[Item]:
        return [self._item(kv) for response in answer.responses for kv in response.response_range.kvs]

    async def page(self, prefix: str, after: str, limit: int) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        start = self._key(after) + b"\0" if after >= prefix and after else self._key(prefix)
        end = _end_of(self._key(prefix))
        while True:
            request = self._rpc.RangeRequest(key=start, range_end=end, limit=limit)
            try:
                answer = await self._call(self._kv.Range, request)
            except LimitError:
                if limit == 1:
                    raise
                limit = max(limit // 16, 1)
                continue
            return [self._item(kv) for kv in answer.kvs], answer.more, answer.header.revision

    async def events(self, prefix: str, since: int) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        stream = next((stream for stream, (at, _) in self._idle.items() if at == (prefix, since)), None)
        if stream is not None:
            self._idle.pop(stream)[1].cancel()
        else:
            if self._place.user is not None:
                await self.get(())  # which sees to the login
            stream = self._rpc.WatchStub(self._channel).Watch(metadata=self._metadata)
            create = self._rpc.WatchCreateRequest(
                key=self._key(prefix), range_end=_end_of(self._key(prefix)), start_revision=since + 1
            )
            await self._streaming(stream.write(self._rpc.WatchRequest(create_request=create)))
        try:
            while True:
                answer = await self._streaming(stream.read())
                if answer is self._grpc.aio.EOF:
                    raise BrokenError("etcd has ended a watch")
                if answer.compact_revision:
                    raise CompactedError(f"etcd does not keep the changes after version {since} any more")
                if answer.canceled:
                    raise RemoteError(f"etcd refuses to watch: {answer.cancel_reason}")
                if answer.events:
                    break
        except BaseException:
            stream.cancel()
            raise
        found = [self._event(event) for event in answer.events]
        revision = found[-1].version
        if len(self._idle) >= IDLE_STREAMS:
            self._drop(next(iter(self._idle)))
        timer = asyncio.get_running_loop().call_later(IDLE, self._drop, stream)
        self._idle[stream] = (prefix, revision), timer
        return found, revision

    async def _streaming(self, step: Any) -> Any:
        try:
            return await step
        except self._grpc.aio.AioRpcError as error:
            raise BrokenError(f"etcd was lost: {error.details()}") from None

    def _drop(self, stream: Any) -> None:
        self._idle.pop(stream)[1].cancel()
        stream.cancel()

    def _event(self, event: Any) -> Event:
        key = event.kv.key[len(self._root) :].decode()
        return Event(key, None if event.type == event.DELETE else event.kv.value, event.kv.mod_revision)

    # --- changes
    async def commit(self, transaction: Transaction) -> Committed:
        """See `Engine.commit`."""
        expected, puts, deletes, lease = transaction
        rpc = self._rpc
        compare = [
            rpc.Compare(
                key=self._key(key), target=rpc.Compare.MOD, result=rpc.Compare.EQUAL, mod_revision=version
            )
            for key, version in expected.items()
        ]
        writes = [
            rpc.RequestOp(request_put=rpc.PutRequest(key=self._key(key), value=value, lease=lease))
            for key, value in puts.items()
        ]
        writes += [
            rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=self._key(key))) for key in deletes
        ]
        found = [self._range(key=self._key(key)) for key in expected]
        request = rpc.TxnRequest(compare=compare, success=writes, failure=found)
        answer = await self._call(self._kv.Txn, request, changes=True)
        if answer.succeeded:
            return Committed(done=True, revision=answer.header.revision)
        return Committed(done=False, revision=answer.header.revision, found=tuple(self._found(answer)))

    async def grant(self, lease: Lease) -> int:
        """See `Engine.grant`."""
        key = self._root.rstrip(b"/") + b"\0lease"
        put = await self._call(self._kv.Put, self._rpc.PutRequest(key=key), changes=True)
        number: int = put.header.revision
        seconds = math.ceil(lease.seconds)
        await self._call(self._leases.LeaseGrant, self._rpc.LeaseGrantRequest(TTL=seconds, ID=number))
        self._held[number] = asyncio.create_task(self._keep(number, lease.seconds), name=f"lease {number}")
        return number

    async def _keep(self, number: int, seconds: float) -> None:
        """Renew a lease until its holder lets go of it (rule 3)."""
        while True:
            await asyncio.sleep(seconds / 3)
            with contextlib.suppress(self._grpc.aio.AioRpcError, asyncio.InvalidStateError):
                stream = self._leases.LeaseKeepAlive(metadata=self._metadata, timeout=seconds / 3)
                await stream.write(self._rpc.LeaseKeepAliveRequest(ID=number))
                await stream.read()
                stream.cancel()

    async def end(self, leases: Iterable[int]) -> None:
        """See `Engine.end`."""
        for number in leases:
            if (task := self._held.pop(number, None)) is not None:
                task.cancel()
            with contextlib.suppress(RemoteError):  # the lease has ended already
                await self._call(self._leases.LeaseRevoke, self._rpc.LeaseRevokeRequest(ID=number))


def _wants_login(code: Any, said: str, codes: Any) -> bool:
    return code is codes.UNAUTHENTICATED or "user name is empty" in said or "auth token" in said


def _end_of(prefix: bytes) -> bytes:
    """The first key behind all keys with a prefix. The prefix never ends in 0xff, as keys are UTF-8."""
    return prefix[:-1] + bytes([prefix[-1] + 1])


def _read(path: str) -> bytes:
    try:
        with open(path, "rb") as file:  # noqa: PTH123 - as named in the address
            return file.read()
    except OSError as error:
        raise LocalError(f"cannot read {path}: {error.strerror}") from None
