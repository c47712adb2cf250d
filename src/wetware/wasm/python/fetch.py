"""Downloads the packages that a Python program needs, by running pip in a subprocess.

Invariants:

1. Only WASI and pure-Python wheels are fetched, if necessary with their native code removed
   (`accelerated.py`). They are selected for the guest's Python, including environment markers
   (`guest_pip.py`). No fetched code is run, here or by pip.
2. pip verifies each file against the index's hash, and against hashes in a requirements file.
3. If directories of wheels are given, no package comes from an index.
4. Downloads go into the caller's directory; all other files are temporary. If the installed extras have all
   the packages, their wheels are used in place, and pip is not run (`data_package.py`).
5. The user is warned about packages for which an older version was chosen (`pip_output.py`).
"""

from __future__ import annotations

import contextlib
import io
import json
import re
import shutil
import subprocess
import tempfile
import threading
import zipfile
from collections import deque
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.extras import extra_command
from wetware.base.package_extras import COMPRESSION, EXTRAS
from wetware.base.private_paths import scratch_folder
from wetware.errors import BrokenError
from wetware.wasm.helper_process import inherited, start_helper
from wetware.wasm.python import data_package, guest_pip
from wetware.wasm.python.accelerated import (
    PACKAGES_WITH_PURE_FALLBACK,
    PIP_PLATFORM_ARGUMENTS,
    PYTHON_VERSIONS,
    find_newest_wheel,
    without_native_code,
)
from wetware.wasm.python.bundle import BundleError
from wetware.wasm.python.declared import is_index_requirement
from wetware.wasm.python.pip_output import PipOutput
from wetware.wasm.python.wheels import (
    NATIVE_CODE_EXPLANATION,
    PYTHON_VERSION,
    WASI_PLATFORM_TAGS,
    NativeCodeError,
    native_platform_tag,
    normalize_package_name,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from wetware.wasm.python.declared import DeclaredDependencies

__all__ = ["fetch", "how_to_install"]

_PIP_TARGET_ARGUMENTS: Final = [
    *("--python-version", PYTHON_VERSION, "--implementation", "cp"),
    *(part for abi in (f"cp{PYTHON_VERSION.replace('.', '')}", "abi3", "none") for part in ("--abi", abi)),
    *(part for platform in (*WASI_PLATFORM_TAGS, "any") for part in ("--platform", platform)),
]
_NOT_FOUND_PATTERN: Final = re.compile(r"No matching distribution found for (\S+)")
_UNREACHABLE_PATTERN: Final = re.compile(
    r"Failed to establish a new connection|Temporary failure in name resolution|Connection refused"
    r"|Connection timed out|Network is unreachable|Read timed out|ProxyError|SSLError|Max retries exceeded"
)
_MAX_MESSAGE_LENGTH: Final = 2_000
_MAX_ERROR_LINES: Final = 2_000
_PIP_RETRIES: Final = "2"  # at least one: only retry messages reveal an unreachable index
_PIP_LOOKUP_TIMEOUT_SECONDS: Final = 60.0  # for looking up one package, to explain why it was rejected
_PIP_VARIABLES: Final = (
    *("PIP_*", "HOME", "NETRC", "XDG_*", "*_proxy", "*_PROXY", "SSL_CERT_*", "*_CA_BUNDLE", "OPENSSL_*"),
    *("NIX_SSL_CERT_FILE", "PATH"),
)
"""The variables for pip's configuration, proxies and certificates."""
_KEYRING_VARIABLES: Final = ("*KEYRING*", "ARTIFACTS_*", "AWS_*", "CLOUDSDK_*", "DBUS_*", "GOOGLE_*", "VSS_*")
"""The variables with which keyring's backends log in to an index. pip gets them if keyring is installed."""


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
    # A package of that name in the index would not be ours.
    options = [f"{guest_pip.LOCAL_PROJECTS_OPTION}{COMPRESSION}", *[guest_pip.INDEX_ONLY_OPTION] * index_only]
    installed = {} if links else data_package.wheels()
    if installed:
        if (resolved := data_package.resolve_to_installed_wheels(needed.requirements)) is not None:
            return resolved
        options += _find_links_arguments(data_package.installed_folders(data_package.WHEELS_FOLDER))
    found = None
    native = {name: path for name, path in installed.items() if data_package.is_native_wheel(path)}
    if native:
        said: list[str] = []
        try:
            with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".txt") as pins:
                pins.writelines(f"{name}=={path.name.split('-')[1]}\n" for name, path in native.items())
                pins.flush()
                local = ["--constraint", pins.name, f"{guest_pip.LOCAL_PROJECTS_OPTION}{','.join(native)}"]
                found, warnings = _fetch(needed, into, links, said.append, [*options, *local])
        except BundleError:  # the program needs versions other than the precompiled ones
            for path in into.glob("*.whl"):
                path.unlink()
        else:
            for line in said:
                say(line)
    if found is None:
        found, warnings = _fetch(needed, into, links, say, options)
    for line in warnings:
        (warn or say)(line)
    return found


