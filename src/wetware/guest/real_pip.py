"""Runs the pip of the shell package, with the host in place of its default index.

Invariants:

1. pip asks the host for what is missing, and then for all requirements that it has met, so that the host
   resolves them together (`sandbox/installer.py`). A shipped wheel serves only if the host has none to give,
   except in a build environment, which prefers it unless the operator has named versions.
2. With `--no-index` or another index, pip does not ask the host.
3. A build environment uses the shipped back ends in place, with their bytecode.
4. Granted packages are read-only: pip installs another version in front of them, and cannot uninstall them.

The patches name pip's internals, so they fit only the version in `native/recipes/pip/recipe.toml`.
"""
# ruff: noqa: SLF001 - pip has no public interface

from __future__ import annotations

import functools
import logging
import tempfile
import zipfile
from pathlib import Path
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.base.installation import ANY_VERSION, SHIPPED_WHEELS, has_version_bound
from wetware.errors import WetwareError
from wetware.guest import pip_command
from wetware.guest.runner.package_patches import MODULE_PATCHES

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from optparse import Values

    from pip._internal.index.package_finder import BestCandidateResult, PackageFinder
    from pip._internal.models.candidate import InstallationCandidate
    from pip._internal.req.req_install import InstallRequirement
    from pip._internal.resolution.resolvelib.factory import Factory
    from pip._internal.resolution.resolvelib.resolver import Resolver
    from pip._vendor.packaging.requirements import Requirement
    from pip._vendor.packaging.specifiers import SpecifierSet

__all__ = ["main"]

_Result = TypeVar("_Result")
_HOST_INDEX: Final = "file:///index-of-the-host"
_DEFAULTS: Final = {
    "compile": "no",  # the sandbox has a cache for bytecode
    "disable-pip-version-check": "yes",
    "no-cache-dir": "yes",
    "progress-bar": "off",
    "root-user-action": "ignore",
}
_RESOLVING_COMMANDS: Final = frozenset({"download", "install", "lock", "wheel"})


def _wrap(owner: object, name: str, wrapper: Callable[..., _Result]) -> None:
    """Replace a method by a function that gets the original as its first argument."""
    setattr(owner, name, functools.partialmethod(_call_wrapper, wrapper, getattr(owner, name)))


def _call_wrapper(
    instance: object,
    wrapper: Callable[..., _Result],
    original: Callable[..., object],
    /,
    *more: object,
    **named: object,
) -> _Result:
    return wrapper(functools.partial(original, instance), instance, *more, **named)


def _name_of(requirement: Requirement) -> str:
    return pip_command.normalized(requirement.name)


def _text_of(requirement: Requirement) -> str:
    extras = f"[{','.join(sorted(requirement.extras))}]" if requirement.extras else ""
    return f"{_name_of(requirement)}{extras}{requirement.specifier}".lower()


def _is_shipped(candidate: InstallationCandidate) -> bool:
    return str(candidate.link.url).startswith(f"file://{SHIPPED_WHEELS}/")


def _installed_dependents(wanted: InstallRequirement) -> Iterator[str]:
    """Yield the packages from the host that need this one. They may be the reason why it is permitted."""
    while not isinstance(wanted := wanted.comes_from, str | None):
        if (package := wanted.satisfied_by) is not None and package.local and package.direct_url is None:
            yield f"{package.canonical_name}=={package.version}"


class _Resolution:
    """What one run of pip's resolver has met. Each build environment has its own."""

    def __init__(self, factory: Factory) -> None:
        self.factory = factory
        self.requirements: list[InstallRequirement] = []
        self.constraints: list[str] = []
        self.asked: list[list[str]] = []


