"""A pip wrapper that resolves packages for the guest's Python. `fetch.py` runs it as a subprocess.

pip can select files for another version and platform, but evaluates environment markers (`; sys_platform ==
"win32"`) for the Python that runs it, which would give the wrong dependencies. So its marker environment is
replaced.

pip's `--only-binary` applies to index packages. But a package can name a dependency by URL, and pip would run
code from that source archive to read its metadata. Such dependencies are rejected, and a pip that cannot be
patched to reject them is not used.

Source: https://packaging.python.org/en/latest/specifications/dependency-specifiers/#environment-markers.
"""

from __future__ import annotations

import contextlib
import importlib
import json
import os
import re
import runpy
import sys
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NoReturn

from wetware.base.text import decode_text
from wetware.packages.pip_settings import restrict_settings

if TYPE_CHECKING:
    from wetware.packages.pip_choices import Chooser

INDEX_ONLY_OPTION: Final = "--index-only"
"""The argument that rejects all requirements given as URLs, even wheels."""
PREFER_PURE_OPTION: Final = "--prefer-pure"
"""The argument that prefers a pure-Python wheel to a WebAssembly wheel of the same version."""
LOCAL_PROJECTS_OPTION: Final = "--local-projects="
"""The prefix of an argument that lists packages which are not looked up in the index."""
BOUNDS_OPTION: Final = "--bounds="
"""The prefix of an argument with the arguments of `_enforce_bounds`, as JSON."""
CHOICES_OPTION: Final = "--choices="
"""The prefix of an argument with the arguments of `Chooser`, as JSON."""
OUT_OF_BOUNDS_EXIT_CODE: Final = 77
"""The exit code if a bound is exceeded. The last line of standard error says which."""
_USE_LESS: Final = "use fewer or smaller ones"
NOT_ALLOWED_MESSAGE: Final = "the package {!r} is not allowed: add it to `packages` in the node's policy"
_BOUNDS_CHECK_SECONDS: Final = 0.05

GUEST_ENVIRONMENT_MARKERS: Final = {
    "implementation_name": "cpython",
    "implementation_version": "3.14.0",
    "os_name": "posix",
    "platform_machine": "wasm32",
    "platform_python_implementation": "CPython",
    "platform_release": "0.0.0",
    "platform_system": "wasi",
    "platform_version": "0.0.0",
    "python_full_version": "3.14.0",
    "python_version": "3.14",
    "sys_platform": "wasi",
}
"""The values of the environment markers inside a guest."""


def run() -> None:
    """Patch pip for guests, and run it with this program's arguments."""
    from wetware.packages.pip_choices import Chooser

    choices = next(word for word in sys.argv if word.startswith(CHOICES_OPTION))
    chooser = Chooser(**json.loads(choices.removeprefix(CHOICES_OPTION)))
    index_only = INDEX_ONLY_OPTION in sys.argv
    local = {
        name
        for word in sys.argv
        if word.startswith(LOCAL_PROJECTS_OPTION)
        for name in word[len(LOCAL_PROJECTS_OPTION) :].split(",")
    }
    for word in sys.argv:
        if word.startswith(BOUNDS_OPTION):
            _enforce_bounds(chooser, **json.loads(word.removeprefix(BOUNDS_OPTION)))
    if PREFER_PURE_OPTION in sys.argv:
        _prefer_pure_wheels()
    own = INDEX_ONLY_OPTION, PREFER_PURE_OPTION, LOCAL_PROJECTS_OPTION, BOUNDS_OPTION, CHOICES_OPTION
    sys.argv = [word for word in sys.argv if not word.startswith(own)]
    markers: Any = importlib.import_module("pip._vendor.packaging.markers")
    markers.default_environment = GUEST_ENVIRONMENT_MARKERS.copy
    restrict_settings()
    _reject_source_archives(chooser, index_only=index_only)
    _accept_all_supported_encodings()
    _skip_index_for(local)
    chooser.patch()
    try:
        runpy.run_module("pip", run_name="__main__", alter_sys=True)
    finally:
        chooser.write_report()


