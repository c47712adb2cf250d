"""Rewrites a callable component so that none of its code runs while wasmtime holds an export's result.

wasmtime expands a result, calls the export's `post-return` function, and only then hands the result over. If
that function were preempted, or never returned, the expansion would stay in the node without a charge. So
the option is removed, and an added module calls the function when the component is next entered.

Invariants:

1. No lifted function has a `post-return` afterwards, in nested components either. A component that cannot be
   rewritten is refused.
2. A program's functions are called in the same order as before, apart from the destructors of resources.
3. The module is inserted before the first lifted function, and no core module or instance follows that. So
   any other definition that refers to the indices that move can never run.
4. Changing this rewrite requires changing `REWRITE_VERSION`, so that cached code is not reused.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.wasm.binary.cursor import Buffer, leb, name_bytes
from wetware.wasm.binary.index_spaces import (
    ALIAS,
    CORE_INSTANCE,
    CORE_MODULE,
    Alias,
    IndexSpaces,
    UnknownDefinitionError,
    section,
)
from wetware.wasm.binary.module import read_module
from wetware.wasm.runtime.engine import wat_to_wasm

if TYPE_CHECKING:
    from wetware.wasm.binary.types import FuncType

__all__ = ["defer_post_returns"]

_COMPONENT_SECTION: Final = 4
_REALLOC, _POST_RETURN = 4, 5

_Entry = tuple[int, int | None]
"""A core function through which the component is entered, and its `post-return` function."""


def defer_post_returns(source: bytes) -> bytes:
    """Return the rewritten component. Raises `LocalError`."""
    try:
        return b"".join(_rewrite(memoryview(source)))
    except UnknownDefinitionError, LookupError:
        raise LocalError(
            "the component has an unsupported layout: it must create its core instances before it lifts "
            "their functions, and cannot be async; build it with wit-component for WASI 0.2"
        ) from None


def _rewrite(data: memoryview) -> list[Buffer]:
    spaces = IndexSpaces(data)
    lifts = spaces.lifts if any(_POST_RETURN in lift.options for lift in spaces.lifts) else []
    wanted = [(lift.function, lift.options.get(_POST_RETURN)) for lift in lifts]
    wanted += [(lift.options[_REALLOC], None) for lift in lifts if _REALLOC in lift.options]
    wrappers: dict[_Entry, int] = {}
    parts: list[Buffer] = [data[:8]]
    lifts = lifts[::-1]
    for place in spaces.sections:
        if lifts and not wrappers and lifts[-1].start < place.end:
            before = IndexSpaces(data[: place.begin])
            wrappers = dict.fromkeys(wanted, 0)
            wrappers = {entry: at for at, entry in enumerate(wrappers, len(before.core_functions))}
            parts += _wrapper_sections(spaces, before, list(wrappers))
        content, copied = list[Buffer](), place.start
        while lifts and lifts[-1].start < place.end:
            start, end, function, options = lifts.pop()
            wrapper = wrappers[function, options.pop(_POST_RETURN, None)]
            if _REALLOC in options:
                options[_REALLOC] = wrappers[options[_REALLOC], None]
            content += [data[copied:start], leb(wrapper), leb(len(options))]
            content += [bytes([option]) + (leb(at) if option > 2 else b"") for option, at in options.items()]
            copied = end
        rest = data[copied : place.end]
        content += _rewrite(rest) if place.number == _COMPONENT_SECTION else [rest]
        parts += [bytes([place.number]) + leb(sum(map(len, content))), *content]
    return parts


def _wrapper_sections(spaces: IndexSpaces, before: IndexSpaces, entries: list[_Entry]) -> list[Buffer]:
    """Return the sections that define one core function for each entry."""
    if (before.modules, before.core_instances) != (spaces.modules, spaces.core_instances):
        raise UnknownDefinitionError
    imports: dict[Alias, tuple[int, FuncType]] = {}

    @cache
    def types_in(module: int | None) -> dict[str, FuncType]:
        if module is None or (place := spaces.modules[module]) is None:
            raise UnknownDefinitionError
        exports = read_module(spaces.data[place.start : place.end]).exports
        return {each.name: each.type for each in exports if each.type}

    def imported(function: int) -> tuple[int, FuncType]:
        if not isinstance(alias := spaces.core_functions[function], Alias):
            raise UnknownDefinitionError
        kind = types_in(spaces.core_instances[alias.instance].module)[alias.name]
        if len(kind.results) > 1:
            raise UnknownDefinitionError
        return imports.setdefault(alias, (len(imports), kind))

    functions = [
        (imported(function), None if post is None else imported(post)[0]) for function, post in entries
    ]
    module = wat_to_wasm(_module_text(imports, functions).encode())
    given = [name_bytes(str(at)) + b"\x12" + leb(at) for at in sorted({alias.instance for alias in imports})]
    aliases = [b"\0\0\1" + leb(len(spaces.core_instances)) + name_bytes(str(n)) for n in range(len(entries))]
    return [
        *section(CORE_MODULE, module),
        *section(CORE_INSTANCE, b"\1\0" + leb(len(spaces.modules)) + leb(len(given)) + b"".join(given)),
        *section(ALIAS, leb(len(aliases)) + b"".join(aliases)),
    ]


def _module_text(
    imports: dict[Alias, tuple[int, FuncType]], functions: list[tuple[tuple[int, FuncType], int | None]]
) -> str:
    """Return the module's source. `$due` is the number of the function whose `post-return` is due, or -1."""

    def signature(kind: FuncType) -> str:
        return f"(param {' '.join(kind.params)}) (result {' '.join(kind.results)})"

    text, due = ["(module"], ["global.get $due i32.const -1 i32.eq br_if 0"]
    for (instance, name), (_, kind) in imports.items():
        escaped = "".join(f"\\{byte:02x}" for byte in name.encode())
        text.append(f'(import "{instance}" "{escaped}" (func {signature(kind)}))')
    for n, ((function, kind), post) in enumerate(functions):
        arguments = " ".join(f"local.get {at}" for at in range(len(kind.params)))
        body = f"call {len(imports) + len(functions)} {arguments} call {function}"
        if post is not None:
            text += [f"(global $result{n} (mut {each}) ({each}.const 0))" for each in kind.results]
            result = f"global.get $result{n}" * len(kind.results)
            body += f" global.set $result{n} {result}" * len(kind.results) + f" i32.const {n} global.set $due"
            due.append(f"global.get $due i32.const {n} i32.eq if {result} call {post} end")
        text.append(f'(func (export "{n}") {signature(kind)} {body})')
    text.append(f"(func {' '.join(due)} i32.const -1 global.set $due)")
    return " ".join([*text, "(global $due (mut i32) (i32.const -1)))"])
