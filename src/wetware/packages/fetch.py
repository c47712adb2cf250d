"""Downloads the packages that a Python program needs, by running pip in a subprocess.

Invariants:

1. The files are WebAssembly or pure-Python wheels, if necessary made from Linux wheels, and on request
   unopened source archives (`pip_choices.py`). They are selected for the guest's Python, including
   environment markers (`guest_pip.py`). No fetched code is run, here or by pip.
2. pip verifies each file against the index's hash, and against hashes in a requirements file.
3. If directories of wheels are given, no package comes from an index.
4. Downloads go into the caller's directory; all other files are temporary. If the installed extras have all
   the packages, their wheels are used in place, and pip is not run (`wasm/python/data_package.py`).
5. Each difference from what Linux gets is reported, and so is the package that blocks a request.
"""

from __future__ import annotations

import contextlib
import io
import json
import logging
import re
import shutil
import subprocess
import threading
from collections import deque
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.distribution.extras import extra_command, is_prebuilt
from wetware.base.distribution.package_extras import COMPRESSION, EXTRAS
from wetware.base.system.private_paths import scratch_folder
from wetware.errors import BrokenError
from wetware.packages import guest_pip
from wetware.packages.findings import OBSTACLE_PREFIX, Finding, Kind
from wetware.packages.pip_settings import IGNORED_SETTING_PREFIX
from wetware.wasm.python import data_package
from wetware.wasm.python.bundle import BundleError
from wetware.wasm.python.wheels import (
    NATIVE_CODE_EXPLANATION,
    PYTHON_VERSION,
    WASI_PLATFORM_TAGS,
    NativeCodeError,
)
from wetware.wasm.system.helper_process import inherited, start_helper

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from concurrent.futures import Future

    from wetware.packages.declared import DeclaredDependencies

__all__ = [
    "Receiver",
    "Resolution",
    "fetch",
    "how_to_install",
    "pip_variables",
    "resolve",
    "resolve_to_extras",
]

_PIP_TARGET_ARGUMENTS: Final = [
    *("--python-version", PYTHON_VERSION, "--implementation", "cp"),
    *(part for abi in (f"cp{PYTHON_VERSION.replace('.', '')}", "abi3", "none") for part in ("--abi", abi)),
    *(part for platform in (*WASI_PLATFORM_TAGS, "any") for part in ("--platform", platform)),
]
_UNREACHABLE_PATTERN: Final = re.compile(
    r"Failed to establish a new connection|Temporary failure in name resolution|Connection refused"
    r"|Connection timed out|Network is unreachable|Read timed out|ProxyError|SSLError|Max retries exceeded"
)
_MAX_MESSAGE_LENGTH: Final = 2_000
_MAX_ERROR_LINES: Final = 2_000
_PIP_RETRIES: Final = "2"  # at least one: only retry messages reveal an unreachable index
_PIP_VARIABLES: Final = (
    *("PIP_*", "HOME", "NETRC", "XDG_*", "*_proxy", "*_PROXY", "SSL_CERT_*", "*_CA_BUNDLE", "OPENSSL_*"),
    *("NIX_SSL_CERT_FILE", "PATH"),
)
"""The variables for pip's configuration, proxies and certificates."""
_KEYRING_VARIABLES: Final = ("*KEYRING*", "ARTIFACTS_*", "AWS_*", "CLOUDSDK_*", "DBUS_*", "GOOGLE_*", "VSS_*")
"""The variables with which keyring's backends log in to an index. pip gets them if keyring is installed."""


@dataclass(frozen=True, slots=True)
class Receiver:
    """What the sandbox that gets the files can use.

    Attributes:
        prefers_pure: Whether a pure-Python wheel beats a WebAssembly wheel of the same version.
        webassembly: Whether it can link native modules. If not, optional ones are removed.
        sources: Whether it can build source archives.
        interactive: Whether a user or an agent has run pip, and can react to an error. A retreat to older
            releases is then bounded (`retreats.py`), and its cause is reported at once.
        takes_index_numpy: Whether it may get the index's numpy, as work that 0.5.0 has stored does.
    """

    prefers_pure: bool = False
    webassembly: bool = True
    sources: bool = False
    interactive: bool = False
    takes_index_numpy: bool = False


@dataclass(frozen=True, slots=True)
class Resolution:
    """The outcome of a run of pip.

    Attributes:
        findings: Why it failed, or else how the files differ from those that Linux gets.
        error: The error for a trusted caller, if it failed. It can quote pip.
        stamps: The local files and folders on which the outcome depends (`download_cache.py`).
    """

    files: list[Path]
    findings: list[Finding] = field(default_factory=list)
    error: Exception | None = None
    stamps: dict[str, str] = field(default_factory=dict)


