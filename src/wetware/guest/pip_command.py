"""The `pip` command of snippets: `install`, `list`, `show` and `freeze`.

Missing packages come from the host, which decides what may be installed (`sandbox/installer.py`). A package
that is present keeps its version, because its modules may already be loaded.
"""

from __future__ import annotations

import asyncio
import importlib
import io
import json
import re
import shlex
import shutil
import sys
import threading
import zipfile
from concurrent.futures import ThreadPoolExecutor
from importlib import metadata
from pathlib import Path
from typing import Final

from wetware.base.unavailable_packages import ALTERNATIVES
from wetware.errors import LocalError, WetwareError
from wetware.guest import host
from wetware.guest.runner.package_patches import SITE_PACKAGES, use_site_packages

__all__ = ["FAILED_PACKAGES", "run"]

FAILED_PACKAGES: Final[set[str]] = set()
"""The packages that the host has refused, which hints must not recommend installing again."""

_HOW_TO_GRANT: Final = (
    "Only the operator grants packages: at the start of a session with packages=[...] (`ww mcp --package`), "
    "or for pip with installable=[...] (`ww mcp --installable`). `pip list` shows what is here."
)
_IGNORED_FLAG: Final = re.compile(
    r"-[qvUI]+|--(quiet|verbose|upgrade|user|system|pre|force-reinstall|ignore-installed|prefer-binary|local"
    r"|all|isolated|break-system-packages|disable-pip-version-check|no-(cache|cache-dir|deps|input|color"
    r"|compile|build-isolation|warn-script-location|warn-conflicts|python-version-warning))"
)
_OPTION_WITH_VALUE: Final = re.compile(
    r"-r|--(requirement|format|progress-bar|root-user-action|upgrade-strategy|only-binary|retries"
    r"|(default-)?timeout)"
)
_REQUIREMENT: Final = re.compile(r"([a-z0-9][a-z0-9._-]*)(\[[a-z0-9._,-]+\])?([=!~<>][^;@/]*)?(;.*)?")
_ARCHIVE_SUFFIXES: Final = (".whl", ".zip", ".tar.gz", ".tgz", ".tar.bz2")
_INSTALLATION_TOOLS: Final = ("pip", "setuptools", "wheel")
_MAX_NESTED_FILES: Final = 8

_installing: Final = threading.Lock()
"""The host keeps only one archive at a time."""


def run(arguments: list[str]) -> tuple[int, str]:
    """Run pip with the words that follow its name, and return its exit code and its output."""
    try:
        return 0, "".join(f"{line}\n" for line in _run(arguments))
    except (WetwareError, OSError, ValueError) as error:
        return 1, f"ERROR: {error}\n"


def _run(arguments: list[str]) -> list[str]:
    if arguments in (["--version"], ["-V"]):
        return [f"pip of the wetware sandbox (python {sys.version_info.major}.{sys.version_info.minor})"]
    words, style = _parse(arguments)
    match words:
        case ["install", *requirements]:
            if arguments[-1] == "install":
                raise LocalError("name at least one package to install")
            with _installing:
                return _install(requirements)
        case ["list"]:
            return _list(style)
        case ["freeze"]:
            return _list("freeze")
        case ["show", *names] if names:
            return _show(names)
    raise LocalError("this pip has only the commands `install NAME`, `show NAME`, `list` and `freeze`")


def _parse(arguments: list[str], depth: int = 0) -> tuple[list[str], str]:
    """Return the words that are not options, with those of requirements files, and the `--format`."""
    words, style, rest = [], "", iter(arguments)
    for word in rest:
        option, _, value = ("-r", "", word[2:]) if word.startswith("-r") else word.partition("=")
        if not word.startswith("-"):
            words.append(word)
        elif _OPTION_WITH_VALUE.fullmatch(option):
            if not (value := value or next(rest, "")):
                raise LocalError(f"the option {option} needs a value")
            if option in {"-r", "--requirement"}:
                words += _read_requirements(value, depth)
            elif option == "--format":
                style = value
        elif not _IGNORED_FLAG.fullmatch(word):
            raise LocalError(f"this pip has no option {option}: leave it out, and give only package names")
    return words, style


def _read_requirements(path: str, depth: int) -> list[str]:
    if depth > _MAX_NESTED_FILES:
        raise LocalError(f"requirements files are nested too deeply at {path}: list the packages in one file")
    words: list[str] = []
    for line in Path(path).read_text(encoding="utf-8-sig").replace("\\\n", " ").splitlines():
        text = re.sub(r"(^|\s)#.*", "", line).strip()
        if nested := re.fullmatch(r"(?:-r|--requirement)[\s=]*(.+)", text):
            words += ["-r", str(Path(path).parent / nested[1])]
        elif text:
            words += shlex.split(text) if text.startswith("-") else re.split(r"\s+(?=--)", text)
    return _parse(words, depth + 1)[0]


