"""Fetches the packages that a sandbox asks for with `pip install` (`guest/pip_command.py`).

Invariants:

1. A snippet chooses only among the operator's requirements, and can only narrow their versions. Nothing else
   that it sends reaches pip. Dependencies come along, as with `packages`. The host resolves them itself,
   so a package that the sandbox merely claims to be a dependency is never looked up.
2. An interpreter has one download at a time, of bounded size, and a bounded number in total.
3. The snippet unpacks the files itself, so they count as its memory and are saved with its session.
4. The unread archives of all interpreters share one bound. Beyond it, the least recently used are dropped.
5. A sandbox gets findings (`packages/findings.py`), and never pip's words, which can include credentials.
6. A download outlives an interrupted step, but not a different request or its interpreter's process.
7. An account has one download at a time, so its sandboxes cannot fill the queue that all accounts share.
8. A request that the cache can answer has another queue, so it never waits for the index.
9. A download starts at most one compilation of its native modules, which ends with the interpreter's process.
   The modules that wait for that are no larger than one download.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import io
import logging
import re
import threading
import time
import weakref
import zipfile
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.distribution.package_extras import COMPRESSION
from wetware.base.guest_protocol.installation import (
    ANY_PACKAGE,
    ANY_VERSION,
    Delivery,
    FindingRecord,
    has_version_bound,
    is_emscripten_wheel,
)
from wetware.errors import WetwareError
from wetware.packages.fetch import Receiver
from wetware.packages.findings import Finding, Kind
from wetware.packages.index_wheels import (
    NotCachedError,
    cached_index_wheels,
    check_requirements,
    fetch_index_wheels,
)
from wetware.sandbox.account_queue import AccountQueue
from wetware.wasm.python import data_package
from wetware.wasm.python.data_package import package_name_of
from wetware.wasm.python.wheels import (
    is_library,
    merge,
    normalize_package_name,
    read_wheel,
    with_record,
    write_wheel,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Coroutine, Mapping, Sequence

    from wetware.wasm.python.wheels import Wheel

__all__ = ["Installer"]

_log: Final = logging.getLogger(__name__)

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
_NO_MODULES: Final = "the native modules of {} cannot be loaded here, because the limit `module_size` is 0"
_ONLY_AT_THE_START: Final = "the native modules of {} can only be granted when a session starts"
_QUEUED: Final = Finding(Kind.INDEX, detail="waiting for another download of this node to finish")
_downloads: Final[AccountQueue[_Archive]] = AccountQueue("installer", threads=2)
_cache_reads: Final[AccountQueue[_Archive]] = AccountQueue("installer-cache", threads=2)
_archives: Final[weakref.WeakSet[_Archive]] = weakref.WeakSet()
_archives_lock: Final = threading.Lock()


class _Request(NamedTuple):
    """A download.

    Attributes:
        present: The packages that the sandbox has, as "NAME" or "NAME==VERSION".
        as_wheels: Whether the archive has the wheel files, and not their unpacked files.
        unlinkable: Why the sandbox cannot get native modules, with `{}` for their packages; "" if it can.
        compiles: Whether its native modules are compiled as soon as they arrive.
    """

    account: str
    requirements: list[str]
    constraints: list[str]
    present: frozenset[str]
    as_wheels: bool
    unlinkable: str
    pre: bool = False
    sources: bool = False
    refresh: bool = False
    alone: bool = False
    compiles: bool = False


class _Archive:
    """A zip file that waits for its snippet. `content` is empty for a refusal, and None once dropped.

    Attributes:
        modules: The native modules to compile, until that has started.
    """

    has_native = False

    def __init__(
        self, content: bytes, findings: list[Finding], packages: frozenset[str] = frozenset()
    ) -> None:
        self.findings, self.packages = findings, packages
        self.content: bytes | None = content
        self.size = len(content)
        self.modules: Mapping[str, bytes] = {}
        self.last_used = time.monotonic()
        # Refusing the new archive instead would let sessions that never read block all installations.
        with _archives_lock:
            total = self.size
            for other in sorted(_archives, key=lambda each: each.last_used, reverse=True):
                if (total := total + other.size) > MAX_UNREAD_BYTES:
                    other.content = None
                    _archives.discard(other)
            _archives.add(self)


class _ObstacleError(Exception):
    """Interrupts the wait for a download, which continues, so that the sandbox can say why it takes long."""

    def __init__(self, finding: Finding) -> None:
        self.finding = finding


class Installer:
    """Serves one interpreter's requests for packages. Raises `LocalError` for an invalid `installable`.

    `listed` is the `packages` of the account's policy. A dependency that it lacks is installed, and logged.
    `native` says whether the sandbox can link the native modules that it installs, and `compile_ahead`
    compiles them on its node, if that runs in this program.
    Saved sessions know `INSTALLER_NAME`, and the signatures of these methods.
    """

    has_sent_native = False
    compile_ahead: Callable[[Mapping[str, bytes]], Coroutine[object, None, None]] | None = None

    def __init__(
        self,
        installable: Sequence[str],
        account: str = "",
        listed: frozenset[str] | None = None,
        *,
        native: bool = False,
    ) -> None:
        self._allows_any = ANY_PACKAGE in installable
        installable = [each for each in installable if each != ANY_PACKAGE]
        check_requirements(installable)
        self._account, self._listed, self.native = account, listed, native
        self._installable = [(package_name_of(each), each) for each in installable]
        # The operator's versions also hold for a package that arrives as a dependency.
        self._pins = {
            re.sub(r"\[.*?\]", "", each, count=1) for each in installable if has_version_bound(each)
        }
        self._downloads = 0
        self._request: _Request | None = None
        self._download: asyncio.Future[_Archive] | None = None
        self._obstacles: list[asyncio.Future[Finding]] = []  # of the download, until they are reported
        self._waiting_calls = 0
        self._archive: _Archive | None = None
        self._compilations: dict[asyncio.Task[None], int] = {}  # with the size of their modules

    async def deliver(
        self, requested: list[str], constraints: list[str], present: list[str], options: list[str]
    ) -> Delivery:
        """Prepare a zip file of packages and their dependencies, for `read`.

        Args:
            requested: Requirements. With the option "wheels", one that is not installable only constrains the
                versions, in case it is a dependency.
            constraints: Versions for packages that are delivered only if something needs them.
            present: What the sandbox has, as "NAME==VERSION", or as "NAME" if any version will do.
            options: "wheels" for wheel files instead of their contents; "sources" if source archives are
                welcome too; "pre" for pre-releases; "refresh" to ask the index again; "alone" if no
                dependency is needed; "compile" if the packages are going to be imported; "progress" for an
                early answer with `is_pending`, after which the caller repeats the call.
        """
        unlinkable = "" if self.native else _NO_MODULES
        try:
            archive = await self._serve(requested, constraints, present, frozenset(options), unlinkable)
        except _ObstacleError as obstacle:
            finding = obstacle.finding
            record = _record_of(
                finding, str(finding) if finding is _QUEUED else f"{finding}; trying other versions"
            )
            return {"size": 0, "findings": [record], "is_pending": True}
        self.has_sent_native |= archive.has_native
        pinned = {package_name_of(each) for each in (*requested, *constraints) if has_version_bound(each)}
        return {
            "size": archive.size,
            "findings": [
                _record_of(each, str(each) if archive.size else _with_advice(each, pinned))
                for each in archive.findings
            ],
        }

    async def fetch(self, requested: list[str], present: list[str]) -> int:
        """Like `deliver` without options, for interpreters up to format 11. Return the size, or raise."""
        return _size_of(await self._serve(requested, [], present, frozenset(), _ONLY_AT_THE_START))

    async def fetch_wheels(self, requested: list[str], constraints: list[str], present: list[str]) -> int:
        """Like `fetch`, with the option "wheels"."""
        options = {"wheels", *["pre"] * all(each.endswith(ANY_VERSION) for each in requested)}
        return _size_of(await self._serve(requested, constraints, present, options, _ONLY_AT_THE_START))

    def pinned(self) -> list[str]:
        """Return the names of the packages whose versions the operator has restricted."""
        return sorted(set(map(package_name_of, self._pins)))

    def cancel(self) -> None:
        """End the current download and the compilations, and release the archive."""
        self.compile_ahead = None  # it refers to the process
        for task in self._compilations:
            task.cancel()
        if self._download is not None:
            self._download.cancel()
        self._download = self._archive = None

    async def _serve(
        self,
        requested: list[str],
        constraints: list[str],
        present: list[str],
        options: Collection[str],
        why: str,
    ) -> _Archive:
        _check_counts(len(requested), len(present) + len(constraints))
        requirements, refusals, pins = set(), [], {*self._pins, *map(_without_extras, constraints)}
        for text in requested:
            try:
                requirements.update(self._requirements(text))
            except PermissionError as error:
                refusals.append(Finding(Kind.NOT_INSTALLABLE, package_name_of(text), detail=str(error)))
                pins.add(_without_extras(text))
        if not requested:
            raise PermissionError("name at least one package")
        if not requirements or (refusals and "wheels" not in options):
            return _Archive(b"", refusals[:1])
        request = _Request(
            self._account,
            sorted(requirements),
            sorted(pins),
            frozenset(present),
            as_wheels="wheels" in options,
            unlinkable=why,
            pre="pre" in options,
            sources="wheels" in options and "sources" in options,
            refresh="refresh" in options,
            alone="alone" in options and not refusals,  # those can come only as dependencies
            compiles="compile" in options and self.compile_ahead is not None,
        )
        # The next step may take the download of an interrupted one, but must not wait for it otherwise.
        if self._download is not None and request != self._request and not self._waiting_calls:
            self._download.cancel()
        self._waiting_calls += 1
        try:
            return await self._prepare(request, reports_obstacle="progress" in options)
        finally:
            self._waiting_calls -= 1

    async def _prepare(self, request: _Request, *, reports_obstacle: bool = False) -> _Archive:
        while self._download is not None and not self._download.done() and request != self._request:
            await asyncio.wait([self._download])
        if self._download is None or request != self._request:
            if self._downloads >= MAX_DOWNLOADS:
                problem = f"this session has used its {MAX_DOWNLOADS} downloads: start a new one"
                return _Archive(b"", [Finding(Kind.LIMIT, detail=problem)])
            self._downloads += 1
            self._request, self._archive = request, None
            queued: Future[Finding] = Future()
            found: Future[Finding] = Future()
            self._obstacles = [asyncio.wrap_future(queued), asyncio.wrap_future(found)]
            self._download = asyncio.create_task(self._download_and_compile(request, queued, found))
        download = self._download
        if reports_obstacle and (obstacles := self._obstacles):
            either: list[asyncio.Future[_Archive] | asyncio.Future[Finding]] = [download, *obstacles]
            await asyncio.wait(either, return_when=asyncio.FIRST_COMPLETED)
            for obstacle in obstacles:
                if obstacle.done() and not download.cancelled():
                    obstacles.remove(obstacle)
                    raise _ObstacleError(obstacle.result())
        await asyncio.wait([download])
        if self._download is download:
            self._download = None
        if download.cancelled():
            return _Archive(b"", [Finding(Kind.INDEX, detail="the download was cancelled: try again")])
        if (outcome := download.result()).content is None:  # it was dropped after an interrupted step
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
        return outcome

    async def _download_and_compile(
        self, request: _Request, queued: Future[Finding], obstacle: Future[Finding]
    ) -> _Archive:
        def note(finding: Finding) -> None:
            if not obstacle.done():  # pip runs a second time if the versions of the extras do not fit
                obstacle.set_result(finding)

        archive = await _download_in_turn(request, partial(queued.set_result, _QUEUED), note)
        size = sum(map(len, archive.modules.values()))
        has_room = size + sum(self._compilations.values()) <= MAX_INSTALL_BYTES
        if size and has_room and self.compile_ahead is not None:
            task = asyncio.create_task(self.compile_ahead(archive.modules), context=contextvars.Context())
            self._compilations[task] = size
            task.add_done_callback(self._compilations.pop)
        archive.modules = {}
        return archive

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


def _size_of(archive: _Archive) -> int:
    """Return an archive's size, or raise the error that an interpreter of format 11 expects."""
    if archive.size:
        for each in archive.findings:
            if each.chosen:  # nobody in the sandbox learns of it
                _log.warning("%s", each)
        return archive.size
    is_forbidden = archive.findings[0].kind is Kind.NOT_INSTALLABLE
    raise (PermissionError if is_forbidden else LookupError)("; ".join(map(str, archive.findings)))