def _enforce_bounds(
    chooser: Chooser, allowed: list[str] | None, max_bytes: int, max_memory: int, deadline: float
) -> None:
    """End pip if it looks for a package that is not allowed, or uses too much disk, memory or time."""
    finder = importlib.import_module("pip._internal.index.package_finder").PackageFinder
    find = finder.find_all_candidates
    downloads = Path(os.environ["TMPDIR"])  # `fetch.py` gives each command its own

    def stop(problem: str, remedy: str = "") -> NoReturn:
        try:
            os.write(2, f"\n{problem}\n".encode())
            chooser.note_limit(problem, remedy)
        finally:  # also if the parent is gone
            os._exit(OUT_OF_BOUNDS_EXIT_CODE)

    def find_allowed(self: object, project_name: str) -> object:
        if allowed is not None and (name := re.sub(r"[-_.]+", "-", project_name).lower()) not in allowed:
            stop(NOT_ALLOWED_MESSAGE.format(name[:80]))
        return find(self, project_name)

    def watch() -> None:
        while time.monotonic() < deadline:
            if not downloads.is_dir():  # the parent removes it when it exits
                stop("the directory for the downloads was removed: try again")
            with contextlib.suppress(OSError):  # pip has removed a file meanwhile
                if sum(path.stat().st_size for path in downloads.rglob("*") if path.is_file()) > max_bytes:
                    stop(f"the packages take more than the {max_bytes} bytes that may be stored", _USE_LESS)
            # pip unpacks a wheel's metadata in memory, so a small download can take gigabytes.
            with contextlib.suppress(OSError):  # only Linux has this file
                pages = int(Path("/proc/self/statm").read_bytes().split()[1])
                if pages * os.sysconf("SC_PAGE_SIZE") > max_memory:
                    stop(f"resolving the packages takes more than {max_memory} bytes of memory", _USE_LESS)
            time.sleep(_BOUNDS_CHECK_SECONDS)
        stop("fetching the packages took too long", "use fewer, or give their exact versions")

    finder.find_all_candidates = find_allowed
    threading.Thread(target=watch, daemon=True).start()


def _reject_source_archives(chooser: Chooser, *, index_only: bool) -> None:
    """Make pip reject source archives, because building one would run its code on the host."""
    failed = importlib.import_module("pip._internal.exceptions").InstallationError
    preparer = importlib.import_module("pip._internal.operations.prepare").RequirementPreparer
    prepare = preparer.prepare_linked_requirement

    def prepare_wheel(self: Any, wanted: Any, *more: Any, **named: Any) -> Any:
        if wanted.original_link is not None and index_only:
            chooser.note_url(wanted)
        if wanted.editable or not wanted.link.is_wheel:
            raise failed(f"{wanted} is not a wheel, and building a wheel would run the package's code")
        if index_only and wanted.original_link is not None:
            raise failed(f"{wanted} is given as a URL, but only packages from the package index are allowed")
        return prepare(self, wanted, *more, **named)

    preparer.prepare_linked_requirement = prepare_wheel
    # A file of constraints can include requirements, and so name a project's folder.
    preparer.prepare_editable_requirement = prepare_wheel


def _prefer_pure_wheels() -> None:
    """Put the tags of pure-Python wheels first. pip ranks the wheels of one version by that order."""
    target = importlib.import_module("pip._internal.models.target_python")
    supported = target.get_supported
    vars(target)["get_supported"] = lambda **wanted: sorted(
        supported(**wanted), key=lambda tag: tag.platform != "any"
    )


def _skip_index_for(names: set[str]) -> None:
    """Stop pip from looking up the given packages in the package index.

    Reading the index page of a package with many files, such as numpy, takes seconds.
    """
    with contextlib.suppress(ImportError, AttributeError):  # another pip is only slower
        scope: Any = importlib.import_module("pip._internal.models.search_scope").SearchScope
        locations = scope.get_index_urls_locations

        def unless_local(self: Any, project_name: str) -> Any:
            return (
                [] if re.sub(r"[-_.]+", "-", project_name).lower() in names else locations(self, project_name)
            )

        scope.get_index_urls_locations = unless_local


def _accept_all_supported_encodings() -> None:
    """Make pip read requirements files in every encoding that wetware supports."""
    files: Any = importlib.import_module("pip._internal.req.req_file")
    files._decode_req_file = decode_text  # noqa: SLF001 - pip has no option for this
