"""The objects under one prefix of an S3 bucket, through `obstore`.

Invariants:

1. Every request stays inside the prefix.
2. An error never quotes the server's response, because S3 echoes the access key and the session token in it.

Tests: `tests/kv/test_bucket_access.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import os
import random
import re
import secrets
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar, cast
from weakref import WeakValueDictionary

from wetware.base.backoff import ExponentialBackoff
from wetware.base.distribution.extras import extra_command
from wetware.base.keyword_arguments import to_seconds
from wetware.base.metrics import Metric
from wetware.errors import BrokenError, LocalError
from wetware.kv.bucket.stalls import MIN_BYTES_PER_SECOND, StallGuard
from wetware.kv.durability import BUCKET_UNAVAILABLE

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Sequence

    from obstore.store import S3Config, S3Store

__all__ = ["Bucket", "BucketError", "open_bucket"]

T = TypeVar("T")

RETRY_SECONDS: Final = 15.0
"""How long a request is repeated after its first failure."""
_START_RETRY_SECONDS: Final = 1.0
IDLE_TIMEOUT: Final = "2s"
"""After a change of address, each idle connection that is reused would stall a request until its timeout."""
SLOW_REQUEST_SECONDS: Final = 5.0
"""How long a request may take before the bucket is reported as slow."""
PROBE_INTERVAL_SECONDS: Final = 1.0
PROBE_WAIT_SECONDS: Final = 2.0
MAX_TRANSFERS: Final = 32
MAX_TRANSFERS_PER_ACCOUNT: Final = 8
"""Each transfer holds one object in memory."""

_URL_PATTERN: Final = re.compile(
    r"(?i:s3)://([\w.-]{1,255})((?:/[\w=+-][\w.=+-]*)*)/?(?:\?delete_after=([\w.-]{0,20}))?", re.ASCII
)
_TRUE_WORDS: Final = ("1", "true", "on", "yes", "y")
_ENDPOINT_VARIABLES: Final = ("AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3")
_ENDPOINT_PATTERN: Final = re.compile(
    r"(?i:https?)://([\w.-]+|\[[\da-fA-F:.]+\])(:\d{1,5})?(/[\w./~%-]*)?", re.ASCII
)
_WORD_VARIABLES: Final = ("AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN", "AWS_REGION", "AWS_DEFAULT_REGION")
_CAUSES: Final = (
    (r"BadScheme", "the endpoint uses plain HTTP: use HTTPS, or set AWS_ALLOW_HTTP=true"),
    (r"/latest/api/token", "no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
    (r"NoSuchBucket", "the bucket does not exist: create it, or check its name"),
    (
        r"InvalidAccessKeyId|SignatureDoesNotMatch",
        "the credentials are wrong: check the access key and secret",
    ),
    (r"ExpiredToken|InvalidToken", "the session token is invalid or has expired: renew it"),
    (r"RequestTimeTooSkewed", "this node's clock is wrong: set it"),
    (r"Redirect|AuthorizationHeaderMalformed", "the bucket is in another region: set AWS_REGION"),
    (r"403 Forbidden", "access is denied: check the credentials, and allow list, get, put and delete"),
    (r"status code: (503|429)", "it is throttling requests, or is overloaded"),
    (r"(?i)timed ?out", "a request timed out"),
    (r"(?i)connection ?refused", "the connection was refused: check AWS_ENDPOINT and the server"),
    (r"dns error", "its host name cannot be resolved: check AWS_ENDPOINT and AWS_REGION"),
    (r"InvalidCertificate", "its TLS certificate is not trusted"),
)

_log: Final = logging.getLogger("wetware.store")


class BucketError(BrokenError):
    """A request to the bucket has failed, also after retries."""

    error_code = BUCKET_UNAVAILABLE


def _cause(error: Exception) -> str:
    text = "timed out" if isinstance(error, TimeoutError) else str(error)
    known = next((cause for pattern, cause in _CAUSES if re.search(pattern, text)), "")
    status = re.search(r"status code: (\d{3})", text)
    return known or (f"it responded with the status {status[1]}" if status else "the connection has failed")


def _is_missing(method: str, error: Exception) -> bool:
    is_absent = isinstance(error, FileNotFoundError)
    if method == "DELETE":
        return "NoSuchKey" in str(error) or (is_absent and "NoSuchBucket" not in str(error))
    return is_absent and method in ("GET", "HEAD")


def _is_transient(error: Exception) -> bool:
    if isinstance(error, TimeoutError):  # `StallGuard` has already repeated the request
        return False
    return "RequestTimeout" in str(error) or not re.search(r"status code: (?!408|409|429)[34]", str(error))


def _check_variables() -> None:
    """Raise `LocalError` for a value that would make obstore panic, or fail without naming it."""
    for name in (*_ENDPOINT_VARIABLES, *_WORD_VARIABLES, "AWS_SECRET_ACCESS_KEY", "AWS_ALLOW_HTTP"):
        if not (value := os.environ.get(name)):
            continue
        if value != value.strip() or not value.isprintable():
            problem = "has a line ending, a control character or surrounding spaces: remove them"
        elif name in _ENDPOINT_VARIABLES and not _ENDPOINT_PATTERN.fullmatch(value):
            problem = "is not a URL: use https://HOST or http://HOST:PORT"
        elif name in _WORD_VARIABLES and not re.fullmatch(r"[!#-&(-~]+", value):
            problem = "has quotes, spaces or characters outside ASCII: remove them"
        else:
            continue
        raise LocalError(f"the variable {name} {problem}")  # not its value, which may be a secret


async def open_bucket(url: str) -> Bucket:
    """Connect to `s3://BUCKET/PREFIX`, and check that this node can list, write, read and delete there.

    Raises:
        LocalError: the URL is invalid, the extra is missing, or a request has failed.
    """
    if (found := _URL_PATTERN.fullmatch(url.strip())) is None:
        shown = re.sub(r"//.*@|\?.*", "…", url)[:200]
        raise LocalError(
            f"invalid blob store {shown!r}: use s3://BUCKET/PREFIX, with letters, digits and . _ = + - in "
            "the prefix and optionally ?delete_after=24h, and set the endpoint and the credentials in "
            "AWS_ variables"
        )
    try:
        from obstore.store import S3Store
    except ImportError:
        raise LocalError(f"a blob store requires the extra 's3': {extra_command('s3')}") from None
    name, prefix, delay = found.groups()
    url = f"s3://{name}{prefix}"
    _check_variables()
    # Passed as `client_options`, this would replace those of the environment, such as AWS_ALLOW_HTTP.
    config = {"pool_idle_timeout": os.environ.get("AWS_POOL_IDLE_TIMEOUT") or IDLE_TIMEOUT}
    config["timeout"] = os.environ.get("AWS_TIMEOUT") or "1d"  # it would cut off a slow transfer
    try:
        client = S3Store(
            name,
            prefix=prefix[1:] or None,
            config=cast("S3Config", config),
            retry_config={"max_retries": 0},
        )
    except Exception:  # noqa: BLE001 - its message can contain the value of a variable
        raise LocalError(
            f"cannot use {url}: an AWS_ variable is invalid, or only half of the credentials is set"
        ) from None
    bucket = Bucket(url, client, None if delay is None else to_seconds("delete_after", delay))
    try:
        await bucket.try_all_requests()
    except BucketError:
        raise LocalError(f"cannot use {url}: {bucket.failure}") from None
    bucket.is_verified = True
    return bucket


class Bucket:
    """Reads and writes objects by their names below the prefix. Every request can raise `BucketError`.

    Attributes:
        delete_after: the seconds for which unreferenced objects are retained, if the URL states them.
        failure: why the last request has failed; empty if it has succeeded.
        last_cause: likewise for the last attempt, which may still be repeated.
        requests: the number of requests by method, not counting retries.
        transferred: the bytes "sent" and "received".
    """

    def __init__(self, url: str, client: S3Store, delete_after: float | None = None) -> None:
        self.delete_after = delete_after
        self.url, self.failure, self.last_cause, self.is_verified = url, "", "", False
        self.requests, self.transferred = Counter[str](), Counter[str]()
        self._client, self._jitter = client, random.Random()  # noqa: S311 - not a secret
        self._guard = (
            None if os.environ.get("AWS_TIMEOUT") else StallGuard(partial(client.head_async, "probe"))
        )
        self._started: dict[object, float] = {}  # the requests in progress, oldest first
        self._probe: asyncio.Task[None] | None = None
        self._probe_due = self._responded_at = 0.0
        self._slots = asyncio.Semaphore(MAX_TRANSFERS)
        self._account_slots = WeakValueDictionary[str, asyncio.Semaphore]()

    @property
    def problem(self) -> str:
        """Why work may be waiting for the bucket; usually empty."""
        now = asyncio.get_running_loop().time()
        waited = now - next(iter(self._started.values()), now)
        slow = f"it is slow: a request has taken {waited:.0f} s" if waited > SLOW_REQUEST_SECONDS else ""
        return self.failure or (slow and (self.last_cause or slow))

    @property
    def silent_seconds(self) -> float:
        """How long requests have been waiting without any of them succeeding."""
        now = asyncio.get_running_loop().time()
        return now - max(next(iter(self._started.values()), now), self._responded_at)

    def metrics(self) -> list[Metric]:
        """Return this node's use of the bucket."""
        requests = {method: self.requests[method] for method in ("GET", "HEAD", "PUT", "LIST", "DELETE")}
        transferred = {direction: self.transferred[direction] for direction in ("sent", "received")}
        return [
            Metric("bucket_requests_total", "Requests to the blob store's bucket.", requests, "method"),
            Metric("bucket_bytes_total", "Bytes sent to and received from it.", transferred, "direction"),
            Metric("bucket_available", "0 while it fails or is slow.", not self.problem),
        ]

    async def _request(
        self, method: str, send: Callable[[], Awaitable[T]], size: int = 0, *, copies: bool = True
    ) -> T | None:
        """Send a request that transfers `size` bytes. Return None if its object does not exist."""
        self.requests[method] += 1
        self._started[token := object()] = asyncio.get_running_loop().time()
        try:
            result = await self._with_retries(
                method, partial(self._guard.run, send, size, copies=copies) if self._guard else send
            )
        finally:
            del self._started[token]
        self.failure, self.last_cause, self._responded_at = "", "", asyncio.get_running_loop().time()
        return result

    async def _with_retries(self, method: str, send: Callable[[], Awaitable[T]]) -> T | None:
        clock, backoff = asyncio.get_running_loop().time, ExponentialBackoff(0.1, 2.0, self._jitter)
        seconds = RETRY_SECONDS if self.is_verified else min(RETRY_SECONDS, _START_RETRY_SECONDS)
        deadline = clock() if self.failure else math.inf  # a known outage must not hold up each caller
        while True:
            try:
                return await send()
            except Exception as error:  # noqa: BLE001 - obstore's errors have no common base class
                if _is_missing(method, error):
                    return None
                self.last_cause, deadline = _cause(error), min(deadline, clock() + seconds)
                if clock() >= deadline or not _is_transient(error):
                    if self.last_cause != self.failure and self.is_verified:
                        _log.warning("work that needs %s waits, because %s", self.url, self.last_cause)
                    self.failure = self.last_cause
                    raise self._error() from None
            await asyncio.sleep(min(backoff.wait(), deadline - clock()))

    def _error(self) -> BucketError:
        return BucketError(f"the blob store's bucket is unavailable: {self.failure}")

    async def check_available(self) -> None:
        """After a failure, raise `BucketError` until a request succeeds. All callers share one probe."""
        if self.failure and self._probe is None and asyncio.get_running_loop().time() >= self._probe_due:
            self._probe = asyncio.create_task(self._run_probe(), name="probe of the bucket")
        if self.failure and self._probe is not None:  # briefly: the caller may hold a sandbox's lock
            await asyncio.wait([self._probe], timeout=PROBE_WAIT_SECONDS)
        if self.failure:
            raise self._error()

    async def _run_probe(self) -> None:
        with contextlib.suppress(BucketError, TimeoutError):
            async with asyncio.timeout(SLOW_REQUEST_SECONDS):  # a stalled probe would hide a recovery
                await self.read("probe", 0, 1)  # not HEAD, whose response states no cause
        self._probe, self._probe_due = None, asyncio.get_running_loop().time() + PROBE_INTERVAL_SECONDS

    def close(self) -> None:
        """Cancel the probe."""
        if self._probe is not None:
            self._probe.cancel()
            self._probe = None

    async def try_all_requests(self) -> list[str]:
        """List, write, read and delete. Return the folders below the prefix."""
        folders = await self.folders()  # first, because some servers create a missing bucket at a write
        await self.put(probe := f"probe-{secrets.token_hex(8)}", b"probe")
        content = await self.read(probe, 0, 5)
        await self.delete([probe])
        if bytes(content or b"") != b"probe":
            self.failure = "a new object is not readable at once, as it is in S3"
            raise self._error()
        return folders

    async def put(self, name: str, content: bytes, *, overwrites: bool = False) -> None:
        """Write an object in one request, so that a crash leaves no incomplete multipart upload."""
        send = partial(self._client.put_async, name, content, use_multipart=False)
        # After a copy has succeeded, the original could still arrive, and undo a later write.
        await self._request("PUT", send, len(content), copies=not overwrites)
        self.transferred["sent"] += len(content)

    async def size(self, name: str) -> int | None:
        """Return an object's size, or None if it does not exist."""
        found = await self._request("HEAD", partial(self._client.head_async, name))
        return None if found is None else found["size"]

    async def read(self, name: str, start: int, size: int) -> memoryview | None:
        """Return a range of an object, or None if the object does not exist."""
        send = partial(self._client.get_range_async, name, start=start, length=size)
        found = await self._request("GET", send, size)
        if found is None:
            return None
        self.transferred["received"] += len(content := memoryview(found))
        return content

    async def delete(self, names: Sequence[str]) -> None:
        """Delete objects. Those that do not exist are ignored."""

        async def send() -> bool:
            await self._client.delete_async(list(names))
            return True

        # obstore would repeat a batch from its start, and stops at the first object that is missing.
        singly = len(names) > 1 and os.environ.get("AWS_DISABLE_BULK_DELETE", "").lower() in _TRUE_WORDS
        size = len(names) * MIN_BYTES_PER_SECOND  # a second for each object
        if singly or (not await self._request("DELETE", send, size) and len(names) > 1):
            await self.transfer_all("", ([name] for name in names), self.delete)

    async def folders(self) -> list[str]:
        """Return the folders directly below the prefix."""
        found = await self._request("LIST", self._client.list_with_delimiter_async)
        return [] if found is None else list(found["common_prefixes"])

    async def transfer_all(
        self, account: str, items: Iterable[T], transfer: Callable[[T], Awaitable[None]]
    ) -> None:
        """Call `transfer` for the items in parallel, within the account's share. Raises the first error."""
        slots = self._account_slots.setdefault(account, asyncio.Semaphore(MAX_TRANSFERS_PER_ACCOUNT))
        remaining = iter(items)

        async def work() -> None:
            for item in remaining:  # the tasks share this iterator
                async with slots, self._slots:
                    await transfer(item)

        tasks = [asyncio.create_task(work()) for _ in range(MAX_TRANSFERS_PER_ACCOUNT)]
        try:
            await asyncio.gather(*tasks)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
