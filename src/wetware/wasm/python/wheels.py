"""Reads pure-Python and WASI wheels for inclusion in a bundle.

Invariants:

1. No package code is run: a wheel is only unpacked. Files that would not be installed next to the modules
   (scripts, headers, data) are omitted.
2. A wheel with native machine code is rejected, whether its name or its content reveals that. A WASI wheel
   may have native modules, which are linked into an interpreter (`linked_interpreter.py`), and no other
   native files.
3. Two files with the same name must have the same content: neither is chosen silently.

Source: the binary distribution format (packaging.python.org), its file names and its `.data` folders.
"""

from __future__ import annotations

import csv
import hashlib
import io
import re
import zipfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.installation import WASI_PLATFORM_TAGS
from wetware.base.guest_protocol.python_version import PYTHON_VERSION
from wetware.errors import LimitError, WetwareError
from wetware.wasm.linking.shared_library import EMSCRIPTEN_MARK
from wetware.wasm.python.bundle import MAX_BUNDLE_BYTES, MAX_FILES, BundleError, check_name
from wetware.wasm.python.zip_entries import read_entry

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

__all__ = [
    "LIBRARY_SUFFIXES",
    "PYTHON_VERSION",
    "WASI_PLATFORM_TAGS",
    "NativeCodeError",
    "Wheel",
    "has_library_name",
    "is_library",
    "is_machine_code_file",
    "is_plainly_named_library",
    "merge",
    "native_platform_tag",
    "normalize_package_name",
    "read_wheel",
    "with_record",
    "write_wheel",
]

LIBRARY_SUFFIXES: Final = (".cpython-314-wasm32-wasi.so", ".abi3.so")
"""The suffixes of native modules that can be linked."""
_EMSCRIPTEN_SUFFIX: Final = ".cpython-314-wasm32-emscripten.so"
"""The suffix of native modules in PEP 783 wheels. It is replaced by the first entry of `LIBRARY_SUFFIXES`."""
_BUILD_AND_TEST_FILES: Final = re.compile(r"(^|/)tests/|\.(pyi|h|hpp|pxd|pyx|a|c|cpp)$")
"""Files in index wheels that are only for building or testing the package. They are half of numpy."""

_WASM_MAGIC: Final = b"\0asm"
_NATIVE_SUFFIX: Final = re.compile(r"\.(so|pyd|dylib|dll|a|o)(\.\d+)*$")
_OMITTED_METADATA_FILES: Final = frozenset(
    {"RECORD", "RECORD.jws", "RECORD.p7s", "INSTALLER", "REQUESTED", "direct_url.json"}
)
_METADATA: Final = re.compile(r"[^/]+\.dist-info/METADATA")
_ZIP_EPOCH: Final = (1980, 1, 1, 0, 0, 0)
_SITE_PACKAGES_INSTALL_SCHEMES: Final = ("purelib", "platlib")
NATIVE_CODE_EXPLANATION: Final = (
    "programs run in a WebAssembly sandbox, which loads no code of this machine: take another version or "
    "package that is pure Python, or a wheel for WASI"
)


class NativeCodeError(BundleError):
    """A package contains native machine code."""


@dataclass(frozen=True, slots=True)
class Wheel:
    """An unpacked wheel.

    Attributes:
        name, version: The package name and version from the wheel's file name.
        sha256: The hash of the wheel file, in hexadecimal.
        files: The files to include in a bundle, by name.
        file_name, content: The wheel file itself. For a sandbox's pip, it can be a source archive, which
            has no `files`.
    """

    name: str
    version: str
    sha256: str
    files: dict[str, bytes]
    file_name: str = ""
    content: bytes = field(default=b"", repr=False)

    def __str__(self) -> str:
        return f"{self.name} {self.version}"


def normalize_package_name(name: str) -> str:
    """Return the normalized form of a package name."""
    return re.sub(r"[-_.]+", "-", name).lower()


