"""Turns libc's frequent host calls into `memory-call` (`wasi2/memory_calls.py`), and makes fewer of them.

This generates a WebAssembly module that is merged into the interpreter, between libc and the host. It runs
inside the sandbox, so the host relies on none of it.

Invariants:

1. libc sees the results of the ordinary functions. It calls those if the host declines a call, or lacks
   `memory-call`.
2. A regular file has no streams in the host. libc's handle of such a file carries its rights (`_READABLE`,
   `_WRITABLE`), and those of its streams are derived from it. The host gets only plain handles.
3. A new stream's offset is *pending* until the stream's first read or write, which carries it.
4. One call fetches both the status and the hash of a file, and the second half is *kept* for libc's next
   question. So is the description of a file that was just opened, and the hash of a listed one.
5. Before any other host call, `settle` sends the pending offset and forgets what is kept. Threads switch,
   snippets end and other processes are heard from only in such calls, so nothing can see stale state.

Source: wasi-libc, `libc-bottom-half/sources/file.c`, `file_utils.c`, `readdir.c` and `fstatat.c`.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.process_calls import SHARED_OFFSET
from wetware.wasm.binary.merging import ExportReference, InputModule
from wetware.wasm.binary.module import read_module
from wetware.wasm.binary.types import FuncType
from wetware.wasm.component.handles import MAX_HANDLE_NUMBER
from wetware.wasm.files.file_types import MAX_TRANSFER_BYTES
from wetware.wasm.python.patches.libc_corrections import RESOURCE_DROP_PREFIX, is_libc
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.wasm.runtime.typed_hostcall import MemoryFunction
from wetware.wasm.wasi2.interfaces import THREADS_INTERFACE, base_name
from wetware.wasm.wasi2.memory_calls import (
    ENTRY_HEADER,
    HASH_WORDS,
    MAX_LISTED_BYTES,
    MAX_TARGET_BYTES,
    OPERATIONS,
    REQUEST,
    STATUS_WORDS,
)

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["MEMORY_CALL_IMPORT", "SETTLE_EXPORT", "add_libc_calls_module"]

MEMORY_CALL_IMPORT: Final = THREADS_INTERFACE, "memory-call"
SETTLE_EXPORT: Final = "ww:settle"
"""The function that `pthreads.py` calls before every host call but `MEMORY_CALL_IMPORT`."""

_TAG_SHIFT: Final = MAX_HANDLE_NUMBER.bit_length()
_READABLE, _WRITABLE = 1 << _TAG_SHIFT, 2 << _TAG_SHIFT
"""The tags of a descriptor's handle. They are WASI's first two `descriptor-flags`."""
_DERIVED: Final = 4 << _TAG_SHIFT
"""The tag of a handle that the host does not know: a file's stream, or a listing's address divided by 16."""
_APPENDS: Final = 1 << _TAG_SHIFT
"""A further tag of a file's output stream."""
_NO_OFFSET: Final = f"(i64.const {SHARED_OFFSET})"
_NO_RESULT: Final = "(i32.const 1)"
"""The address for a call that writes no result. 0 would ask for a description."""
_NOTHING, _FILE, _PATH, _ENTRY = range(4)
"""What the kept words describe."""
_STATUS: Final = range(STATUS_WORDS)
_HASH: Final = range(STATUS_WORDS, STATUS_WORDS + HASH_WORDS)
_FRAME_BYTES: Final = 176
"""A request and a description, rounded up to the stack's alignment."""
_LISTING_HANDLE, _LISTING_NEXT, _LISTING_END, _LISTING_ENTRIES = range(0, 16, 4)
"""The offsets in the record of a listing: the host's handle, the unread entries, and the buffer for those."""
_OTHER_DESCRIPTORS: Final = {"link-at": 4, "rename-at": 3, "is-same-object": 1}
"""The methods that take a second descriptor, with the position of that parameter."""
_DESCRIPTOR, _INPUT, _OUTPUT = "[method]descriptor.", "[method]input-stream.", "[method]output-stream."
_ORDINARY: Final = "(ordinary)"
"""Stands for the call of the ordinary function, with the same arguments."""