def fetch(
    needed: DeclaredDependencies,
    into: Path,
    *,
    links: Sequence[Path],
    say: Callable[[str], object],
    warn: Callable[[str], object] | None = None,
    index_only: bool = False,
) -> list[Path]:
    """Download the wheels of a program's packages and their dependencies into a directory.

    Args:
        needed: The packages that the program declares.
        into: The directory for the wheels.
        links: Wheels and directories of wheels to use instead of the package index.
        say: Called with each progress message.
        warn: Called for each package of which an older version had to be chosen; by default, `say`.
        index_only: Whether to reject requirements given as URLs, even in dependencies.

    Raises:
        NativeCodeError: A package has no pure-Python wheel.
        BundleError: pip cannot provide the packages; the message says why.
        BrokenError: The package index is unreachable.
    """
    needed = replace(needed, pip_options=(*needed.pip_options, *[guest_pip.INDEX_ONLY_OPTION] * index_only))
    found = resolve(needed, into, Receiver(), links=links, say=say)
    if found.error is not None:
        raise found.error
    for each in found.findings:
        (say if each.kind is Kind.ACCELERATOR_REMOVED else warn or say)(str(each))
    return found.files


def resolve(
    needed: DeclaredDependencies,
    into: Path,
    receiver: Receiver,
    *,
    links: Sequence[Path] = (),
    constraints: Sequence[str] = (),
    say: Callable[[str], object] = lambda _line: None,
    on_obstacle: Callable[[Finding], object] = lambda _finding: None,
    cache: Path | None = None,
    stop: Future[None] | None = None,
) -> Resolution:
    """Like `fetch`, but return a failure. `cache` keeps downloads, and pip is killed when `stop` is done."""

    def on_line(line: str) -> None:
        if line.startswith(OBSTACLE_PREFIX):
            on_obstacle(Finding.of(line.removeprefix(OBSTACLE_PREFIX)))
        else:
            say(line)

    if not links and (found := resolve_to_extras(needed.requirements, receiver, constraints)):
        return found
    installed = {} if links else data_package.wheels()
    wanted = list(needed.requirements)
    if needed.source is not None and not wanted:
        wanted = ["--requirement", str(needed.source.resolve())]
    places = links or data_package.installed_folders(data_package.WHEELS_FOLDER)
    command = ["download", "--quiet", "--dest", str(into), "--only-binary", ":all:", *_PIP_TARGET_ARGUMENTS]
    command += [*(["--no-index"] if links else ["--retries", _PIP_RETRIES]), *_find_links_arguments(places)]
    command += [guest_pip.PREFER_PURE_OPTION] * receiver.prefers_pure
    native = {name: path for name, path in installed.items() if data_package.is_native_wheel(path)}
    precompiled = {name: path.name.split("-")[1] for name, path in native.items()}
    while True:
        with scratch_folder() as scratch:
            pins, report_file = Path(scratch, "constraints.txt"), Path(scratch, "report.json")
            lines = [*constraints, *(f"{name}=={version}" for name, version in precompiled.items())]
            pins.write_text("\n".join(lines), encoding="utf-8")
            choices = {
                "report": str(report_file),
                "sources": receiver.sources,
                "webassembly": receiver.webassembly,
                "precompiled": precompiled,
                "cache": str(cache or ""),
                "interactive": receiver.interactive,
                "takes_index_numpy": receiver.takes_index_numpy,
            }
            options = [
                *("--constraint", str(pins), guest_pip.CHOICES_OPTION + json.dumps(choices)),
                # A package in the index with the name of the compression modules would not be ours.
                guest_pip.LOCAL_PROJECTS_OPTION + ",".join([COMPRESSION, *precompiled]),
            ]
            code, said = _pip([*command, *options, *wanted], needed, on_line, stop)
            try:
                report = json.loads(report_file.read_bytes())
            except OSError, ValueError:  # pip has not started, or was killed
                report = {}
        if not code:
            notes = [Finding.of(each) for each in report["notes"]]
            return Resolution(sorted(into.iterdir()), notes, stamps=report["stamps"])
        is_out_of_bounds = code == guest_pip.OUT_OF_BOUNDS_EXIT_CODE
        if is_out_of_bounds or not precompiled or not report.get("needs_other_versions"):
            break
        precompiled = {}  # the program needs other versions than those of the extras
    blockers = [Finding.of(each) for each in report.get("blockers", ())]
    if is_out_of_bounds:
        return Resolution([], blockers, BundleError("; ".join(map(str, blockers)) or said.splitlines()[-1]))
    if _UNREACHABLE_PATTERN.search(said):
        problem = "the package index is out of reach; try again"
        error = BrokenError(f"{problem}, or put the wheels into a folder wheels/ beside the program")
        return Resolution([], [Finding(Kind.INDEX, detail=problem)], error)
    return Resolution([], blockers, _error_for_pip_failure(said, links, blockers))


def resolve_to_extras(
    requirements: Sequence[str], receiver: Receiver, constraints: Sequence[str]
) -> Resolution | None:
    """Return the wheels of the installed extras if they meet the requirements, so that pip need not run."""
    installed = data_package.wheels()
    if installed and (files := data_package.resolve_to_installed_wheels(requirements)):
        constrained = {installed.get(data_package.package_name_of(each)) for each in constraints}
        # `pip install` should get the newest release of a pure-Python package, which only the index knows.
        is_preferred = not receiver.prefers_pure or any(map(data_package.is_native_wheel, files))
        if is_preferred and constrained.isdisjoint(files):
            return Resolution(files)
    return None