def is_machine_code_file(file: str) -> bool:
    """Return whether a file name in a wheel indicates native machine code."""
    return _NATIVE_SUFFIX.search(file) is not None


def has_library_name(file: str) -> bool:
    """Return whether a file in a wheel is named like a native module that can be linked."""
    return file.endswith((*LIBRARY_SUFFIXES, _EMSCRIPTEN_SUFFIX))


def is_library(name: str, content: bytes) -> bool:
    """Return whether a file is a native module that can be linked."""
    return name.endswith(LIBRARY_SUFFIXES) and content.startswith(_WASM_MAGIC)


def is_plainly_named_library(name: str, content: bytes) -> bool:
    """Return whether a file is WebAssembly with a name such as `NAME.so`, which names no Python version."""
    is_plain = name.endswith(".so") and ".cpython-" not in name and not has_library_name(name)
    return is_plain and content.startswith(_WASM_MAGIC)


def _split_wheel_name(path: Path) -> tuple[str, str, str, str, str]:
    parts = path.name.removesuffix(".whl").split("-")
    if not path.name.endswith(".whl") or len(parts) not in {5, 6}:
        raise BundleError(
            f"{path.name} is not a valid wheel file name (NAME-VERSION-py3-none-any.whl); fetch it again"
        )
    return parts[0], parts[1], parts[-3], parts[-2], parts[-1]


def native_platform_tag(path: Path) -> str:
    """Return the platform tag in a wheel's file name, or "" for a pure-Python or WASI wheel."""
    _, _, _, abi, platform = _split_wheel_name(path)
    if platform in WASI_PLATFORM_TAGS:
        return ""
    return "" if platform == "any" and abi == "none" else platform if platform != "any" else abi


def read_wheel(path: Path) -> Wheel:
    """Unpack a wheel.

    Raises:
        NativeCodeError: The wheel contains native machine code.
        BundleError: The wheel cannot be read, or is for another Python version.
        LimitError: The wheel exceeds the maximum size of a bundle.
    """
    name, version, python, _, platform = _split_wheel_name(path)
    tag = native_platform_tag(path)
    if tag:
        raise NativeCodeError(f"{name} {version} has native code (for {tag}): {NATIVE_CODE_EXPLANATION}")
    if not any(each.startswith(("py3", "cp3")) for each in python.split(".")):
        raise BundleError(
            f"{name} {version} is for Python 2 ({path.name}); programs run in Python {PYTHON_VERSION}"
        )
    try:
        content = path.read_bytes()
        files = _unpack(content)
    except WetwareError:
        raise
    except OSError as error:
        raise BundleError(f"{path.name} cannot be read: {error.strerror}") from None
    except Exception as error:  # noqa: BLE001 - each way of compressing has errors of its own
        raise BundleError(f"{path.name} cannot be read: {error}; fetch it again") from None
    files = _with_linkable_names(files, platform)
    if "emscripten" in platform:
        files |= {inner: code + EMSCRIPTEN_MARK for inner, code in files.items() if is_library(inner, code)}
    native = (
        inner
        for inner in sorted(files)
        if is_machine_code_file(inner) and not is_library(inner, files[inner])
    )
    machine = next(native, None)
    if machine is not None:
        raise NativeCodeError(f"{name} {version} has native code ({machine}): {NATIVE_CODE_EXPLANATION}")
    return Wheel(name, version, hashlib.sha256(content).hexdigest(), files, path.name, content)


def _with_linkable_names(files: dict[str, bytes], platform: str) -> dict[str, bytes]:
    """Give each WebAssembly module the sandbox's suffix. If two get the same name, CPython's choice wins."""
    suffixed = [inner for inner in files if inner.endswith(_EMSCRIPTEN_SUFFIX)]
    plain = [
        inner
        for inner in files
        if platform in WASI_PLATFORM_TAGS and is_plainly_named_library(inner, files[inner])
    ]
    found = dict(files)
    for inner in suffixed:
        found.setdefault(inner.removesuffix(_EMSCRIPTEN_SUFFIX) + LIBRARY_SUFFIXES[0], found.pop(inner))
    for inner in plain:
        names = [inner.removesuffix(".so") + suffix for suffix in LIBRARY_SUFFIXES]
        content = found.pop(inner)
        if found.keys().isdisjoint(names):
            found[names[0]] = content
    if suffixed or (plain and "emscripten" in platform):
        return {inner: content for inner, content in found.items() if not _BUILD_AND_TEST_FILES.search(inner)}
    return found