class _HostIndex:
    """Offers the shipped wheels, and those that the host sends to `folder`, to pip's finder."""

    def __init__(self, folder: Path, *, allows_pre: bool) -> None:
        self._folder, self._allows_pre = folder, allows_pre
        self._resolutions: list[_Resolution] = []

    def resolve(
        self, original: Callable[..., _Result], resolver: Resolver, *more: object, **named: object
    ) -> _Result:
        self._resolutions.append(_Resolution(resolver.factory))
        try:
            return original(*more, **named)
        finally:
            self._resolutions.pop()

    def note_roots(
        self, original: Callable[..., _Result], _factory: Factory, roots: list[InstallRequirement]
    ) -> _Result:
        self._resolutions[-1].constraints = [
            _text_of(each.req) for each in roots if each.constraint and each.req and each.match_markers()
        ]
        return original(roots)

    def note_requirement(
        self,
        original: Callable[..., _Result],
        _factory: Factory,
        wanted: InstallRequirement,
        requested_extras: Iterable[str],
    ) -> _Result:
        # The host has resolved the dependencies of its own wheels, and may choose other versions of them.
        source = getattr(wanted.comes_from, "link", None)
        is_ours = source is not None and source.is_file and Path(source.file_path).parent == self._folder
        if wanted.req and not wanted.link and not is_ours and wanted.match_markers(requested_extras):
            self._resolutions[-1].requirements.append(wanted)
        return original(wanted, requested_extras)

    def find_all(
        self, original: Callable[[str], list[InstallationCandidate]], finder: PackageFinder, name: str
    ) -> list[InstallationCandidate]:
        from pip._internal.models.link import Link

        def wheels_in(folder: Path) -> list[Link]:
            return [
                Link(path.as_uri())
                for path in folder.glob("*.whl")
                if pip_command.normalized(path.name.partition("-")[0]) == pip_command.normalized(name)
            ]

        links = wheels_in(self._folder) if _HOST_INDEX in finder.index_urls else []
        if not links or not self._prefers_host(name):
            links += wheels_in(Path(SHIPPED_WHEELS))
        return [*finder.evaluate_links(finder.make_link_evaluator(name), links), *original(name)]

    def _prefers_host(self, name: str) -> bool:
        """Return whether the host's wheels of a package replace the shipped one (invariant 1)."""
        return name != "pip" and (len(self._resolutions) == 1 or name in self._pinned)

    @functools.cached_property
    def _pinned(self) -> list[str]:
        return pip_command.pinned_packages()

    def find_best(
        self,
        original: Callable[..., BestCandidateResult],
        finder: PackageFinder,
        project_name: str,
        **named: SpecifierSet,
    ) -> BestCandidateResult:
        from pip._internal.exceptions import InstallationError

        def find() -> BestCandidateResult:
            finder._best_candidates.clear()
            return original(project_name, **named)

        found = find()
        if not self._resolutions or _HOST_INDEX not in finder.index_urls:
            return found
        is_shipped = any(map(_is_shipped, found.applicable_candidates))
        if found.applicable_candidates and not (is_shipped and self._prefers_host(project_name)):
            return found
        resolution = self._resolutions[-1]
        installed = resolution.factory._installed_dists.get(project_name)
        is_upgrade = (
            installed is not None
            and not resolution.factory._force_reinstall
            and named["specifier"].contains(installed.version, prereleases=True)
        )
        try:
            if project_name == "pip":
                raise InstallationError("the sandbox has only one version of pip: leave it out")
            self._download(resolution, self._missing(resolution, finder, project_name))
            if not (found := find()).all_candidates:  # this gets the reason
                self._download(resolution, [f"{project_name}{named['specifier']}"])
        except pip_command.NotInstallableError as error:
            if not is_upgrade and not is_shipped:
                raise InstallationError(str(error)) from None
            if not is_shipped:  # the present version is the newest that may be used
                logging.getLogger("pip").warning("%s is not upgraded: %s", installed, error)
        except (WetwareError, OSError, ValueError) as error:
            raise InstallationError(str(error)) from None
        return find()

    def _missing(self, resolution: _Resolution, finder: PackageFinder, name: str) -> list[str]:
        """Return the requirements on the package `name`, and those that nothing in the sandbox meets."""
        factory = resolution.factory
        built = (*factory._link_candidate_cache.values(), *factory._editable_candidate_cache.values())
        projects = {each.project_name for each in built if each._ireq.original_link is not None}

        def is_met(wanted: Requirement) -> bool:
            candidates = finder.find_all_candidates(key := _name_of(wanted))
            present = [
                each
                for each in candidates
                if self._folder.as_uri() not in each.link.url
                and not (_is_shipped(each) and self._prefers_host(key))
            ]
            if not wanted.extras and not factory._force_reinstall and key in factory._installed_dists:
                present.append(factory._installed_dists[key])
            return key in projects or any(
                wanted.specifier.contains(each.version, prereleases=True) for each in present
            )

        missing = set()
        for each in resolution.requirements:
            if _name_of(each.req) == name or not is_met(each.req):
                missing |= {_text_of(each.req), *_installed_dependents(each)}
        return sorted(missing) or [name]

    def _download(self, resolution: _Resolution, requested: list[str]) -> None:
        if self._allows_pre:  # the host takes no options
            requested = [each + ("," if has_version_bound(each) else "") + ANY_VERSION for each in requested]
        if requested not in resolution.asked:
            present = list(resolution.factory._installed_dists)
            content = pip_command.download("fetch_wheels", requested, resolution.constraints, present)
            resolution.asked.append(requested)
            with zipfile.ZipFile(content) as archive:
                archive.extractall(self._folder)


