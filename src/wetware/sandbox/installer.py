"""Fetches the packages that a sandbox asks for with `pip install` (`guest/pip_command.py`).

Invariants:

1. A snippet chooses only among the operator's requirements, and can only narrow their versions. Nothing else
   that it sends reaches pip. Dependencies come along, as with `packages`. The host resolves them itself,
   so a package that the sandbox merely claims to be a dependency is never looked up.
2. An interpreter has one download at a time, of bounded size, and a bounded number in total.
3. The snippet unpacks the files itself, so they count as its memory and are saved with its session.
4. The unread archives of all interpreters share one bound. Beyond it, the least recently used are dropped.
5. An account has one download at a time, so its sandboxes cannot fill the queue that all accounts share.
"""

from __future__ import annotations

import asyncio
import csv
import io
import logging
import re
import threading
import time
import weakref
import zipfile
from collections import deque
from concurrent.futures import Future
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.installation import ANY_PACKAGE, ANY_VERSION, INSTALLER_NAME, has_version_bound
from wetware.errors import WetwareError
from wetware.wasm.python.data_package import package_name_of
from wetware.wasm.python.index_wheels import check_requirements, fetch_index_wheels
from wetware.wasm.python.wheels import NativeCodeError, is_library, merge, normalize_package_name

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.python.wheels import Wheel

__all__ = ["CAPABILITY_NAME", "Installer"]

_log: Final = logging.getLogger(__name__)

CAPABILITY_NAME: Final = INSTALLER_NAME
"""Saved sessions know this name, and the signatures of `Installer`'s methods."""
MAX_DOWNLOADS: Final = 32
MAX_INSTALL_BYTES: Final = 64 << 20
MAX_UNREAD_BYTES: Final = 256 << 20
MAX_REQUESTED: Final = 250
MAX_PRESENT: Final = 2000
CHUNK_BYTES: Final = 512 << 10

_VERSION: Final = r"(?:[=!~<>]=|[<>])[0-9][0-9a-z.*+!]{0,40}"
_REQUEST: Final = re.compile(
    rf"(?P<name>[a-z0-9][a-z0-9._-]{{0,99}})(?P<extras>(?:\[[a-z0-9._,-]{{1,100}}\])?)"
    rf"(?P<versions>(?:{_VERSION}(?:,{_VERSION}){{0,15}})?)"
)
_METADATA: Final = re.compile(r"[^/]+\.dist-info/METADATA")
_download_slots: Final = threading.Semaphore(2)
_waiting: Final[deque[tuple[_Request, Future[_Archive | str]]]] = deque()
_turns: Final = weakref.WeakValueDictionary[tuple[asyncio.AbstractEventLoop, str], asyncio.Lock]()
_archives: Final[weakref.WeakSet[_Archive]] = weakref.WeakSet()
_archives_lock: Final = threading.Lock()


class _Request(NamedTuple):
    """A download. With `as_wheels`, the archive has the wheel files, and otherwise their unpacked files."""

    requirements: list[str]
    constraints: list[str]
    present: frozenset[str]
    as_wheels: bool
    pre: bool = False


class _Archive:
    """A zip file that waits for its snippet. `content` is None once it was dropped."""

    def __init__(self, content: bytes, packages: frozenset[str] = frozenset()) -> None:
        self.packages = packages
        self.content: bytes | None = content
        self.size = len(content)
        self.last_used = time.monotonic()
        # Refusing the new archive instead would let sessions that never read block all installations.
        with _archives_lock:
            total = self.size
            for other in sorted(_archives, key=lambda each: each.last_used, reverse=True):
                if (total := total + other.size) > MAX_UNREAD_BYTES:
                    other.content = None
                    _archives.discard(other)
            _archives.add(self)