_0, _1, _2, _3, _4, _5, _6 = (f"(local.get {at})" for at in range(7))
_DESCRIPTION_FAILED: Final = "(i32.wrap_i64 (i64.and (global.get $word0) (i64.const 255)))"
_BUFFER, _SIZE = "(local.get $buffer)", "(local.get $size)"


def _const(number: int) -> str:
    return f"(i32.const {number:d})"


def _plain(handle: str) -> str:
    return f"(i32.and {handle} {_const(MAX_HANDLE_NUMBER)})"


def _has_tag(tag: int) -> str:
    return f"(i32.and {_0} {_const(tag)})"


def _is_declined(operation: str, result: str, *arguments: str, offset: str = _NO_OFFSET) -> str:
    """Return an expression that makes a call, and is true if that must be an ordinary one instead.

    Without a `result`, the call's result is a description, which is kept.
    """
    words = " ".join((*arguments, *[_const(0)] * (6 - len(arguments))))
    return f"(call $ask {_const(list(OPERATIONS).index(operation))} {result or _const(0)} {words} {offset})"


def _or_ordinary(declined: str) -> str:
    return f"(if {declined} (then {_ORDINARY} (return)))"


def _or_end(declined: str) -> str:
    """Return a call for which no ordinary one exists. It is declined only if the process is about to end."""
    return f"(if {declined} (then (call $yield_turn) (unreachable)))"


def _with_buffer(size: str, declined: str, result: str) -> str:
    """Return a call whose result is a list in a new buffer. libc frees that unless the list is empty."""
    return f"""(local.set $size {size})
      {_or_ordinary(f"(i32.eqz (local.tee $buffer (call $malloc {_SIZE})))")}
      (if {declined} (then (call $free {_BUFFER}) {_ORDINARY} (return)))
      (call $free_if_unused {_BUFFER} {result})"""


def _is_kept(kind: int, *key: str) -> str:
    test = f"(i32.eq (global.get $kept) {_const(kind)})"
    for at, each in enumerate(key):
        test = f"(i32.and {test} (i32.eq (global.get $key{at}) {each}))"
    return test


def _keep(kind: int, *key: str) -> str:
    stores = " ".join(f"(global.set $key{at} {each})" for at, each in enumerate(key))
    return f"(global.set $kept {_const(kind)}) {stores}"


def _give(words: range, result: str) -> str:
    return " ".join(
        f"(i64.store offset={8 * at} {result} (global.get $word{n}))" for at, n in enumerate(words)
    )


def _describing(kind: int, key: tuple[str, ...], operation: str, result: str, *, words: range) -> str:
    """Return the function for half of a description. libc asks for the hash first, then for the status."""
    fetch = _or_ordinary(_is_declined(operation, "", *key))
    body = f"(if (i32.eqz {_is_kept(kind, *key)}) (then {fetch}))"
    if words is _STATUS:
        return f"{body} {_keep(_NOTHING)} {_give(words, result)}"
    # If the call has failed, only the status has the error. libc then stops without asking for that.
    failed = f"{_keep(_NOTHING)} {_give(range(2), result)} (return)"
    return f"""{body} (if {_DESCRIPTION_FAILED} (then {failed}))
      {_keep(kind, *key)} {_give(words, result)}"""


def _via_stream(right: int, tags: int, result: str, *, seeks: bool) -> str:
    pending = f"(call $settle) (global.set $seeker {_plain(_0)}) (global.set $offset {_1})" if seeks else ""
    return f"""{_or_ordinary(f"(i32.eqz {_has_tag(right)})")} {pending}
      (i32.store8 {result} {_const(0)}) (i32.store offset=4 {result} (i32.or {_plain(_0)} {_const(tags)}))"""