def _record_of(finding: Finding, message: str) -> FindingRecord:
    return {
        "kind": finding.kind.value,
        "package": finding.package,
        "required_by": list(finding.required_by),
        "extra": finding.extra,
        "alternative": finding.alternative,
        "usable": finding.usable,
        "message": message,
    }


def _with_advice(finding: Finding, pinned: Collection[str]) -> str:
    """Describe a refusal, with what would help. The sandbox has restricted the versions of `pinned`."""
    advice = finding.alternative
    if finding.package == "sklearn":
        return "sklearn is the name of a module: install scikit-learn instead"
    if finding.extra and finding.package not in data_package.wheels():
        advice = f"wetware's extra `{finding.extra}` provides it, which only the operator can install"
    elif finding.usable and finding.kind in {Kind.NATIVE, Kind.VERSION}:
        advice = advice or _advice_on_versions(finding, pinned)
    problem = str(finding).replace("has native code", "has native code that cannot run in this sandbox")
    return "; ".join(filter(None, (problem, advice)))


def _advice_on_versions(finding: Finding, pinned: Collection[str]) -> str:
    """Return advice for a package that works in another version. Its dependents choose that, not the user."""
    if not finding.required_by:
        return f"the newest version of {finding.package} with a wheel for this sandbox is {finding.usable}"
    if names := " and ".join(name for name in finding.names[:-1] if name in pinned):
        return f"remove the pin on {names}, so that pip can choose a release that runs here"
    return ""