class Installer:
    """Serves one interpreter's requests for packages. Raises `LocalError` for an invalid `installable`.

    `listed` is the `packages` of the account's policy. A dependency that it lacks is installed, and logged.
    """

    def __init__(
        self, installable: Sequence[str], account: str = "", listed: frozenset[str] | None = None
    ) -> None:
        self._allows_any = ANY_PACKAGE in installable
        installable = [each for each in installable if each != ANY_PACKAGE]
        check_requirements(installable)
        self._account, self._listed = account, listed
        self._installable = [(package_name_of(each), each) for each in installable]
        # The operator's versions also hold for a package that arrives as a dependency.
        self._pins = {
            re.sub(r"\[.*?\]", "", each, count=1) for each in installable if has_version_bound(each)
        }
        self._downloads = 0
        self._request: _Request | None = None
        self._download: asyncio.Future[_Archive | str] | None = None
        self._archive: _Archive | None = None

    async def fetch(self, requested: list[str], present: list[str]) -> int:
        """Prepare a zip file of packages and dependencies, except those `present`. Return its size."""
        _check_counts(len(requested), len(present))
        requirements = {each for text in requested for each in self._requirements(text)}
        request = _Request(sorted(requirements), sorted(self._pins), frozenset(present), as_wheels=False)
        return await self._prepare(request)

    async def fetch_wheels(self, requested: list[str], constraints: list[str], present: list[str]) -> int:
        """Prepare a zip file of the wheels of packages and dependencies. Return its size.

        A requested package that is not installable only constrains the versions, in case it is a dependency.
        Wheels with native modules are left out, and must be `present`.
        """
        _check_counts(len(requested), len(present) + len(constraints))
        requirements, refusals, pins = set(), [], {*self._pins, *map(_without_extras, constraints)}
        for text in requested:
            try:
                requirements.update(self._requirements(text))
            except PermissionError as error:
                refusals.append(str(error))
                pins.add(_without_extras(text))
        if not requirements:
            raise PermissionError(refusals[0] if refusals else "name at least one package")
        pre = all(each.endswith(ANY_VERSION) for each in requested)
        request = _Request(sorted(requirements), sorted(pins), frozenset(present), as_wheels=True, pre=pre)
        return await self._prepare(request)

    def pinned(self) -> list[str]:
        """Return the names of the packages whose versions the operator has restricted."""
        return sorted(set(map(package_name_of, self._pins)))

    async def _prepare(self, request: _Request) -> int:
        # A thread cannot be cancelled. So a download outlives an interrupted step, and the next may take it.
        while self._download is not None and not self._download.done() and request != self._request:
            await asyncio.wait([self._download])
        if self._download is None or request != self._request:
            if self._downloads >= MAX_DOWNLOADS:
                raise PermissionError(f"this session has used its {MAX_DOWNLOADS} downloads: start a new one")
            self._downloads += 1
            self._request, self._archive = request, None
            self._download = asyncio.create_task(_download_in_turn(self._account, request))
        outcome = await asyncio.shield(download := self._download)
        if self._download is download:
            self._download = None
        if isinstance(outcome, str):
            raise LookupError(outcome)  # noqa: TRY004 - the text is a refusal
        if outcome.content is None:  # it was dropped after an interrupted step
            return await self._prepare(request)
        if self._listed is not None and (unlisted := outcome.packages - self._listed):
            self._listed |= unlisted  # one warning is enough
            _log.warning(
                "a sandbox of the account %s has installed %s as dependencies, although its policy's "
                "`packages` lacks them: list them there, or remove the packages that need them",
                self._account,
                ", ".join(sorted(unlisted)),
            )
        self._archive = outcome
        return outcome.size

    def read(self, start: int) -> bytes:
        """Return a part of the archive. Reading the last part releases the archive."""
        if self._archive is None or start < 0:
            return b""
        if (content := self._archive.content) is None:
            raise ValueError("the host has dropped this download to make space for newer ones: try again")
        self._archive.last_used = time.monotonic()
        if start + CHUNK_BYTES >= len(content):
            self._archive = None
        return content[start : start + CHUNK_BYTES]

    def _requirements(self, text: str) -> list[str]:
        """Return what pip gets for one request: the operator's entries, and the snippet's versions."""
        found = _parse(text)
        name = normalize_package_name(found["name"])
        listed = [entry for known, entry in self._installable if known == name]
        if self._allows_any:
            return [*listed, name + found["extras"] + found["versions"]]
        if not listed or not _extras(text) <= {extra for entry in listed for extra in _extras(entry)}:
            entries = ", ".join(entry for _, entry in self._installable)
            why = " because its entry lacks the extra" if listed else ""
            raise PermissionError(f"{text} is not installable here{why}; these are: {entries}")
        return [*listed, name + found["versions"]]