def _fetch(
    needed: DeclaredDependencies,
    into: Path,
    links: Sequence[Path],
    say: Callable[[str], object],
    more: Sequence[str],
) -> tuple[list[Path], list[str]]:
    """Like `fetch`, with additional arguments for pip. Return the wheels and the warnings."""
    wanted = list(needed.requirements)
    if needed.source is not None and not wanted:
        wanted = ["--requirement", str(needed.source.resolve())]
    where = ["--no-index", *_find_links_arguments(links)] if links else ["--retries", _PIP_RETRIES]
    where += more
    known: set[str] = set()
    with scratch_folder() as scratch:
        pure = Path(scratch, "pure")
        pure.mkdir()
        once = _MessageFilter(say, str(pure))
        while True:
            output = PipOutput(once, PACKAGES_WITH_PURE_FALLBACK - known)
            command = [
                "download",
                "-vv",
                "--dest",
                str(into),
                "--only-binary",
                ":all:",
                *_PIP_TARGET_ARGUMENTS,
                *where,
            ]
            code, said = _pip([*command, *_find_links_arguments([pure]), *wanted], needed, output)
            found = sorted(into.glob("*.whl"))
            taken = [(name, version) for name, version, *_ in (path.name.split("-") for path in found)]
            native = output.packages_with_skipped_native_wheels(taken)
            lacking = [name for name in native if name in PACKAGES_WITH_PURE_FALLBACK and name not in known]
            known.update(lacking)
            made = [name for name in lacking if _repack_as_pure_wheel(name, said, links, pure, needed, say)]
            if not made:
                break
            for path in found:
                path.unlink()
    if code and known and "HASH" in said:
        raise BundleError(
            f"{', '.join(sorted(known))} is used without its native code, so the wheel differs from the "
            "published one and has a different hash: remove the --hash options from the requirements, or "
            "use a pure-Python package"
        )
    if code:
        raise _error_for_pip_failure(said, links, needed, native)
    return found, output.downgrades(taken)


class _MessageFilter:
    """Forwards progress messages, except duplicates and those that mention the temporary directory `own`."""

    def __init__(self, say: Callable[[str], object], own: str) -> None:
        self._say = say
        self._own = own
        self._seen: set[str] = set()

    def __call__(self, line: str) -> None:
        if line not in self._seen and self._own not in line:
            self._seen.add(line)
            self._say(line)


def _discard_message(_line: str) -> None:
    """Discard a message."""


def _find_links_arguments(places: Sequence[Path]) -> list[str]:
    return [part for place in places for part in ("--find-links", str(place.resolve()))]


def _repack_as_pure_wheel(
    name: str,
    said: str,
    links: Sequence[Path],
    into: Path,
    needed: DeclaredDependencies,
    say: Callable[[str], object],
) -> bool:
    """Repack a package without its optional native code. Return True if a pure wheel now exists."""
    if not links:
        missing = _missing_requirement(said)
        wanted = missing if missing is not None and data_package.package_name_of(missing) == name else name
        machine = into.parent / "machine"
        command = ["download", "--no-deps", "--dest", str(machine), "--only-binary", ":all:", wanted]
        for python in PYTHON_VERSIONS:  # an old release has no wheels for newer Pythons
            code, _ = _pip(
                [*command, *PIP_PLATFORM_ARGUMENTS, "--python-version", python],
                needed,
                PipOutput(_discard_message),
            )
            if not code:
                break
        links = [machine]
    wheel = find_newest_wheel(name, links)
    if wheel is None:
        return False
    with contextlib.suppress(OSError, zipfile.BadZipFile):
        without_native_code(wheel, into)
        say(f"{name} is used without its native code, which only makes it faster")
        return True
    return False


def _missing_requirement(said: str) -> str | None:
    """Return the requirement that pip could not find."""
    found = _NOT_FOUND_PATTERN.search(said)
    # pip's messages quote requirements and metadata, and this text becomes an argument of another pip.
    return found[1] if found is not None and is_index_requirement(found[1]) else None


@contextlib.contextmanager
def _running_pip(
    arguments: Sequence[str], needed: DeclaredDependencies, output: int
) -> Iterator[subprocess.Popen[bytes]]:
    """Run pip until the end of a `with` block. `output` is for both of its streams."""
    keyring = _KEYRING_VARIABLES if find_spec("keyring") or shutil.which("keyring") else ()
    with scratch_folder(ignore_cleanup_errors=True) as scratch:  # a killed pip cannot remove its files
        pip = start_helper(
            f"{guest_pip.__name__}:run",
            *("--disable-pip-version-check", "--no-input", "--no-color", *arguments, *needed.pip_options),
            variables={**inherited([*_PIP_VARIABLES, *keyring, *needed.variables]), "TMPDIR": scratch},
            cwd=needed.folder,
            stdout=output,
            stderr=output,
        )
        try:
            yield pip.process
        finally:
            pip.kill()
            pip.join()