def _read(*, blocks: bool) -> str:
    size = f"""(select {_const(MAX_TRANSFER_BYTES)} (i32.wrap_i64 {_1})
      (i64.gt_u {_1} (i64.const {MAX_TRANSFER_BYTES})))"""
    from_file = _is_declined("read-file", _2, _plain(_0), _BUFFER, _SIZE, offset=f"(call $offset_of {_0})")
    from_stream = _is_declined("read-stream", _2, _0, _BUFFER, _SIZE, _const(blocks))
    return f"""(if {_has_tag(_DERIVED)} (then
        ;; A process that is short of memory must still be able to read, in smaller parts.
        (local.set $size {size})
        (loop $smaller (if (i32.eqz (local.tee $buffer (call $malloc {_SIZE}))) (then
          (br_if $smaller (local.tee $size (i32.shr_u {_SIZE} {_const(1)})))
          (unreachable))))
        {_or_end(from_file)}
        (call $free_if_unused {_BUFFER} {_2})
        (return)))
      {_with_buffer(size, from_stream, _2)}"""


def _for_files(code: str) -> str:
    return f"(if {_has_tag(_DERIVED)} (then {code} (return)))"


_WRITE_FILE: Final = _for_files(
    _or_end(
        _is_declined(
            "write-file", _3, _plain(_0), _1, _2, _has_tag(_APPENDS), offset=f"(call $offset_of {_0})"
        )
    )
)
_FILE_KEY, _PATH_KEY = (_plain(_0),), (_plain(_0), _1, _2, _3)
_ALWAYS_READY: Final = f"(if {_has_tag(_DERIVED)} (then (return (call $after (i64.const 0))))) {_ORDINARY}"
_DROP: Final = _or_ordinary(_is_declined("drop", _NO_RESULT, _plain(_0)))
_DROP_STREAM: Final = f"{_for_files('')} {_DROP}"
_LISTING: Final = f"(local.set $buffer (i32.shl {_0} {_const(4)}))"

_FUNCTIONS: Final = {
    f"{_DESCRIPTOR}open-at": f"""
      {_or_ordinary(_is_declined("open", _6, _plain(_0), _1, _2, _3, _4, _5))}
      (if (i32.or (i32.load8_u {_6}) {_DESCRIPTION_FAILED})
        (then (return)))
      {_keep(_FILE, f"(i32.load offset=4 {_6})")}
      (i32.store offset=4 {_6}
        (i32.or (i32.load offset=4 {_6}) (i32.shl (i32.and {_5} {_const(3)}) {_const(_TAG_SHIFT)})))""",
    f"{_DESCRIPTOR}metadata-hash": _describing(_FILE, _FILE_KEY, "describe", _1, words=_HASH),
    f"{_DESCRIPTOR}stat": _describing(_FILE, _FILE_KEY, "describe", _1, words=_STATUS),
    f"{_DESCRIPTOR}metadata-hash-at": f"""
      (if {_is_kept(_ENTRY, _2, _3)} (then {_keep(_NOTHING)} {_give(_HASH, _4)} (return)))
      {_keep(_NOTHING)} {_describing(_PATH, _PATH_KEY, "describe-at", _4, words=_HASH)}""",
    f"{_DESCRIPTOR}stat-at": _describing(_PATH, _PATH_KEY, "describe-at", _4, words=_STATUS),
    f"{_DESCRIPTOR}read-via-stream": _via_stream(_READABLE, _DERIVED, _2, seeks=True),
    f"{_DESCRIPTOR}write-via-stream": _via_stream(_WRITABLE, _DERIVED, _2, seeks=True),
    f"{_DESCRIPTOR}append-via-stream": _via_stream(_WRITABLE, _DERIVED | _APPENDS, _1, seeks=False),
    f"{_DESCRIPTOR}unlink-file-at": _or_ordinary(_is_declined("unlink", _3, _plain(_0), _1, _2)),
    f"{_DESCRIPTOR}sync": _or_ordinary(_is_declined("sync", _1, _plain(_0))),
    f"{_DESCRIPTOR}readlink-at": _with_buffer(
        _const(MAX_TARGET_BYTES), _is_declined("read-link", _3, _plain(_0), _1, _2, _BUFFER), _3
    ),
    f"{_DESCRIPTOR}read-directory": f"""{_ORDINARY}
      (if (i32.or (i32.load8_u {_1}) (i32.eqz (call $has_memory_call))) (then (return)))
      (local.set $buffer (call $malloc {_const(_LISTING_ENTRIES + MAX_LISTED_BYTES)}))
      (if (i32.eqz {_BUFFER}) (then (return)))
      (i32.store offset={_LISTING_HANDLE} {_BUFFER} (i32.load offset=4 {_1}))
      (i64.store offset={_LISTING_NEXT} {_BUFFER} (i64.const 0))
      (i32.store offset=4 {_1} (i32.or (i32.shr_u {_BUFFER} {_const(4)}) {_const(_DERIVED)}))""",
    "[method]directory-entry-stream.read-directory-entry": f"""
      {_or_ordinary(f"(i32.eqz {_has_tag(_DERIVED)})")} {_LISTING} (call $next_entry {_BUFFER} {_1})""",
    f"{RESOURCE_DROP_PREFIX}directory-entry-stream": f"""(if {_has_tag(_DERIVED)} (then {_LISTING}
      (local.set 0 (i32.load offset={_LISTING_HANDLE} {_BUFFER})) (call $free {_BUFFER}))) {_DROP}""",
    f"{RESOURCE_DROP_PREFIX}descriptor": _or_ordinary(_is_declined("close", "(call $errno)", _plain(_0))),
    f"{RESOURCE_DROP_PREFIX}input-stream": _DROP_STREAM,
    f"{RESOURCE_DROP_PREFIX}output-stream": _DROP_STREAM,
    f"{_INPUT}read": _read(blocks=False),
    f"{_INPUT}blocking-read": _read(blocks=True),
    f"{_INPUT}subscribe": _ALWAYS_READY,
    f"{_OUTPUT}subscribe": _ALWAYS_READY,
    f"{_OUTPUT}check-write": _for_files(
        f"(i32.store8 {_1} {_const(0)}) (i64.store offset=8 {_1} (i64.const {MAX_TRANSFER_BYTES}))"
    )
    + _or_ordinary(_is_declined("check-write", _1, _0)),
    f"{_OUTPUT}write": _WRITE_FILE + _or_ordinary(_is_declined("write-stream", _3, _0, _1, _2)),
    f"{_OUTPUT}blocking-write-and-flush": _WRITE_FILE + _ORDINARY,
    f"{_OUTPUT}flush": _for_files(f"(i32.store8 {_1} {_const(0)})") + _ORDINARY,
    f"{_OUTPUT}blocking-flush": _for_files(f"(i32.store8 {_1} {_const(0)})")
    + _or_ordinary(_is_declined("flush", _1, _0)),
}
"""The bodies of the functions that replace libc's imports."""
_WALL_CLOCK: Final = "wasi:clocks/wall-clock", "now"

