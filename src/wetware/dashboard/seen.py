"""Confines an action of `ww ui` to the job or function that the person has seen.

A page gets a *mark* of its subject's identity and state, and sends it with each action. Until the action has
written the subject's record, each of its commits expects a version of that record that still has this mark.
So the store refuses a late action, on nodes of any release. Tests: `tests/cli/test_cli_ui.py`.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, TypeVar

from wetware.errors import LocalError
from wetware.kv.client import Store
from wetware.work.core.functions import FUNCTION_PREFIX, FUNCTIONS_QUEUE, RESULT_PREFIX, Function
from wetware.work.core.records import DONE_PREFIX, JOB_PREFIX, Job

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Mapping

    from wetware.base.versions import Version
    from wetware.kv.client import HeldLease
    from wetware.kv.core.transaction import Committed, Item
    from wetware.services.blobs.client import Blobs
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.work.access import Access

__all__ = ["SeenAccess", "changed_error", "read_mark"]

T = TypeVar("T")


def changed_error(subject: str) -> LocalError:
    """Return the refusal of an action whose subject is no longer what the page has shown."""
    return LocalError(f"nothing was done: {subject} has changed since the page showed it; check it again")


async def _read_subject(records: Store, queue: str, name: str) -> tuple[Item | None, str]:
    """Return the record that decides the state of a job or function, and its mark."""
    is_function = queue == FUNCTIONS_QUEUE
    if item := await records.get(f"{FUNCTION_PREFIX if is_function else JOB_PREFIX}{name}"):
        with contextlib.suppress(LocalError):  # a function is suspended too often for that to count
            state = (
                Function.read(item.value).instance_id if is_function else bool(Job.read(item.value).holder)
            )
            return item, f"{item.created} {state}"
    else:
        item = await records.get(f"{RESULT_PREFIX if is_function else DONE_PREFIX}{name}")
    return item, "" if item is None else str(item.version)


async def read_mark(access: Access, queue: str, name: str) -> str:
    """Return the mark of a job or function. Read it before what the page shows."""

    async def read(work: Store) -> str:
        return (await _read_subject(work.narrowed(f"{queue}/"), queue, name))[1]

    return await access.call_with_record_store(read)


class SeenAccess:
    """An `Access` for one action. Its commits raise `LocalError` unless the subject has the mark `seen`."""

    def __init__(self, access: Access, queue: str, name: str, seen: str) -> None:
        self._access = access
        self._queue, self._name, self._seen = queue, name, seen
        self.has_written = False

    async def checked_record(self, records: Store) -> Item:
        """Return the subject's record from the records of its queue, if it has not changed."""
        item, mark = await _read_subject(records, self._queue, self._name)
        if item is None or mark != self._seen:
            raise changed_error(repr(self._name))
        return item

    async def call_with_record_store(self, request: Callable[[Store], Awaitable[T]], /) -> T:
        """See `Access`."""
        return await self._access.call_with_record_store(lambda work: request(_SeenStore(work, self)))

    async def blobs(self, request: Callable[[Blobs], Awaitable[T]], /) -> T:
        """See `Access`."""
        return await self._access.blobs(request)

    async def refusal_reason(self, spec: Mapping[str, object], /) -> str:
        """See `Access`."""
        return await self._access.refusal_reason(spec)

    async def require_version(self, needs: Version, feature: str, /) -> None:
        """See `Access`."""
        await self._access.require_version(needs, feature)


class _SeenStore(Store):
    """Actions commit only after they have narrowed it to the subject's queue."""

    def __init__(self, store: Store, access: SeenAccess) -> None:
        super().__init__(store.capability, scope=store.scope)
        self._store, self._access = store, access

    def narrowed(self, prefix: str = "", *, read_only: bool = False) -> Store:
        return _SeenStore(self._store.narrowed(prefix, read_only=read_only), self._access)

    async def _send_commit(
        self,
        expect: Mapping[str, int],
        values: Mapping[str, bytes],
        delete: Collection[str],
        lease: HeldLease | None,
        blobs: Collection[BlobCid | str],
    ) -> Committed:
        def commit(versions: Mapping[str, int]) -> Awaitable[Committed]:
            return self._store.commit(expect=versions, put=values, delete=delete, lease=lease, blobs=blobs)

        if self._access.has_written:
            return await commit(expect)
        while True:
            item = await self._access.checked_record(self._store)
            if outcome := await commit({item.key: item.version, **expect}):
                self._access.has_written = item.key in values or item.key in delete
                return outcome
            versions = {each.key: each.version for each in outcome.found}
            if item.key in expect or versions.get(item.key) == item.version:  # the action's own conflict
                return outcome._replace(found=tuple(each for each in outcome.found if each.key in expect))