def _pip(arguments: Sequence[str], needed: DeclaredDependencies, output: PipOutput) -> tuple[int, str]:
    """Run pip, and return its exit code and standard error."""
    with contextlib.ExitStack() as stack:
        pip = stack.enter_context(
            _running_pip([*arguments, "--progress-bar", "off"], needed, subprocess.PIPE)
        )
        stdout, stderr = (
            stack.enter_context(io.TextIOWrapper(each, "utf-8", "replace"))
            for each in filter(None, (pip.stdout, pip.stderr))
        )
        # Only the end is kept: pip's warnings quote the metadata of wheels, which can be of any size.
        complaints: deque[str] = deque(maxlen=_MAX_ERROR_LINES)
        lines = iter(partial(stderr.readline, _MAX_MESSAGE_LENGTH), "")
        reader = threading.Thread(target=lambda: complaints.extend(lines))
        reader.start()
        try:
            for line in stdout:
                output.read(line)
                if output.is_futile:
                    pip.terminate()
                    break
        except BaseException:
            pip.kill()  # otherwise `join` would wait for pip to finish
            raise
        finally:
            reader.join()
        if pip.wait() == guest_pip.OUT_OF_BOUNDS_EXIT_CODE:
            raise BundleError(complaints[-1].strip())
        return pip.wait(), "".join(complaints)


def _error_for_pip_failure(
    said: str, links: Sequence[Path], needed: DeclaredDependencies, passed_over: Sequence[str]
) -> Exception:
    """Convert a pip failure to an error. `passed_over` lists packages whose native wheels it skipped."""
    if _UNREACHABLE_PATTERN.search(said):
        return BrokenError(
            "the package index is out of reach; try again, or put the wheels into a folder wheels/ beside "
            "the program"
        )
    wanted = _missing_requirement(said)
    if wanted is None and passed_over:
        names = ", ".join(passed_over)
        return NativeCodeError(
            f"the program needs {names}, which has native code: {_native_only_advice(passed_over)}"
        )
    if wanted is None:
        lines = [line for line in said.splitlines() if line.startswith("ERROR: ")] or said.splitlines()
        text = " ".join(line.removeprefix("ERROR: ").strip() for line in lines)[:_MAX_MESSAGE_LENGTH]
        return BundleError(f"pip cannot resolve the program's requirements: {text or 'it gave no reason'}")
    name = data_package.package_name_of(wanted)
    if name == "sklearn" and not links:  # the index has only a placeholder under this name
        return BundleError("sklearn is the name of a module: ask for the package scikit-learn instead")
    if name in EXTRAS and not links:  # no need to ask the index what it has
        return NativeCodeError(f"{wanted} has native code: {_native_only_advice([name])}")
    native = _native_wheel(name, wanted, links, needed)
    if native is not None:
        return NativeCodeError(f"{wanted} has native code ({native}): {_native_only_advice([name])}")
    if links:
        places = ", ".join(str(link) for link in links)
        return BundleError(
            f"{wanted} is not among the wheels of {places}, and the index is not used: put it there "
            f"(pip download {wanted})"
        )
    return BundleError(
        f"there is no wheel of {wanted} in pure Python for Python {PYTHON_VERSION}: "
        "look for its name and version in the index, or make a wheel of it (pip wheel) and put it into a "
        "folder wheels/ beside the program"
    )


def _native_only_advice(names: Sequence[str]) -> str:
    """Return advice about packages that exist only with native machine code."""
    if not set(names) <= EXTRAS.keys():
        return NATIVE_CODE_EXPLANATION
    installed = data_package.wheels()
    if extras := sorted({EXTRAS[name] for name in names if name not in installed}):
        return how_to_install(extras)
    versions = ", ".join(" ".join(installed[name].name.split("-")[:2]) for name in names)
    return f"the sandbox has only {versions}: allow that version, and give no folder of wheels"


def how_to_install(extras: Sequence[str]) -> str:
    """Return advice on installing extras that provide guest packages."""
    return f"wetware can build it for the sandbox: in a checkout of wetware, run `{extra_command(*extras)}`"


def _native_wheel(name: str, wanted: str, links: Sequence[Path], needed: DeclaredDependencies) -> str | None:
    """Return the file name of a package's native wheel, or None if there is none."""
    if not links:
        return _find_native_wheel_in_index(wanted, needed)
    for link in links:
        for path in [link] if link.is_file() else sorted(link.glob("*.whl")):
            with contextlib.suppress(BundleError):
                if normalize_package_name(path.name.split("-")[0]) == name and native_platform_tag(path):
                    return path.name
    return None


def _find_native_wheel_in_index(wanted: str, needed: DeclaredDependencies) -> str | None:
    with scratch_folder() as scratch:
        report = Path(scratch, "report.json")
        arguments = ["install", "--dry-run", "--quiet", "--no-deps", "--ignore-installed"]
        arguments += ["--only-binary", ":all:", "--target", scratch, "--report", str(report), wanted]
        with contextlib.suppress(OSError, subprocess.SubprocessError, ValueError, LookupError, BundleError):
            with _running_pip(arguments, needed, subprocess.DEVNULL) as pip:
                pip.wait(_PIP_LOOKUP_TIMEOUT_SECONDS)
            url = json.loads(report.read_bytes())["install"][0]["download_info"]["url"]
            path = Path(str(url).rpartition("/")[2])
            return path.name if native_platform_tag(path) else None
    return None