def _normalized(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def _present() -> dict[str, metadata.Distribution]:
    """Return the installed packages by normalized name. Of two with one name, imports find the first."""
    found = reversed(list(metadata.distributions()))
    return {_normalized(each.name): each for each in found if "Name" in each.metadata}


def _list(style: str) -> list[str]:
    rows = [(each.name, each.version) for _, each in sorted(_present().items())]
    if style == "json":
        return [json.dumps([{"name": name, "version": version} for name, version in rows])]
    if style == "freeze":
        return [f"{name}=={version}" for name, version in rows]
    rows[:0] = [("Package", "Version"), ("-------", "-------")]
    width = max(len(name) for name, _ in rows)
    return [f"{name:{width}} {version}" for name, version in rows]


def _show(names: list[str]) -> list[str]:
    present, lines = _present(), []
    if missing := [name for name in names if _normalized(name) not in present]:
        if missing == names:
            raise LocalError(f"Package(s) not found: {', '.join(missing)}")
        lines += [f"WARNING: Package(s) not found: {', '.join(missing)}"]
    for found in (present[_normalized(name)] for name in names if name not in missing):
        lines += [
            f"{field}: {found.metadata.json.get(field.lower(), '')}"
            for field in ("Name", "Version", "Summary")
        ]
        needed = [each for each in found.requires or () if "extra" not in each.partition(";")[2]]
        lines += [f"Location: {found.locate_file('')}", f"Requires: {', '.join(needed)}", "---"]
    return lines[:-1]


def _install(requirements: list[str]) -> list[str]:
    present, lines, missing = _present(), [], []
    for given in requirements:
        text = "".join(given.lower().split())
        if (found := _REQUIREMENT.fullmatch(text)) is None or text.endswith(_ARCHIVE_SUFFIXES):
            raise LocalError(
                f"cannot install {given!r}: give a package's name, not a URL, a file or a folder"
            )
        name, extras, versions, marker = found.groups("")
        if (package := present.get(_normalized(name))) is not None:
            lines.append(f"Requirement already satisfied: {name} ({package.version})")
            if extras or versions not in {"", f"=={package.version}"}:
                lines.append(f"WARNING: {name} stays as it is; {extras}{versions} was not applied")
        elif name in sys.stdlib_module_names:
            lines.append(f"Requirement already satisfied: {name} (standard library)")
        elif marker:
            lines.append(f"WARNING: skipped {name}, because of its condition: install it by name if needed")
        elif name in _INSTALLATION_TOOLS and "pip" in (name, *requirements):  # `pip install -U pip wheel`
            lines.append(f"Skipped {name}: it is not needed to install packages here")
        else:
            missing.append(text)
    if missing and host.IN_SUBPROCESS:  # it has none of the session's capabilities
        raise LocalError(
            f"a subprocess cannot download packages: run `%pip install {shlex.join(missing)}` as Python code "
            f"of the session. {_HOW_TO_GRANT}"
        )
    if missing:
        _unpack(_download(missing, list(present)))
        added = [f"{each.name}-{each.version}" for name, each in _present().items() if name not in present]
        if not added:  # the operator's entry has a condition that does not hold here
            raise LocalError(f"the host sent nothing for {', '.join(missing)}. {_HOW_TO_GRANT}")
        lines.append(f"Successfully installed {' '.join(sorted(added))}")
    return lines


def _download(missing: list[str], present: list[str]) -> io.BytesIO:
    loop: asyncio.AbstractEventLoop | None = asyncio._get_running_loop()  # noqa: SLF001 - as asyncio.run does
    abandoned = threading.Event()
    work = _receive(missing, present, abandoned)
    if loop is None or not loop.is_running():
        return asyncio.run(work)
    # This call blocks the event loop, so only another thread can reach the host (`relay.py`).
    pool = ThreadPoolExecutor(1, "pip")
    outcome = pool.submit(asyncio.run, work)
    try:
        pool.shutdown()
    finally:
        abandoned.set()  # after an interrupt, the thread would take the archive from the next attempt
    return outcome.result()


async def _receive(missing: list[str], present: list[str], abandoned: threading.Event) -> io.BytesIO:
    from wetware.guest.session import NotGrantedError, granted

    installer, archive = granted("_installer"), io.BytesIO()
    try:
        size = await installer.fetch(missing, present)
    except NotGrantedError:
        raise _refusal(missing, f"{', '.join(missing)} is not installable here") from None
    except (PermissionError, LookupError, RuntimeError) as error:
        raise _refusal(missing, str(error)) from None
    while archive.tell() < size and not abandoned.is_set():
        if not archive.write(await installer.read(archive.tell())):
            raise LocalError("an interrupted `pip install` has taken the download: try again")
    return archive


def _refusal(missing: list[str], why: str) -> LocalError:
    """Return the error for a refused installation, and record which packages caused it."""
    names = [_normalized(re.split(r"[^\w.-]", text)[0]) for text in missing]
    if unavailable := [name for name in names if name in ALTERNATIVES]:  # a grant would not help
        rest = " Nothing was installed: install the others separately." if names != unavailable else ""
        return LocalError(f"{why}; {'; '.join(ALTERNATIVES[name] for name in unavailable)}.{rest}")
    blamed = re.findall(r"[\w-]+", _normalized(why.partition(";")[0]))  # the rest lists what is installable
    FAILED_PACKAGES.update(set(names).intersection(blamed) or names)
    return LocalError(f"{why}. {_HOW_TO_GRANT}")


def _unpack(content: io.BytesIO) -> None:
    target = Path(SITE_PACKAGES)
    target.mkdir(parents=True, exist_ok=True)
    before = set(target.iterdir())
    try:
        with zipfile.ZipFile(content) as archive:
            archive.extractall(target)
    except BaseException:  # half a package would count as present
        for path in set(target.iterdir()) - before:
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()
        raise
    use_site_packages()
    importlib.invalidate_caches()
