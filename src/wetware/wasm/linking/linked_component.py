"""Links native modules into an interpreter by appending them to its component.

    …                                  ;; the interpreter's original component
    (core module $library …)
    (core instance $library (instantiate $library (with "interpreter" …) (with "places" …) …))

Source: the component model's binary format (github.com/WebAssembly/component-model, `design/mvp/Binary.md`).
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final, TypedDict

from blake3 import blake3

from wetware.wasm.component.index_spaces import CORE_INSTANCE, CORE_MODULE, IndexSpaces, section
from wetware.wasm.linking.adapters import adapt_functions, find_mismatches
from wetware.wasm.linking.exceptions import convert_legacy_exceptions
from wetware.wasm.linking.layout import ADDRESSES_MODULE, INTERPRETER, Interpreter, Layout, is_needed
from wetware.wasm.linking.setup import addresses_module, initializer_module
from wetware.wasm.linking.shared_library import SharedLibrary
from wetware.wasm.linking.stack_checks import add_stack_checks
from wetware.wasm.linking.start_function import export_start_without_zeroing
from wetware.wasm.loading.binary import Buffer, leb, name_bytes, view_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

__all__ = ["Analysis", "Linked", "analyse", "analysis_key", "link", "linker_digest", "main_module"]

_INSTANCE_SORT: Final = 0x12
_SUPPORT, _LIBCXX = "support", "libcxx"
"""The support libraries (`native/support.py`). The second is large, and is linked only if it is needed."""
_LINKER_VERSION: Final = b"3"
"""Increment this when the linker's output changes, so that cached interpreters are linked again."""


@dataclass(frozen=True, slots=True)
class Linked:
    """An interpreter with native modules linked in.

    Attributes:
        component: The extended component.
        memory: The bytes to append to the interpreter's memory image.
        table: The new size of the table.
    """

    component: bytes
    memory: bytes
    table: int


def main_module(component: Buffer) -> tuple[int, bytes]:
    """Return the index and bytes of the interpreter's core module, the largest in its component."""
    spaces = IndexSpaces(component)
    index, place = max(
        ((index, each) for index, each in enumerate(spaces.modules) if each is not None),
        key=lambda found: found[1].end - found[1].start,
    )
    return index, bytes(component[place.start : place.end])


def _support_library(name: str) -> bytes:
    return Path(__file__).with_name(f"{name}.library").read_bytes()


@cache
def linker_digest() -> bytes:
    """Return a hash of everything that affects the output of `link`, other than its arguments."""
    return blake3(_LINKER_VERSION + _support_library(_SUPPORT) + _support_library(_LIBCXX)).digest()


class Analysis(TypedDict):
    """The rewrites that a library needs.

    The analysis is slow, so wetware's optional packages (extras) include precomputed results.

    Attributes:
        legacy_exceptions: Whether the library uses the legacy encoding of exceptions.
        mismatches: The result of `find_mismatches`.
    """

    legacy_exceptions: bool
    mismatches: Sequence[Sequence[int]]


def analysis_key(content: bytes) -> str:
    """Return the name under which `link` looks for a library's analysis."""
    return blake3(content).update(_LINKER_VERSION).hexdigest()


def analyse(name: str, content: bytes) -> Analysis:
    """Find the rewrites that a library needs. Raises the errors of `link`."""
    library = SharedLibrary.read(name, content)
    bodies = list(library.bodies)
    convert_legacy_exceptions(library)
    return Analysis(legacy_exceptions=library.bodies != bodies, mismatches=find_mismatches(library))


def _prepare_libraries(
    interpreter: Interpreter, contents: Mapping[str, bytes], analyses: Mapping[str, Analysis]
) -> list[SharedLibrary]:
    """Parse and rewrite libraries.

    The returned list has the required support libraries first, followed by the libraries in `contents`.
    """
    libraries = [SharedLibrary.read(_SUPPORT, _support_library(_SUPPORT))]
    libraries += (SharedLibrary.read(name, content) for name, content in contents.items())
    libcxx = SharedLibrary.read(_LIBCXX, _support_library(_LIBCXX))
    if is_needed(libcxx, interpreter, libraries):
        libraries.insert(1, libcxx)
    for library in libraries:
        known = analyses.get(analysis_key(contents.get(library.name, b"")))
        if known is None or known["legacy_exceptions"]:
            convert_legacy_exceptions(library)
        adapt_functions(library, None if known is None else known["mismatches"])
        export_start_without_zeroing(library)
        add_stack_checks(library)
    return libraries


def link(
    component: Buffer,
    interpreter: Interpreter,
    libraries: Mapping[str, bytes],
    analyses: Mapping[str, Analysis] | None = None,
) -> Linked:
    """Link libraries to an interpreter, together with the support libraries.

    Args:
        component: The interpreter's component.
        interpreter: The interface of its core module.
        libraries: The libraries by name. A library's name is also the path that is passed to `dlopen`.
        analyses: Trusted results of `analyse`, by `analysis_key`. Passing them is optional, and only saves
            time.

    Raises:
        UnlinkableError: A library has an unsupported structure, or an unresolved symbol.
        LocalError: A library is corrupt.
    """
    data = view_of(component)
    layout = Layout(interpreter, _prepare_libraries(interpreter, libraries, analyses or {}))
    opening, behind, table = initializer_module(layout)
    memory = bytearray(layout.memory - interpreter.memory)
    for library in layout.libraries:
        start = layout.places[f"{library.name} __memory_base"] - interpreter.memory
        for place, content in library.data:
            memory[start + place : start + place + len(content)] = content
    appender = _ComponentAppender(data)
    instances = {INTERPRETER: appender.instance_of(main_module(data)[0])}
    instances[ADDRESSES_MODULE] = appender.add(addresses_module(layout, table - interpreter.table), instances)
    waiting = list(layout.libraries)
    while waiting:
        ready = [each for each in waiting if {given.module for given in each.imports} <= instances.keys()]
        if not ready:
            raise waiting[0].unlinkable_error("it has a circular dependency on another native module")
        for library in ready:
            given = {each.module: instances[each.module] for each in library.imports}
            instances[library.name] = appender.add(library.encoded(), given)
            waiting.remove(library)
    appender.add(opening, instances)
    return Linked(b"".join([data, *appender.added]), bytes(memory) + behind, table)


class _ComponentAppender:
    """A component to which core modules are added, each with one instance."""

    def __init__(self, data: Buffer) -> None:
        self._spaces = IndexSpaces(data)
        self._modules = len(self._spaces.modules)
        self._instances = len(self._spaces.core_instances)
        self.added: list[Buffer] = []

    def instance_of(self, module: int) -> int:
        """Return the only instance of a core module."""
        return next(n for n, each in enumerate(self._spaces.core_instances) if each.module == module)

    def add(self, module: bytes, given: Mapping[str, int]) -> int:
        """Add a module and instantiate it with the `given` instances. Return the new instance's index."""
        arguments: Iterable[bytes] = (
            name_bytes(name) + bytes([_INSTANCE_SORT]) + leb(instance) for name, instance in given.items()
        )
        content = b"\1\0" + leb(self._modules) + leb(len(given)) + b"".join(arguments)
        self.added += [*section(CORE_MODULE, module), *section(CORE_INSTANCE, content)]
        self._modules += 1
        self._instances += 1
        return self._instances - 1