_LOAD_DESCRIPTION: Final = " ".join(
    f"(global.set $word{n} (i64.load offset={8 * n} (local.get $description)))" for n in (*_STATUS, *_HASH)
)
_LIST_IS_DECLINED: Final = _is_declined(
    "list", "(local.get $result)", f"(i32.load offset={_LISTING_HANDLE} {_BUFFER})", "(local.get $entry)"
)
_HELPERS_WAT: Final = f"""
    (global $support (mut i32) {_const(-1)})  ;; whether the host has `memory-call`; -1 until it was asked
    (global $seeker (mut i32) {_const(0)})    ;; the descriptor whose offset is pending
    (global $offset (mut i64) (i64.const 0))
    (global $kept (mut i32) {_const(_NOTHING)})
    {" ".join(f"(global $key{n} (mut i32) {_const(0)})" for n in range(len(_PATH_KEY)))}
    {" ".join(f"(global $word{n} (mut i64) (i64.const 0))" for n in (*_STATUS, *_HASH))}

    ;; Globals start anew in each thread and after a snapshot.
    (func $has_memory_call (result i32) (local $word i32)
      (if (i32.lt_s (global.get $support) {_const(0)}) (then
        (global.set $stack (local.tee $word (i32.sub (global.get $stack) {_const(16)})))
        (i32.store (local.get $word) {_const(0)})
        (call $unpark (local.get $word) {_const(0)})
        (global.set $support (i32.load (local.get $word)))
        (global.set $stack (i32.add (local.get $word) {_const(16)}))))
      (global.get $support))

    (func $settle (export "{SETTLE_EXPORT}") (local $seeker i32)
      (global.set $kept {_const(_NOTHING)})
      (if (local.tee $seeker (global.get $seeker)) (then
        (global.set $seeker {_const(0)})
        (drop {_is_declined("seek", _NO_RESULT, "(local.get $seeker)", offset="(global.get $offset)")}))))

    (func $offset_of (param $stream i32) (result i64)
      (if (i32.ne {_plain("(local.get $stream)")} (global.get $seeker)) (then (return {_NO_OFFSET})))
      (global.set $seeker {_const(0)})
      (global.get $offset))

    ;; A description is written behind the request. For `open`, the offset's place holds that address.
    (func $ask (param $operation i32) (param $result i32) (param i32 i32 i32 i32 i32 i32) (param $at i64)
        (result i32) (local $request i32) (local $description i32) (local $describes i32)
      (if (i32.eqz (call $has_memory_call)) (then (return {_const(1)})))
      (call $settle)
      (global.set $stack (local.tee $request (i32.sub (global.get $stack) {_const(_FRAME_BYTES)})))
      (local.set $description (i32.add (local.get $request) {_const(REQUEST.size)}))
      (if (i32.eqz (local.get $result)) (then
        (local.set $describes {_const(1)})
        (local.set $result (local.get $description))))
      (if (i32.eq (local.get $operation) {_const(list(OPERATIONS).index("open"))}) (then
        (local.set $describes {_const(1)})
        (local.set $at (i64.extend_i32_u (local.get $description)))))
      {" ".join(f"(i32.store offset={4 * at} (local.get $request) (local.get {at}))" for at in range(8))}
      (i64.store offset=32 (local.get $request) (local.get $at))
      (call $memory_call (local.get $request))
      (if (local.get $describes) (then {_LOAD_DESCRIPTION}))
      (i32.eq (i32.load (local.get $request)) {_const(MemoryFunction.DECLINED)})
      (global.set $stack (i32.add (local.get $request) {_const(_FRAME_BYTES)})))

    ;; Like the allocator that the engine calls for the results of ordinary functions.
    (func $allocate (param $size i32) (result i32)
      (if (i32.eqz (local.tee $size (call $malloc (local.get $size)))) (then (unreachable)))
      (local.get $size))
    (func $free_if_unused (param $buffer i32) (param $result i32)
      (if (i32.or (i32.load8_u (local.get $result)) (i32.eqz (i32.load offset=8 (local.get $result))))
        (then (call $free (local.get $buffer)))))

    (func $next_entry (param $buffer i32) (param $result i32) (local $entry i32) (local $size i32)
        (local $name i32)
      (local.set $entry (i32.load offset={_LISTING_NEXT} {_BUFFER}))
      (if (i32.eq (local.get $entry) (i32.load offset={_LISTING_END} {_BUFFER})) (then
        (local.set $entry (i32.add {_BUFFER} {_const(_LISTING_ENTRIES)}))
        {_or_end(_LIST_IS_DECLINED)}
        (if (i32.load8_u (local.get $result)) (then (return)))
        (if (i32.eqz (local.tee $size (i32.load offset=8 (local.get $result)))) (then
          (i32.store offset=4 (local.get $result) {_const(0)})
          (return)))
        (i32.store offset={_LISTING_END} {_BUFFER} (i32.add (local.get $entry) {_SIZE}))))
      (local.set $size (i32.load16_u offset=10 (local.get $entry)))
      (local.set $name (call $allocate {_SIZE}))
      (memory.copy (local.get $name) (i32.add (local.get $entry) {_const(ENTRY_HEADER.size)}) {_SIZE})
      (i32.store offset={_LISTING_NEXT} {_BUFFER}
        (i32.add (local.get $entry) (i32.add {_SIZE} {_const(ENTRY_HEADER.size)})))
      (i64.store (local.get $result) (i64.const {1 << 32}))
      (i32.store offset=8 (local.get $result) (i32.load16_u offset=8 (local.get $entry)))
      (i32.store offset=12 (local.get $result) (local.get $name))
      (i32.store offset=16 (local.get $result) {_SIZE})
      {_keep(_ENTRY, "(local.get $name)", _SIZE)}
      (global.set $word{_HASH[0]} (i64.const 0))
      (global.set $word{_HASH[1]} (i64.load (local.get $entry)))
      (global.set $word{_HASH[2]} (i64.const 0)))"""