def _check_counts(requested: int, present: int) -> None:
    if requested > MAX_REQUESTED or present > MAX_PRESENT:
        raise ValueError(f"too many packages: at most {MAX_REQUESTED} at a time, and {MAX_PRESENT} in all")


def _parse(text: str) -> re.Match[str]:
    if (found := _REQUEST.fullmatch(text)) is None:
        raise ValueError(f'invalid requirement {text[:80]!r}: name a package, such as "jinja2>=3"')
    return found


def _without_extras(text: str) -> str:
    found = _parse(text)
    return normalize_package_name(found["name"]) + found["versions"]


def _extras(requirement: str) -> set[str]:
    names = requirement.partition("[")[2].partition("]")[0].replace(",", " ").split()
    return set(map(normalize_package_name, names))


async def _download_in_turn(account: str, request: _Request) -> _Archive | str:
    if not account:  # the program's own user
        return await _start_download(request)
    async with _turns.setdefault((asyncio.get_running_loop(), account), asyncio.Lock()):
        return await _start_download(request)


def _start_download(request: _Request) -> asyncio.Future[_Archive | str]:
    outcome: Future[_Archive | str] = Future()
    _waiting.append((request, outcome))
    if _download_slots.acquire(blocking=False):
        # A program waits for the threads of a pool when it exits, which takes minutes if the index hangs.
        threading.Thread(target=_download_all, name="installer", daemon=True).start()
    return asyncio.wrap_future(outcome)


def _download_all() -> None:
    """Serve the waiting downloads, and then release the slot that the thread was started with."""
    while True:
        try:
            request, outcome = _waiting.popleft()
        except IndexError:
            _download_slots.release()
            # A download that arrived just before the release found no slot, and would wait forever.
            if _waiting and _download_slots.acquire(blocking=False):
                continue
            return
        if outcome.set_running_or_notify_cancel():
            try:
                outcome.set_result(_archive_or_refusal(request))
            except BaseException as error:  # noqa: BLE001 - it is for the caller
                outcome.set_exception(error)


def _archive_or_refusal(request: _Request) -> _Archive | str:
    """Return the archive, or else the reason to give the snippet. This blocks."""
    requirements, constraints, present, as_wheels, pre = request
    try:
        fetched = fetch_index_wheels(
            requirements,
            constraints=constraints,
            pre=pre,
            prefer_pure=True,
            max_bytes=MAX_INSTALL_BYTES,
            warn=_log.warning,
        )
        wheels = [wheel for wheel in fetched if normalize_package_name(wheel.name) not in present]
        if as_wheels:
            files = {each.file_name: each.content for each in fetched if not _is_native(each)}
        else:
            files = merge({}, wheels) | dict(record for each in wheels for record in _records(each))
    except (WetwareError, OSError) as error:
        # pip's words can include the index's address and credentials.
        _log.warning("cannot install %s: %s", ", ".join(requirements), error)
        why = (
            "it needs native code that does not run in this sandbox"
            if isinstance(error, NativeCodeError)
            else f"the index gave no matching pure-Python wheels within {MAX_INSTALL_BYTES >> 20} MiB"
        )
        return f"cannot install {', '.join(requirements)}: {why}; the host's log has the details"
    if native := [each.name for each in wheels if _is_native(each)]:
        return f"the native modules of {', '.join(native)} can only be granted when a session starts"
    if sum(map(len, files.values())) > MAX_INSTALL_BYTES:
        return f"the packages unpack to more than {MAX_INSTALL_BYTES >> 20} MiB: install fewer at a time"
    with zipfile.ZipFile(content := io.BytesIO(), "w") as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return _Archive(content.getvalue(), frozenset(normalize_package_name(each.name) for each in fetched))


def _is_native(wheel: Wheel) -> bool:
    return any(is_library(*file) for file in wheel.files.items())


def _records(wheel: Wheel) -> list[tuple[str, bytes]]:
    """Return the path and content of the list of files, without which pip cannot replace a package."""
    folders = [name.partition("/")[0] for name in wheel.files if _METADATA.fullmatch(name)]
    paths = [f"{folder}/RECORD" for folder in folders[:1]]
    text = io.StringIO()
    csv.writer(text).writerows((name, "", "") for name in (*wheel.files, *paths))
    return [(path, text.getvalue().encode(errors="replace")) for path in paths]