async def _download_in_turn(
    request: _Request, on_queued: Callable[[], object], on_obstacle: Callable[[Finding], object]
) -> _Archive:
    with contextlib.suppress(NotCachedError):
        return await _cache_reads.run(
            request.account, partial(_archive_or_refusal, request, cached_index_wheels)
        )
    if _downloads.is_busy(request.account):
        on_queued()
    stop: Future[None] = Future()
    fetch = partial(fetch_index_wheels, on_obstacle=on_obstacle, stop=stop)
    try:
        return await _downloads.run(request.account, partial(_archive_or_refusal, request, fetch, stop))
    finally:
        stop.set_result(None)


def _archive_or_refusal(
    request: _Request, fetch: Callable[..., list[Wheel]], stop: Future[None] | None = None
) -> _Archive:
    """Get the packages with a form of `fetch_index_wheels`. This blocks. `stop` is done if nobody waits."""
    findings: list[Finding] = []
    try:
        fetched = fetch(
            request.requirements,
            constraints=request.constraints,
            pre=request.pre,
            alone=request.alone,
            receiver=Receiver(
                prefers_pure=True,
                webassembly=not request.unlinkable,
                sources=request.sources,
                interactive=True,
            ),
            note=findings.append,
            cache_for=request.account,
            refresh=request.refresh,
        )
        missing = [each for each in fetched if not _is_present(each, request)]
        native = [each.name for each in missing if _is_native(each)]
        if native and request.unlinkable:
            problem = request.unlinkable.format(", ".join(native))
            return _Archive(
                b"", [Finding(Kind.UNLINKABLE, normalize_package_name(native[0]), detail=problem)]
            )
        sent = [*missing, *(_compression(fetched, request) if native else ())]
        files = _files(sent, request)
    except (WetwareError, OSError) as error:
        if stop is None or not stop.done():
            _log.warning("cannot install %s: %s", ", ".join(request.requirements), error)
        reasons = [each for each in findings if not each.is_note]
        problem = f"the host cannot fetch {', '.join(request.requirements)}; its log tells the operator why"
        return _Archive(b"", reasons or [Finding(Kind.INDEX, detail=problem)])
    if sum(map(len, files.values())) > MAX_INSTALL_BYTES:
        problem = f"the packages unpack to more than {MAX_INSTALL_BYTES >> 20} MiB: install fewer at a time"
        return _Archive(b"", [Finding(Kind.LIMIT, detail=problem)])
    with zipfile.ZipFile(content := io.BytesIO(), "w") as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    present = set(map(package_name_of, request.present))
    findings = [each for each in findings if each.kind is not Kind.LEFT_OUT or each.package not in present]
    extras = {path.name for path in data_package.wheels().values()}
    findings += [
        Finding(Kind.PRECOMPILED, normalize_package_name(each.name), usable=each.version)
        for each in missing
        if each.file_name in extras and each.name in native
    ]
    uncompiled = [
        each for each in missing if request.compiles and each.file_name not in extras and each.name in native
    ]
    findings += [Finding(Kind.COMPILING, normalize_package_name(each.name)) for each in uncompiled]
    names = frozenset(normalize_package_name(each.name) for each in fetched)
    made = _Archive(content.getvalue(), findings, names)
    made.has_native = bool(native)
    if uncompiled:  # with the others, so that the first installation also finds its interpreter linked
        made.modules = dict(file for each in sent for file in each.files.items() if is_library(*file))
    return made