def _body_of(module: str, name: str) -> str | None:
    """Return the body of the function that replaces one of libc's imports, or None if it stays."""
    if (base_name(module), name) == _WALL_CLOCK:
        return _or_ordinary(_is_declined("now", _0))
    # Every method of a descriptor must at least remove the tags.
    return _FUNCTIONS.get(name, _ORDINARY if name.startswith(_DESCRIPTOR) else None)


def _function_wat(number: int, module: str, name: str, kind: FuncType, body: str) -> tuple[str, str]:
    """Return the import of an ordinary function, and the function that replaces it."""
    signature = f"(param {' '.join(kind.params)}) (result {' '.join(kind.results)})"
    arguments = [f"(local.get {at})" for at in range(len(kind.params))]
    if name.startswith(_DESCRIPTOR) or name == f"{RESOURCE_DROP_PREFIX}descriptor":
        for at in {0, _OTHER_DESCRIPTORS.get(name.removeprefix(_DESCRIPTOR), 0)}:
            arguments[at] = _plain(arguments[at])
    body = body.replace(_ORDINARY, f"(call $ordinary{number} {' '.join(arguments)})")
    return (
        f'(import "{module}" "{name}" (func $ordinary{number} {signature}))',
        f'(func (export "ww:libc{number}") {signature} (local $buffer i32) (local $size i32) {body})',
    )


