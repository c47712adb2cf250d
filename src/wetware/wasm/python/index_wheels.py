"""Fetches wheels for a caller that is not trusted, such as an account's job.

pip runs outside the sandbox, with this machine's configuration and credentials. Invariants:

1. The caller chooses only names and versions. Neither it nor a wheel's metadata can give pip a URL, a path or
   an option, so only wheels of the configured index are fetched, and no package code runs.
2. The index is not asked about a package that is not allowed.
3. Time, memory and size are bounded, and nothing stays on disk, not even in pip's cache.

Tests: `tests/accounts/test_account_packages.py`.
"""

from __future__ import annotations

import json
import time
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.package_extras import COMPRESSION
from wetware.base.private_paths import scratch_folder
from wetware.wasm.python import guest_pip
from wetware.wasm.python.accelerated import PACKAGES_WITH_PURE_FALLBACK, without_native_code
from wetware.wasm.python.bundle import MAX_BUNDLE_BYTES, BundleError
from wetware.wasm.python.data_package import package_name_of
from wetware.wasm.python.declared import DeclaredDependencies, is_index_requirement
from wetware.wasm.python.fetch import fetch
from wetware.wasm.python.wheels import Wheel, read_wheel

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Sequence

__all__ = ["check_allowed", "check_requirements", "fetch_index_wheels"]

MAX_REQUIREMENTS: Final = 500
MAX_REQUIREMENT_LENGTH: Final = 500
MAX_FETCH_SECONDS: Final = 600.0
MAX_PIP_MEMORY_BYTES: Final = 1 << 30


def check_requirements(requirements: Sequence[str]) -> None:
    """Raise `BundleError` unless each requirement names a package of an index."""
    if len(requirements) > MAX_REQUIREMENTS:
        raise BundleError(f"too many packages: {len(requirements)}; name at most {MAX_REQUIREMENTS}")
    for each in requirements:
        if len(each) > MAX_REQUIREMENT_LENGTH or "\0" in each or not is_index_requirement(each):
            raise BundleError(f'invalid requirement {each[:80]!r}: name a package, such as "jinja2>=3"')


def check_allowed(requirements: Iterable[str], allowed: Collection[str] | None) -> None:
    """Raise `BundleError` unless each package is among the normalized names in `allowed`. None allows all."""
    for name in map(package_name_of, requirements):
        if allowed is not None and name not in allowed and name != COMPRESSION:  # wetware adds that itself
            raise BundleError(guest_pip.NOT_ALLOWED_MESSAGE.format(name[:80]))


def fetch_index_wheels(
    requirements: Sequence[str],
    *,
    constraints: Sequence[str] = (),
    pre: bool = False,
    prefer_pure: bool = False,
    allowed: Collection[str] | None = None,
    max_bytes: int = MAX_BUNDLE_BYTES,
    warn: Callable[[str], object] | None = None,
) -> list[Wheel]:
    """Return the unpacked wheels of packages and their dependencies. This blocks.

    Args:
        requirements: Names with optional versions, such as "jinja2>=3".
        constraints: Versions for packages that are fetched only if they are dependencies.
        pre: Whether pre-releases count like other versions, also for dependencies.
        prefer_pure: Whether to avoid native modules, because the receiver cannot load them.
        allowed: The normalized names of the packages that may be used, including dependencies; None for all.
        max_bytes: The maximum size of the downloads.
        warn: Called for each package of which an older version had to be chosen.

    Raises:
        BundleError: A requirement is invalid, not allowed or unavailable, or exceeds a limit.
        LimitError: A wheel unpacks to more than a program can hold.
        BrokenError: The package index is unreachable.
    """
    check_requirements(requirements)
    check_requirements(constraints)
    check_allowed(requirements, allowed)
    if not requirements:
        return []
    bounds = {
        "allowed": None if allowed is None else [*allowed, COMPRESSION],
        "max_bytes": min(max_bytes, MAX_BUNDLE_BYTES),
        "max_memory": MAX_PIP_MEMORY_BYTES,
        "deadline": time.monotonic() + MAX_FETCH_SECONDS,
    }
    options = [guest_pip.INDEX_ONLY_OPTION, "--no-cache-dir", guest_pip.BOUNDS_OPTION + json.dumps(bounds)]
    options += ["--pre"] * pre + [guest_pip.PREFER_PURE_OPTION] * prefer_pure
    wheels, size = [], 0
    with scratch_folder() as empty, scratch_folder() as downloads:
        if constraints:
            (pins := Path(downloads, "constraints.txt")).write_text("\n".join(constraints), encoding="utf-8")
            options += "--constraint", str(pins)
        # In any other working directory, pip might find a file with a requirement's name.
        needed = DeclaredDependencies(None, Path(empty), tuple(requirements), (), pip_options=tuple(options))
        for path in fetch(needed, Path(downloads), links=(), say=lambda _line: None, warn=warn):
            wheel = read_wheel(path)
            if prefer_pure and _has_optional_native_code(wheel):
                wheel = read_wheel(without_native_code(path, Path(empty)))
            wheels.append(wheel)
            check_allowed([wheel.name], allowed)  # the extras' wheels are found without pip
            if (size := size + sum(map(len, wheel.files.values()))) > MAX_BUNDLE_BYTES:
                raise BundleError(f"the packages unpack to more than {MAX_BUNDLE_BYTES} bytes: use fewer")
    return wheels


def _has_optional_native_code(wheel: Wheel) -> bool:
    is_pure = wheel.file_name.endswith("-any.whl")
    return not is_pure and package_name_of(wheel.name) in PACKAGES_WITH_PURE_FALLBACK