def _unpack(content: bytes) -> dict[str, bytes]:
    files: dict[str, bytes] = {}
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        entries = [entry for entry in archive.infolist() if not entry.is_dir()]
        size = sum(entry.file_size for entry in entries)
        if len(entries) > MAX_FILES or size > MAX_BUNDLE_BYTES:
            raise LimitError(
                f"a wheel holds {len(entries)} files and {size} bytes; a bundle may have at most "
                f"{MAX_FILES} files and {MAX_BUNDLE_BYTES} bytes",
                limit="bundle-bytes",
                used=size,
                allowed=MAX_BUNDLE_BYTES,
            )
        for entry in entries:
            check_name(entry.filename)
            name = _name_in_bundle(entry.filename)
            if name is not None:
                files[name] = read_entry(archive, entry)
    return files


def _name_in_bundle(name: str) -> str | None:
    """Return the name that a file from a wheel gets in the bundle, or None if the file is omitted."""
    top, _, rest = name.partition("/")
    if top.endswith(".data"):
        scheme, _, inner = rest.partition("/")
        return inner if scheme in _SITE_PACKAGES_INSTALL_SCHEMES and inner else None
    if top.endswith(".dist-info") and rest in _OMITTED_METADATA_FILES:
        return None
    return None if "__pycache__/" in name or name.endswith(".pyc") else name


def with_record(files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return a package's files and a new list of them, without which pip cannot replace the package."""
    paths = [f"{name.partition('/')[0]}/RECORD" for name in files if _METADATA.fullmatch(name)][:1]
    text = io.StringIO()
    csv.writer(text).writerows((name, "", "") for name in sorted({*files, *paths}))
    return {**files, **dict.fromkeys(paths, text.getvalue().encode(errors="replace"))}


def write_wheel(files: Mapping[str, bytes], origin: str = "", compression: int = zipfile.ZIP_STORED) -> bytes:
    """Return a wheel that depends only on the arguments.

    `origin` is the SHA-256 hash of the wheel that it replaces, which a sandbox's pip compares with `--hash`.
    """
    with zipfile.ZipFile(content := io.BytesIO(), "w") as archive:
        archive.comment = origin.encode()
        for name, data in sorted(with_record(files).items()):
            archive.writestr(zipfile.ZipInfo(name, _ZIP_EPOCH), data, compression)
    return content.getvalue()


def merge(program: Mapping[str, bytes], wheels: Iterable[Wheel]) -> dict[str, bytes]:
    """Merge the files of a program and its packages.

    Raises:
        BundleError: Two files with the same name differ, or a module of the program shadows a package.
    """
    files = dict(program)
    own = {module for name in program if (module := _top_level_module_name(name)) not in {None, "__main__"}}
    owner: dict[str, Wheel] = {}
    for wheel in sorted(wheels, key=lambda each: normalize_package_name(each.name)):
        for name, content in wheel.files.items():
            hidden = _top_level_module_name(name)
            if hidden in own:
                raise BundleError(
                    f"the program's own {hidden} hides the module of that name in {wheel}: rename it"
                )
            if files.get(name, content) != content:
                other = owner.get(name, "the program")
                raise BundleError(f"{other} and {wheel} both have the file {name}: leave one of them out")
            files[name] = content
            owner[name] = wheel
    return files


def _top_level_module_name(name: str) -> str | None:
    """Return the top-level module or package that a file defines, or None."""
    top, slash, rest = name.partition("/")
    if not slash:
        return top[:-3] if top.endswith(".py") else None
    return top if rest == "__init__.py" else None
