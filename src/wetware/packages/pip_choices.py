"""Tells the host's pip which files of the index a sandbox can use, and records what stood in its way.

This runs in pip's process (`guest_pip.py`). Invariants:

1. pip resolves once. It sees Linux wheels too, and takes one only if that works without its native code
   (`accelerated.py`). One that does not stands for all Linux wheels of its package.
2. A source archive is never opened: pip sees an empty wheel in its place. It is an option only if it is newer
   than every matching wheel, and if its package has no native code.
3. Of a package that is known not to work, no older release is taken: that would install, and then fail.
4. On its way back from a release that needs native code, pip tries a bounded number of older ones. For a
   sandbox's pip, it also stops before the ancient ones (`retreats.py`).
5. Only a file that pip has verified enters the cache, under the hash that the index gave for it.
6. By default, pip does not see the index's WebAssembly builds of numpy, whose integers overflow at 32 bits.
"""
# ruff: noqa: SLF001 - pip has no public interface

from __future__ import annotations

import contextlib
import json
import os
import re
import shutil
import tempfile
import zipfile
from collections import Counter, defaultdict
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final, NoReturn
from urllib.parse import urlsplit
from urllib.request import url2pathname

from wetware.base.distribution.package_extras import EXTRAS
from wetware.base.distribution.unavailable_packages import ALTERNATIVES, DISPENSABLE
from wetware.base.guest_protocol.installation import SOURCE_SUFFIXES, WASI_PLATFORM_TAGS
from wetware.base.wrapping import wrap_method
from wetware.packages.accelerated import (
    PACKAGES_WITH_PURE_FALLBACK,
    native_files,
    without_native_code,
    works_without_native_code,
)
from wetware.packages.download_cache import stamp_of
from wetware.packages.findings import OBSTACLE_PREFIX, Finding, Kind
from wetware.packages.retreats import RetreatBound
from wetware.wasm.python.bundle import MAX_BUNDLE_BYTES
from wetware.wasm.python.wheels import (
    PYTHON_VERSION,
    has_library_name,
    is_machine_code_file,
    is_plainly_named_library,
    normalize_package_name,
    write_wheel,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from pip._internal.index.package_finder import CandidateEvaluator, LinkEvaluator, PackageFinder
    from pip._internal.models.candidate import InstallationCandidate
    from pip._internal.models.link import Link
    from pip._internal.models.wheel import Wheel
    from pip._internal.operations.prepare import RequirementPreparer
    from pip._internal.req.req_install import InstallRequirement
    from pip._internal.resolution.resolvelib.base import Candidate, Requirement
    from pip._internal.resolution.resolvelib.factory import Factory
    from pip._vendor.packaging.specifiers import SpecifierSet
    from pip._vendor.packaging.tags import Tag
    from pip._vendor.packaging.version import Version
    from pip._vendor.resolvelib import ResolutionImpossible

__all__ = ["Chooser"]

_MAX_EXAMINED_BYTES: Final = 24 << 20
"""A larger Linux wheel is taken to need its native code."""
MAX_OLDER_RELEASES: Final = 100
_MAX_TEXT_LENGTH: Final = 200
_MAX_FINDINGS: Final = 100
_KNOWN_NATIVE: Final = frozenset({*ALTERNATIVES, *EXTRAS})
_KNOWN_UNUSABLE: Final = frozenset({*ALTERNATIVES, "mcp"})
"""See invariant 3. The last mcp without cryptography fails with each pydantic that runs in a sandbox."""
_DEVIATIONS: Final = frozenset({Kind.NATIVE, Kind.SOURCE, Kind.PRECOMPILED})
"""The reasons for an older version that Linux does not have."""


def _is_portable(file: str) -> bool:
    return file.endswith("-any.whl") or _is_webassembly(file)


def _is_webassembly(file: str) -> bool:
    return file.removesuffix(".whl").endswith(WASI_PLATFORM_TAGS)


def _is_in(link: Link, places: set[Path]) -> bool:
    """Return whether a link is to one of these files, or into one of these folders."""
    return link.is_file and not places.isdisjoint({(path := Path(link.file_path)).resolve(), path.parent})


def _has_unlinkable_code(wheel: Path) -> bool:
    """Return whether a wheel has native files besides plainly named modules, and none with a known suffix."""
    with zipfile.ZipFile(wheel) as archive:
        native = [*filter(is_machine_code_file, archive.namelist())]
        if any(map(has_library_name, native)):
            return False
        for name in native:
            with archive.open(name) as file:
                if not is_plainly_named_library(name, file.read(4)):
                    return True
    return False


def _is_linux_wheel(wheel: Wheel) -> bool:
    """Return whether a wheel is for Linux and Python 3. Without native code, all of these are equivalent."""
    return any("linux" in tag.platform and tag.interpreter[:3] in {"py3", "cp3"} for tag in wheel.file_tags)


def _rank(original: Callable[..., int], wheel: Wheel, tags: list[Tag], priorities: dict[Tag, int]) -> int:
    """Put Linux wheels last, in an order that is the same on every host."""
    if _is_portable(wheel.filename):
        return original(tags, priorities)
    marks = ("x86_64", "manylinux", f"-cp{PYTHON_VERSION.replace('.', '')}-")
    return len(tags) + sum(mark not in wheel.filename for mark in marks)


def _optional_in(wanted: InstallRequirement) -> str:
    """Return the extras of a requested package that have led to a requirement."""
    marker = None
    while not isinstance(wanted.comes_from, str | None):
        marker, wanted = wanted.markers, wanted.comes_from
    return ",".join(re.findall(r'extra == "([\w.-]+)"', str(marker)))[:_MAX_TEXT_LENGTH]


@dataclass
class _Project:
    """What pip has learned about a package.

    Attributes:
        is_listed: Whether the index has any file of it.
        native: A wheel with native code for each version that has one, on any platform.
        is_hopeless: Whether its Linux wheels need their native code.
        newest_wheel: The newest version with a wheel, among those that pip was looking for.
        passed_over: Why each version was not taken that pip has considered.
        bound: Where a retreat to its older releases ends.
    """

    is_listed: bool = False
    native: dict[str, str] = field(default_factory=dict)
    is_hopeless: bool = False
    newest_wheel: str = ""
    passed_over: dict[Version, Kind] = field(default_factory=dict)
    bound: RetreatBound = field(default_factory=RetreatBound)


class Chooser:
    """Patches pip, and writes a report that `fetch.py` reads.

    Args:
        report: The file for the report.
        sources: Whether the receiver can build source archives.
        webassembly: Whether the receiver can link native modules. If not, optional ones are removed.
        precompiled: The version of each package that is pinned to the wheel of an installed extra.
        cache: A directory of earlier downloads, or "".
        interactive, takes_index_numpy: See `Receiver`.
    """

    def __init__(
        self,
        report: str,
        *,
        sources: bool,
        webassembly: bool,
        precompiled: dict[str, str],
        cache: str,
        interactive: bool = False,
        takes_index_numpy: bool = False,
    ) -> None:
        self._takes_index_numpy = takes_index_numpy
        self._is_interactive = interactive
        self._report, self._cache = Path(report), cache
        self._allows_sources, self._allows_webassembly, self._precompiled = sources, webassembly, precompiled
        self._projects = defaultdict[str, _Project](_Project)
        self._replaced: dict[Link, Link] = {}  # a link of the index, by the local file that pip sees instead
        self._replacements: dict[Link, Link] = {}
        self._dead_ends: dict[Finding, None] = {}
        self._notes: list[Finding] = []
        self._blockers: list[Finding] = []
        self._stamps: dict[str, str] = {}
        self._announced: set[str] = set()
        self._trying: dict[str, str] = {}  # the version whose dependencies pip has read last, by package
        self._repacked_bytes = 0
        self._tried: set[tuple[str, str]] = set()

    def patch(self) -> None:
        """Apply the patches."""
        from pip._internal.configuration import get_configuration_files
        from pip._internal.index.package_finder import CandidateEvaluator, LinkEvaluator, PackageFinder
        from pip._internal.models.wheel import Wheel
        from pip._internal.operations.prepare import RequirementPreparer
        from pip._internal.resolution.resolvelib.factory import Factory
        from pip._internal.resolution.resolvelib.provider import PipProvider

        wrap_method(
            Wheel, "supported", lambda original, wheel, tags: original(tags) or _is_linux_wheel(wheel)
        )
        wrap_method(Wheel, "find_most_preferred_tag", _rank)
        wrap_method(PackageFinder, "find_all_candidates", self._find_all)
        wrap_method(LinkEvaluator, "evaluate_link", self._evaluate)
        wrap_method(CandidateEvaluator, "get_applicable_candidates", self._applicable)
        wrap_method(Factory, "_make_candidate_from_link", self._make_candidate)
        wrap_method(Factory, "_iter_found_candidates", self._found)
        wrap_method(Factory, "get_installation_error", self._explain)
        wrap_method(PipProvider, "get_dependencies", self._try)
        wrap_method(RequirementPreparer, "save_linked_requirement", self._save)
        self._watch(path for paths in get_configuration_files().values() for path in paths)
        self._watch(filter(None, [os.environ.get("PIP_CONFIG_FILE")]))

    def note_limit(self, problem: str, remedy: str = "") -> None:
        """Report, from any thread, that pip ends at a bound, and what has made it search for so long.

        `remedy` is given only if no obstacle has caused a search, because it would not remove one.
        """
        obstacles = self._obstacles()
        if remedy:
            problem = (
                f"the search of older releases was stopped, because {problem}"
                if obstacles
                else f"{problem}: {remedy}"
            )
        self._blockers = [*obstacles, Finding(Kind.LIMIT, detail=problem)]
        self.write_report()

    def note_url(self, wanted: InstallRequirement) -> None:
        """Note that pip fails because a package is given as a URL."""
        self._blockers = [
            Finding(Kind.URL, str(wanted.name)[:_MAX_TEXT_LENGTH], "", self._required_by(wanted))
        ]

    def write_report(self) -> None:
        """Write what is known so far."""
        report = {
            "notes": [each.encode() for each in self._notes[:_MAX_FINDINGS]],
            "blockers": [each.encode() for each in self._blockers[:_MAX_FINDINGS]],
            "stamps": dict(self._stamps),
            "needs_other_versions": any(each.kind is Kind.PRECOMPILED for each in list(self._dead_ends)),
        }
        self._report.write_text(json.dumps(report), encoding="utf-8")

    def _give_up(self, problem: str, causes: list[Finding]) -> NoReturn:
        from pip._internal.exceptions import InstallationError

        self._blockers = [*causes, Finding(Kind.LIMIT, detail=problem)]
        raise InstallationError(problem)

    def _obstacles(self) -> list[Finding]:
        """Return the first dead end at the package that has stood in the way most often, if any."""
        found = [each for each in list(self._dead_ends) if each.kind in _DEVIATIONS]
        counts = Counter(each.package for each in found)
        return sorted(found, key=lambda each: -counts[each.package])[:1]

    def _try(
        self, original: Callable[[Candidate], Iterable[Requirement]], _provider: object, candidate: Candidate
    ) -> object:
        self._trying[candidate.project_name] = version = str(candidate.version)
        self._tried.add((candidate.project_name, version))
        if len(self._tried) - len(self._trying) > MAX_OLDER_RELEASES and (obstacles := self._obstacles()):
            self._give_up(f"{MAX_OLDER_RELEASES} older releases were tried in vain", obstacles)
        return (each for each in original(candidate) if self._is_needed(each.project_name, candidate))

    def _is_needed(self, name: str, by: Candidate) -> bool:
        if name not in DISPENSABLE.get(by.project_name, ()):
            return True
        self._notes = [each for each in self._notes if each.package != name]  # of a version that failed
        self._notes.append(Finding(Kind.LEFT_OUT, name, "", (f"{by.project_name} {by.version}",)))
        return False

    def _required_by(self, wanted: InstallRequirement) -> tuple[str, ...]:
        chain: dict[str, str] = {}
        while not isinstance(wanted := wanted.comes_from, str | None):
            name = normalize_package_name(wanted.name)
            # The dependencies of an extra come from the requirement that named it, which has no file.
            version = wanted.link.filename.split("-")[1] if wanted.link else self._trying.get(name, "0")
            chain.setdefault(name, f"{name} {version}"[:_MAX_TEXT_LENGTH])
        return tuple(reversed(chain.values()))

    def _watch(self, paths: Iterable[str]) -> None:
        """Note local files and folders on which the result depends."""
        self._stamps |= {path: stamp_of(path) for path in paths if path not in self._stamps}

    def _find_all(
        self, original: Callable[[str], list[InstallationCandidate]], finder: PackageFinder, project_name: str
    ) -> list[InstallationCandidate]:
        for place in map(urlsplit, [*finder.find_links, *finder.index_urls]):
            if place.scheme in {"", "file"}:
                folder = url2pathname(place.path)
                self._watch([folder, f"{folder}/{project_name}/index.html"])
        found = original(project_name)
        if self._takes_index_numpy or normalize_package_name(project_name) != "numpy":
            return found
        given = {Path(place).resolve() for place in finder.find_links}
        return [each for each in found if not _is_webassembly(each.link.filename) or _is_in(each.link, given)]

    def _evaluate(self, original: Callable[[Link], object], evaluator: LinkEvaluator, link: Link) -> object:
        name, file = evaluator._canonical_name, link.filename
        if normalize_package_name(file).startswith(f"{name}-"):
            self._projects[name].is_listed = True
        if link.is_wheel and not file.endswith("-any.whl") and re.match(r"[^-]+-[^-]+-", file):
            package, version, *_ = file.split("-")
            native = self._projects[name].native
            if normalize_package_name(package) == name and "linux" not in native.get(version, ""):
                native[version] = file
        # pip selects wheels for another platform only if it is told to ignore source archives.
        evaluator._formats = {"binary", "source"} if file.endswith(SOURCE_SUFFIXES) else {"binary"}
        return original(link)

    def _applicable(
        self,
        original: Callable[[list[InstallationCandidate]], list[InstallationCandidate]],
        evaluator: CandidateEvaluator,
        candidates: list[InstallationCandidate],
    ) -> list[InstallationCandidate]:
        """Return the candidates that are worth trying, the best one last."""
        found = original(candidates)
        wheels = [each.version for each in found if each.link.is_wheel and not each.link.is_yanked]
        name = normalize_package_name(evaluator._project_name)
        if newest := max(wheels, default=None):
            self._projects[name].newest_wheel = str(newest)
            found = [each for each in found if each.link.is_wheel or each.version > newest]
        if found and name in _KNOWN_UNUSABLE:
            latest = found[-1].version
            found = [each for each in found if each.version == latest or _is_webassembly(each.link.filename)]
        portable = [each for each in candidates if _is_portable(each.link.filename)]
        if all(each.version.is_prerelease for each in portable):  # these are better than nothing
            matches = evaluator._specifier.contains
            early = [each for each in portable if each not in found and matches(str(each.version), True)]
            found[:0] = sorted(early, key=evaluator._sort_key)
        return found

    def _make_candidate(
        self,
        original: Callable[..., Candidate | None],
        factory: Factory,
        link: Link,
        extras: frozenset[str],
        template: InstallRequirement,
        name: str | None,
        version: Version | None,
    ) -> Candidate | None:
        """Return None for a file that the sandbox cannot use. pip then tries the next one."""
        if name is None or version is None:  # a requirement has named this file
            return original(link, extras, template, name, version)
        project = self._projects[name]
        is_retreat = self._is_interactive and self._is_retreat(name, version, template.specifier)
        if is_retreat and project.bound.excludes(version, extras):
            return None
        project.bound.declares_python |= bool(link.requires_python)
        project.bound.note_version(version)
        reason = None if _is_portable(link.filename) else self._reason_against(link, name, template, factory)
        if reason is None:
            if name not in self._announced:
                self._announced.add(name)
                print(f"{'Processing' if link.is_file else 'Downloading'} {link.filename}", flush=True)  # noqa: T201
            is_new = link not in self._replacements
            if is_new:
                self._replacements[link] = local = self._local_link(link, name, version)
                self._replaced[local] = link
            candidate = original(self._replacements[link], extras, template, name, version)
            if candidate is None:
                return None
            if link.is_wheel:  # pip does not see the metadata of a source archive
                note = project.bound.note_older if is_retreat else project.bound.note_newest
                note(getattr(candidate, "base", candidate).dist, extras)
            if not is_new or self._is_usable(link, candidate, factory.preparer):
                return None if is_retreat and project.bound.excludes(version, extras) else candidate
            project.is_hopeless, reason = True, Kind.NATIVE
        project.passed_over.setdefault(version, reason)
        return None

    def _is_retreat(self, name: str, version: Version, wanted: SpecifierSet) -> bool:
        """Return whether a newer release would meet a requirement, if only it could run in a sandbox."""
        from pip._vendor.packaging.version import parse

        chains = (each.required_by for each in self._dead_ends if each.kind in _DEVIATIONS)
        releases = {release.partition(" ") for chain in chains for release in chain}
        blocked = [parse(number) for package, _, number in releases if package == name]
        blocked += self._projects[name].passed_over
        return any(each > version and wanted.contains(each, prereleases=True) for each in blocked)

    def _reason_against(
        self, link: Link, name: str, template: InstallRequirement, factory: Factory
    ) -> Kind | None:
        """Return why a Linux wheel or a source archive is not even downloaded."""
        project, has_fallback = self._projects[name], name in PACKAGES_WITH_PURE_FALLBACK
        if name in _KNOWN_NATIVE or project.is_hopeless:
            return Kind.NATIVE
        if link.is_wheel:
            if not has_fallback and not link.is_file and link not in self._replacements:
                with contextlib.suppress(OSError, ValueError):  # the size only saves a download
                    response = factory.preparer._session.head(link.url_without_fragment, allow_redirects=True)
                    project.is_hopeless = int(response.headers.get("Content-Length", 0)) > _MAX_EXAMINED_BYTES
            return Kind.NATIVE if project.is_hopeless else None
        if project.native and not has_fallback:
            return Kind.NATIVE
        # On its way back from a release that needs native code, pip would settle for any old archive.
        stuck = {name for each in self._dead_ends if each.kind is Kind.NATIVE for name in each.names}
        is_retreat = any(each.partition(" ")[0] in stuck for each in self._required_by(template))
        return None if self._allows_sources and not is_retreat else Kind.SOURCE

    def _is_usable(self, link: Link, candidate: Candidate, preparer: RequirementPreparer) -> bool:
        wanted = getattr(candidate, "base", candidate).get_install_requirement()
        is_linux = link.is_wheel and not _is_portable(link.filename)
        if is_linux:  # the index may have sent only the metadata
            preparer.prepare_linked_requirements_more([wanted])
            wanted.needs_more_preparation = False
        if link.is_wheel and wanted.local_file_path:
            self._remember(link, wanted.local_file_path)
        return not is_linux or works_without_native_code(Path(wanted.local_file_path))

    def _cached(self, link: Link) -> Path | None:
        is_hashed = link.hash_name == "sha256" and re.fullmatch("[0-9a-f]{64}", link.hash or "")
        return Path(self._cache, link.hash) if self._cache and is_hashed and not link.is_file else None

    def _remember(self, link: Link, file: str) -> None:
        if link.is_file:
            self._watch([link.file_path])
        elif (cached := self._cached(link)) is not None and not cached.exists():
            with contextlib.suppress(OSError):  # the cache only saves time
                shutil.copyfile(file, partial := cached.with_suffix(f".{os.getpid()}"))
                partial.replace(cached)

    def _local_link(self, link: Link, name: str, version: Version) -> Link:
        """Return the link that pip gets instead: to an empty wheel, to a cached file, or the same one."""
        from pip._internal.models.link import Link

        if not link.is_wheel:
            stem = f"{name.replace('-', '_')}-{version}"
            files = {
                f"{stem}.dist-info/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n",
                f"{stem}.dist-info/WHEEL": "Wheel-Version: 1.0\n",
            }
            path = Path(tempfile.mkdtemp(), f"{stem}-py3-none-any.whl")
            path.write_bytes(write_wheel({inner: text.encode() for inner, text in files.items()}))
            return Link(path.as_uri())
        if (cached := self._cached(link)) is not None and cached.exists():
            with contextlib.suppress(OSError):  # another process has pruned the cache
                shutil.copyfile(cached, path := Path(tempfile.mkdtemp(), link.filename))
                os.utime(cached)
                return Link(f"{path.as_uri()}#sha256={link.hash}")
        return link

    def _found(
        self,
        original: Callable[..., Iterable[Candidate]],
        factory: Factory,
        wanted: Sequence[InstallRequirement],
        constraint: SpecifierSet,
        *more: object,
    ) -> Iterable[Candidate]:
        found = original(wanted, constraint, *more)
        if wanted and not found and (finding := self._dead_end(factory._finder, wanted, constraint)):
            is_first = not any(each.starts_retreat for each in self._dead_ends)
            if self._is_interactive and is_first and finding.starts_retreat:
                print(OBSTACLE_PREFIX + finding.encode(), flush=True)  # noqa: T201 - `fetch.py` reads it
            self._dead_ends[finding] = None
        return found

    def _dead_end(
        self, finder: PackageFinder, wanted: Sequence[InstallRequirement], constraint: SpecifierSet
    ) -> Finding | None:
        """Return why the last of these requirements cannot be met, or None if only its dependencies fail."""
        *others, last = wanted
        name, specifier = normalize_package_name(last.name), last.specifier
        project, candidates = self._projects[name], finder.find_all_candidates(name)
        usable = {each.version for each in candidates if _is_portable(each.link.filename)}
        usable -= project.bound.excluded
        own = {each.version for each in candidates if specifier.contains(each.version, prereleases=True)}
        rules = [constraint, *(each.specifier for each in others)]
        common = {each for each in own if all(rule.contains(each, prereleases=True) for rule in rules)}
        native = [file for version, file in project.native.items() if _matches(specifier, version)]
        finding = Finding(Kind.UNKNOWN, name, str(specifier)[:_MAX_TEXT_LENGTH], self._required_by(last))
        finding = replace(finding, optional_in=_optional_in(last))
        if passed := common & project.passed_over.keys():
            if common & usable and name not in ALTERNATIVES:
                return None
            kind = project.passed_over[max(passed)]
        elif common:
            return None
        elif name in self._precompiled and not _matches(specifier, self._precompiled[name]):
            return replace(finding, kind=Kind.PRECOMPILED, usable=self._precompiled[name])
        elif own:
            texts = [f"{name}{constraint} (a constraint)"] * bool(constraint) + [
                f"{name}{each.specifier} ({' and '.join(self._required_by(each)[-1:]) or 'requested'})"
                for each in others
                if each.specifier
            ]
            return replace(finding, kind=Kind.CONFLICT, detail=", ".join(texts)[: 2 * _MAX_TEXT_LENGTH])
        elif name in EXTRAS or not all(map(_is_portable, native)):
            kind = Kind.NATIVE
        else:
            kind = Kind.VERSION if project.is_listed else Kind.UNKNOWN
        final = [each for each in usable if not each.is_prerelease and name not in ALTERNATIVES]
        detail = native[-1][:_MAX_TEXT_LENGTH] if native else ""
        return replace(finding, kind=kind, detail=detail, usable=str(max(final, default="")))

    def _explain(
        self,
        original: Callable[..., Exception],
        _factory: Factory,
        error: ResolutionImpossible,
        *more: object,
    ) -> Exception:
        """Blame the first dead end of each package that has failed: it concerns the newest version."""
        failed = set()
        for requirement, _ in error.causes:
            if (wanted := requirement.get_candidate_lookup()[1]) is not None:
                failed.add(
                    Finding(Kind.UNKNOWN, requirement.project_name, "", self._required_by(wanted)).names[0]
                )
        first: dict[str, Finding] = {}
        for each in self._dead_ends:
            if each.names[0] in failed:
                first.setdefault(each.names[0], each)
        last = [each for each in list(self._dead_ends)[-1:] if each.kind is Kind.CONFLICT]
        self._blockers = list(dict.fromkeys([*first.values(), *last]))
        return original(error, *more)

    def _save(
        self,
        original: Callable[[InstallRequirement], None],
        preparer: RequirementPreparer,
        wanted: InstallRequirement,
    ) -> None:
        """Put a chosen file into the download directory, in the form that the sandbox gets."""
        from pip._internal.operations.prepare import get_file_url, get_http_url

        link, into = self._replaced.get(wanted.link, wanted.link), Path(preparer.download_dir)
        path = Path(wanted.local_file_path)
        package, version, *_ = wanted.link.filename.split("-")
        name = normalize_package_name(package)
        self._notes = [each for each in self._notes if (each.kind, each.package) != (Kind.LEFT_OUT, name)]
        self._note_older_version(name, version)
        if not link.is_wheel:
            hashes = link.as_hashes()
            path = (
                get_file_url(link, hashes=hashes)
                if link.is_file
                else get_http_url(link, preparer._download, hashes=hashes)
            ).path
            suffix = next(filter(link.filename.endswith, SOURCE_SUFFIXES))
            shutil.copyfile(path, into / f"{package}-{version}{suffix}")
            self._watch([path] * link.is_file)
            self._notes.append(Finding(Kind.BUILT, name, usable=self._projects[name].newest_wheel))
            return
        self._remember(link, str(path))
        stays = link.filename.endswith("-any.whl") or (
            self._allows_webassembly and _is_portable(link.filename) and not _has_unlinkable_code(path)
        )
        if stays or not works_without_native_code(path):
            original(wanted)
            return
        with zipfile.ZipFile(path) as archive:
            self._repacked_bytes += sum(each.file_size for each in archive.infolist())
        if self._repacked_bytes > MAX_BUNDLE_BYTES:
            self._give_up(
                f"the packages unpack to more than {MAX_BUNDLE_BYTES} bytes: use fewer or smaller ones", []
            )
        without_native_code(path, into)
        if native_files(path):
            is_known = name in PACKAGES_WITH_PURE_FALLBACK
            self._notes.append(Finding(Kind.ACCELERATOR_REMOVED if is_known else Kind.NATIVE_REMOVED, name))

    def _note_older_version(self, name: str, chosen: str) -> None:
        from pip._vendor.packaging.version import parse

        found = [
            Finding(kind, name, chosen=chosen, newest=str(version))
            for version, kind in self._projects[name].passed_over.items()
        ]
        for each in self._dead_ends:
            if each.kind in _DEVIATIONS and name in each.names[:-1]:
                chain = each.required_by[each.names.index(name) :]
                found.append(
                    replace(each, required_by=chain, chosen=chosen, newest=chain[0].partition(" ")[2])
                )
        newer = [each for each in found if parse(each.newest) > parse(chosen)]
        self._notes += sorted(newer, key=lambda each: parse(each.newest), reverse=True)[:1]


def _matches(specifier: SpecifierSet, version: str) -> bool:
    with contextlib.suppress(ValueError):  # an old release can have any text as its version
        return bool(specifier.contains(version, prereleases=True))
    return False