def _link_shipped_back_end(
    original: Callable[..., None], wanted: InstallRequirement, **named: str | bool | None
) -> None:
    wheel, prefix = Path(wanted.local_file_path or ""), str(named.get("prefix"))
    if str(wheel.parent) != SHIPPED_WHEELS or "/pip-build-env-" not in prefix:
        original(**named)
        return
    from pip._internal.locations import get_scheme

    (target := Path(get_scheme("", prefix=prefix).purelib)).mkdir(parents=True, exist_ok=True)
    unpacked = wheel.with_suffix("")
    (target / f"{wheel.stem}.pth").write_text(f"import site; site.addsitedir({str(unpacked)!r})\n")
    for folder in unpacked.glob("*.dist-info"):
        (target / folder.name).symlink_to(folder)
    wanted.install_succeeded = True


def _refuse_granted(original: Callable[..., _Result], wanted: InstallRequirement, **named: bool) -> _Result:
    from pip._internal.exceptions import InstallationError
    from pip._internal.metadata import get_default_environment

    found = get_default_environment().get_distribution(wanted.name or "")
    if found is not None and pip_command.is_read_only(found.installed_location or ""):
        raise InstallationError(f"cannot uninstall {found}: it came with the sandbox, and is read-only")
    return original(**named)


def _patch_for(command: str, folder: Path, *, allows_pre: bool) -> None:
    """Patch only what the command uses, since the other modules are slow to import."""
    from pip._internal.metadata.base import BaseDistribution

    is_local = BaseDistribution.local.fget
    BaseDistribution.local = property(
        lambda each: is_local(each) and not pip_command.is_read_only(each.installed_location)
    )
    if command == "uninstall":
        from pip._internal.req.req_install import InstallRequirement

        _wrap(InstallRequirement, "uninstall", _refuse_granted)
    elif command in _RESOLVING_COMMANDS:
        from pip._internal.index.package_finder import PackageFinder
        from pip._internal.models.search_scope import SearchScope
        from pip._internal.req.req_install import InstallRequirement
        from pip._internal.resolution.resolvelib.factory import Factory
        from pip._internal.resolution.resolvelib.provider import PipProvider
        from pip._internal.resolution.resolvelib.resolver import Resolver

        index = _HostIndex(folder, allows_pre=allows_pre)
        _wrap(Resolver, "resolve", index.resolve)
        _wrap(Factory, "collect_root_requirements", index.note_roots)
        _wrap(Factory, "_make_requirements_from_install_req", index.note_requirement)
        _wrap(PackageFinder, "find_all_candidates", index.find_all)
        _wrap(PackageFinder, "find_best_candidate", index.find_best)
        _wrap(SearchScope, "get_index_urls_locations", _other_indexes)
        _wrap(InstallRequirement, "install", _link_shipped_back_end)
        _wrap(PipProvider, "get_dependencies", lambda original, _, candidate: list(original(candidate)))


def _other_indexes(original: Callable[[str], list[str]], _scope: object, name: str) -> list[str]:
    return [url for url in original(name) if not url.startswith(_HOST_INDEX)]


def _with_defaults(
    original: Callable[[], Iterator[tuple[str, str]]], _parser: object
) -> Iterator[tuple[str, str]]:
    yield from _DEFAULTS.items()
    yield from original()


def main(arguments: list[str]) -> int:
    """Run pip with the words that follow its name, and return its exit code."""
    from pip._internal.models.index import PyPI

    PyPI.simple_url = _HOST_INDEX  # before the options take their default from it
    from pip._internal import configuration
    from pip._internal.cli import main_parser
    from pip._internal.cli.base_command import Command
    from pip._internal.cli.main import main as run_pip
    from pip._internal.cli.parser import ConfigOptionParser

    def parse(
        original: Callable[[list[str]], tuple[Values, list[str]]], command: Command, words: list[str]
    ) -> tuple[Values, list[str]]:
        options, rest = original(words)
        options.features_enabled.append("inprocess-build-deps")  # another pip would lack these patches
        if getattr(options, "use_user_site", None):  # `~/.local` is the usual place here
            options.use_user_site = False
        lists_versions = (
            command.name == "index" or vars(options).get("outdated") or vars(options).get("uptodate")
        )
        if lists_versions and options.index_url == _HOST_INDEX and not options.no_index:
            raise SystemExit(
                "ERROR: the host's index does not list its versions: use `pip install --dry-run -U NAME`"
            )
        _patch_for(command.name, Path(folder), allows_pre=bool(vars(options).get("pre")))
        return options, rest

    MODULE_PATCHES[configuration.__name__](configuration)  # imports patch only granted and installed packages
    _wrap(ConfigOptionParser, "_get_ordered_configuration_items", _with_defaults)
    _wrap(Command, "parse_args", parse)
    with tempfile.TemporaryDirectory(prefix="pip-host-") as folder:
        (script := Path(folder, "run_pip.py")).write_text(pip_command.RUN_PIP_SOURCE)
        main_parser.get_runnable_pip = lambda: str(script)  # for `--python`
        return int(run_pip(arguments))