def add_libc_calls_module(parts: list[InputModule], corrections: int) -> None:
    """Add the module to an interpreter's modules, and route the host calls of libc to it.

    `corrections` is the index of the module of `libc_corrections.py`, which makes some of these calls.

    Raises:
        LookupError: The parts are not those of a known interpreter.
    """
    own = len(parts)
    libc = [is_libc(part.data) for part in parts].index(True)
    libc_imports = read_module(parts[libc].data).imports
    importers = {(each.module, each.name): part for part in parts for each in read_module(part.data).imports}
    from_libc = parts[libc].given
    from_corrections = parts[corrections].given
    from_bindings = importers[MEMORY_CALL_IMPORT].given
    timer = next(each.module for each in libc_imports if each.name == "subscribe-duration")
    imports = [
        '(import "env" "memory" (memory 0))',
        '(import "env" "__stack_pointer" (global $stack (mut i32)))',
        '(import "libc" "malloc" (func $malloc (param i32) (result i32)))',
        '(import "libc" "free" (func $free (param i32)))',
        '(import "libc" "__errno_location" (func $errno (result i32)))',
        f'(import "{THREADS_INTERFACE}" "{MEMORY_CALL_IMPORT[1]}" (func $memory_call (param i32)))',
        f'(import "{THREADS_INTERFACE}" "unpark" (func $unpark (param i32 i32)))',
        f'(import "{THREADS_INTERFACE}" "yield-turn" (func $yield_turn))',
        f'(import "{timer}" "subscribe-duration" (func $after (param i64) (result i32)))',
    ]
    functions = []
    exports: dict[tuple[str, str], ExportReference] = {}
    for number, each in enumerate(libc_imports):
        if isinstance(each.type, FuncType) and (body := _body_of(each.module, each.name)) is not None:
            imported, function = _function_wat(number, each.module, each.name, each.type, body)
            imports.append(imported)
            functions.append(function)
            exports[each.module, each.name] = ExportReference(own, f"ww:libc{number}")

    def resolve_own(module: str, name: str) -> ExportReference:
        return (from_bindings if module == THREADS_INTERFACE else from_corrections)(module, name)

    def redirect(given: Callable[[str, str], ExportReference], module: str, name: str) -> ExportReference:
        found = given(module, name)
        return exports.get((module, name), found) if found.part < 0 else found

    parts[libc].given = partial(redirect, from_libc)
    parts[corrections].given = partial(redirect, from_corrections)
    text = "\n".join(["(module", *imports, _HELPERS_WAT, *functions, ")"])
    parts.append(InputModule(wat_to_wasm(text.encode()), resolve_own))