def pip_variables(more: Sequence[str] = ()) -> dict[str, str]:
    """Return the environment variables that pip gets."""
    keyring = _KEYRING_VARIABLES if find_spec("keyring") or shutil.which("keyring") else ()
    return inherited([*_PIP_VARIABLES, *keyring, *more])


def _find_links_arguments(places: Sequence[Path]) -> list[str]:
    return [part for place in places for part in ("--find-links", str(place.resolve()))]


def _pip(
    arguments: Sequence[str],
    needed: DeclaredDependencies,
    say: Callable[[str], object],
    stop: Future[None] | None = None,
) -> tuple[int, str]:
    """Run pip, and return its exit code and standard error."""
    with contextlib.ExitStack() as stack:
        scratch = stack.enter_context(scratch_folder(ignore_cleanup_errors=True))  # a killed pip leaves files
        pip = start_helper(
            f"{guest_pip.__name__}:run",
            *("--disable-pip-version-check", "--no-input", "--no-color", *arguments, *needed.pip_options),
            variables={**pip_variables(needed.variables), "TMPDIR": scratch},
            cwd=needed.folder,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        stdout, stderr = (
            stack.enter_context(io.TextIOWrapper(each, "utf-8", "replace"))
            for each in filter(None, (pip.process.stdout, pip.process.stderr))
        )
        # Only the end is kept: pip's warnings quote the metadata of wheels, which can be of any size.
        complaints: deque[str] = deque(maxlen=_MAX_ERROR_LINES)
        lines = iter(partial(stderr.readline, _MAX_MESSAGE_LENGTH), "")
        reader = threading.Thread(target=lambda: complaints.extend(lines))
        try:
            if stop is not None:
                stop.add_done_callback(lambda _: pip.kill())
            reader.start()
            stack.callback(reader.join)
            for line in stdout:
                if line.startswith(IGNORED_SETTING_PREFIX):
                    _warn_about_setting(line.removeprefix(IGNORED_SETTING_PREFIX).strip())
                else:
                    say(line.strip())
            pip.join()
        finally:
            pip.kill()
            code = pip.join()
    return code, "".join(complaints)


@lru_cache  # once for each setting
def _warn_about_setting(name: str) -> None:
    logging.getLogger(__name__).warning(
        "pip's setting %r does not apply to packages for sandboxes; unset it, or move it to the section "
        "[install] of pip.conf",
        name,
    )


def _error_for_pip_failure(said: str, links: Sequence[Path], blockers: Sequence[Finding]) -> Exception:
    """Return the error for a trusted caller, with advice on the first package that stood in the way."""
    if not blockers:
        lines = [line for line in said.splitlines() if line.startswith("ERROR: ")] or said.splitlines()
        text = " ".join(line.removeprefix("ERROR: ").strip() for line in lines)[:_MAX_MESSAGE_LENGTH]
        return BundleError(f"pip cannot resolve the program's requirements: {text or 'it gave no reason'}")
    first = blockers[0]
    wanted = first.package + first.wanted
    if first.package == "sklearn" and not links:  # the index has only a placeholder under this name
        return BundleError("sklearn is the name of a module: ask for the package scikit-learn instead")
    if first.kind is Kind.NATIVE and first.extra and not links:
        return NativeCodeError(f"{first}: {_advice_on_extra(first.package)}")
    if first.kind is Kind.NATIVE and (first.detail or not links):
        advice = "; ".join(filter(None, (NATIVE_CODE_EXPLANATION, first.alternative)))
        return NativeCodeError(f"{first}{f' ({first.detail})' * bool(first.detail)}: {advice}")
    if first.kind in {Kind.CONFLICT, Kind.URL, Kind.LIMIT}:
        return BundleError(f"pip cannot resolve the program's requirements: {'; '.join(map(str, blockers))}")
    if links:
        places = ", ".join(str(link) for link in links)
        return BundleError(
            f"{wanted} is not among the wheels of {places}, and the index is not used: put it there "
            f"(pip download {wanted})"
        )
    if first.kind is Kind.SOURCE:
        return BundleError(
            f"{first}, and building it would run its code: make a wheel of it (pip wheel), and put that into "
            "a folder wheels/ beside the program"
        )
    return BundleError(f"{first}: look for its name and version in the index")


def _advice_on_extra(name: str) -> str:
    if (installed := data_package.wheels().get(name)) is None:
        return how_to_install([EXTRAS[name]])
    return f"the sandbox has only {name} {installed.name.split('-')[1]}: allow that version"


def how_to_install(extras: Sequence[str]) -> str:
    """Return advice on installing extras that provide guest packages."""
    if is_prebuilt(*extras):
        return f"run `{extra_command(*extras)}` on the host"
    return f"wetware can build it for the sandbox: in a checkout of wetware, run `{extra_command(*extras)}`"
