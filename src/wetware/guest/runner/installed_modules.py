"""Imports the native modules that pip has installed, if the host has linked them into this interpreter."""

from __future__ import annotations

import _imp
from importlib.machinery import ExtensionFileLoader, ModuleSpec
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.library_names import exact_library_name
from wetware.guest.runner import new_modules
from wetware.guest.runner.site_packages import SITE_PACKAGES

if TYPE_CHECKING:
    from types import ModuleType

__all__ = ["explain_in_command", "install"]

_WASM_MAGIC: Final = b"\0asm"
_UPGRADED: Final = (
    "its package was upgraded after a snippet had imported it. Run the snippet `%restart`, which keeps the "
    "files but not the variables; or use it in a `python` command"
)
_IN_COMMAND: Final = (
    "a command has only the native modules that were installed before it started, in its environment or on "
    "PYTHONPATH"
)
_NOT_LINKED: Final = (
    "a snippet has only the native modules that pip has installed in /usr/local, if they can all be linked. "
    "Import it in a `python` command, which either works or says why not"
)
_why_missing = [_NOT_LINKED]


def install() -> None:
    """Replace the way in which the standard loader opens a module's file."""
    setattr(ExtensionFileLoader, "create_module", _create_module)  # noqa: B010 - mypy refuses an assignment


def explain_in_command(problem: str) -> None:
    """Set the reason for which a `python` command lacks a module: the host's `problem`, if it has one."""
    _why_missing[0] = problem or _IN_COMMAND


def _create_module(loader: ExtensionFileLoader, spec: ModuleSpec) -> ModuleType:
    path = loader.path
    try:
        content = loader.get_data(path)
    except OSError as error:
        raise ImportError(f"{path}: {error.strerror}", name=spec.name, path=path) from None
    if not content.startswith(_WASM_MAGIC):
        raise _failure(
            spec, path, "it is machine code for another system, and the sandbox runs only WebAssembly"
        )
    in_folder = "/".join(path.split("/")[-spec.name.count(".") - 1 :])
    if new_modules.is_outdated(spec.name):
        raise _failure(spec, path, _UPGRADED, is_unlinked=True)
    library = exact_library_name(f"/{in_folder}", content)
    try:
        module = _imp.create_dynamic(ModuleSpec(spec.name, loader, origin=library))
    except ImportError as error:
        if error.path != library:  # the module's own code has raised it
            raise
    else:
        module.__file__ = path  # replace the name that was given to `dlopen`
        return module
    problem = new_modules.note_failed_import(in_folder) if path.startswith(SITE_PACKAGES) else ""
    raise _failure(spec, path, problem or _why_missing[0], is_unlinked=bool(problem))


def _failure(spec: ModuleSpec, path: str, problem: str, *, is_unlinked: bool = False) -> ImportError:
    failure = ImportError(f"cannot load the native module {spec.name}: {problem}", name=spec.name, path=path)
    vars(failure)["is_unlinked"] = is_unlinked  # for `hints.py`
    return failure