def _is_present(wheel: Wheel, request: _Request) -> bool:
    """Return whether a wheel is left out. The real pip gets all others, so that it can reinstall them."""
    name = normalize_package_name(wheel.name)
    is_there = not request.present.isdisjoint({name, f"{name}=={wheel.version}"})
    return is_there and (not request.as_wheels or _is_native(wheel))


def _is_native(wheel: Wheel) -> bool:
    return any(is_library(*file) for file in wheel.files.items())


def _compression(fetched: list[Wheel], request: _Request) -> list[Wheel]:
    """Return the wheel that accompanies other native modules (`wasm/python/compression.py`), if it is due."""
    names = {*map(package_name_of, request.present), *(normalize_package_name(each.name) for each in fetched)}
    path = data_package.wheels().get(COMPRESSION)
    return [] if path is None or COMPRESSION in names else [read_wheel(path)]


def _files(wheels: list[Wheel], request: _Request) -> dict[str, bytes]:
    if not request.as_wheels:
        return merge({}, [replace(each, files=with_record(each.files)) for each in wheels])
    # `read_wheel` has renamed and marked the modules of an Emscripten wheel.
    return {
        each.file_name: write_wheel(each.files, each.sha256)
        if is_emscripten_wheel(each.file_name)
        else each.content
        for each in wheels
    }
