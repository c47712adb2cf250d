"""Adds POSIX threads to the interpreter, by merging in a WebAssembly module that replaces libc's stubs.

Each thread is a separate instance of the interpreter over the same memory (`wasm/runtime/threads.py`). So
wasm globals, such as the stack pointer, are per thread. C's thread-local variables are not: libc and CPython
were compiled for one thread, and keep them in memory.

Invariants:

1. Threads switch only inside a host call. Each that can wait goes through a wrapper that restores the two
   thread-local variables that matter: CPython's current thread state, and `errno`.
2. Each instance has its own view of the memory's size. A wrapper publishes that size before the call, and
   catches up after it. So does the allocator that the engine calls before a host call returns.
3. Until the first thread is created, the wrappers only settle `libc_calls.py`, and forward.
4. A thread that computes switches only where it has just released the GIL, and so is not inside `malloc` or
   other code that is not thread-safe.
5. The main thread holds the GIL between two calls of an export.

Source: POSIX.1-2024 `<pthread.h>`; CPython 3.14, `Python/ceval_gil.c`.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.binary.cursor import Cursor
from wetware.wasm.binary.merging import ExportReference, InputModule, UnmergeableError
from wetware.wasm.binary.module import read_module
from wetware.wasm.binary.types import FuncType
from wetware.wasm.python.patches import deferred_close
from wetware.wasm.python.patches.libc_calls import MEMORY_CALL_IMPORT, SETTLE_EXPORT
from wetware.wasm.python.patches.libc_corrections import INSTANCE_NETWORK_HANDLE_GLOBAL, LIBC_MODULE_NAMES
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.wasm.wasi2.interfaces import THREADS_INTERFACE

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.binary.cursor import Buffer

__all__ = ["GilLayout", "add_pthreads_module"]

DEFAULT_STACK_BYTES: Final = 512 << 10
MIN_STACK_BYTES: Final = 256 << 10
MAX_STACK_BYTES: Final = 8 << 20
"""A thread's whole stack counts against the memory limit, but programs often request hundreds of MiB."""

_GIL_STRUCT_BYTES: Final = 160
"""The size of `struct _gil_runtime_state`: four words, two condition variables and two mutexes."""
_MAX_PTHREAD_KEYS: Final = 128
_EAGAIN, _EDEADLK, _ETIMEDOUT = 6, 16, 73

_FUNCTION, _ARGUMENT, _RESULT, _ENDED, _DETACHED, _STACK, _STACK_SIZE, _SHARED, _KEYS = range(0, 36, 4)
"""The offsets in a thread's record, whose address is its `pthread_t`."""
_PAGES, _YIELD_FLAG, _MUTEX_WAITERS, _DESCRIPTORS = range(0, 16, 4)
"""The offsets in the record that all threads share."""
_WAITERS, _CLOCK = 0, 4
"""The offsets in a condition variable. Its clock is 0 if it was initialized statically or at build time."""
_MONOTONIC, _WALL = 1, 2

_THREAD_STATE_GETTER: Final = "PyThreadState_GetUnchecked"
_EXPORT_START_FUNCTION_NAME: Final = "wit_dylib_export_start"
_ENTRY_POINTS: Final = frozenset({"run-thread", "cabi_post_run-thread"})
_REPLACED_NAMES: Final = frozenset(
    f"pthread_{name}"
    for name in (
        *("create", "join", "detach", "self", "attr_init", "getattr_np", "getspecific", "setspecific"),
        *("mutex_lock", "mutex_unlock"),
        *("cond_init", "cond_wait", "cond_timedwait", "cond_signal", "cond_broadcast"),
    )
)
_GIL_RELEASING_FUNCTIONS: Final = frozenset(
    {
        *(("ww:guest/host", name) for name in ("wait", "exchange", "serve", "inputs", "request")),
        *(("ww:guest/host", name) for name in ("call-object", "control-process", "spawn-process")),
        (THREADS_INTERFACE, "yield-turn"),
    }
)
"""The host functions that Python calls directly, and that must not hold the GIL while they wait."""


class GilLayout(NamedTuple):
    """The location of CPython's GIL.

    Attributes:
        address: The address of the GIL.
        locked: The address of the flag that says whether a thread holds the GIL.
        breaker_offset: The offset of `eval_breaker` in a thread state.
    """

    address: int
    locked: int
    breaker_offset: int


def _imports_wat() -> str:
    libc = {
        "malloc": 1,
        "calloc": 2,
        "__errno_location": 0,
        "pthread_self": 0,
        "pthread_attr_init": 1,
        "pthread_attr_getstacksize": 2,
        "pthread_attr_setstacksize": 2,
        "pthread_attr_setstack": 3,
        "pthread_getattr_np": 2,
        "pthread_getspecific": 1,
        "pthread_setspecific": 2,
        "pthread_mutex_lock": 1,
        "pthread_mutex_unlock": 1,
    }
    functions = "\n".join(
        f'(import "libc" "{name}" (func ${name} (param{" i32" * count}) (result i32)))'
        for name, count in libc.items()
    )
    return f"""{functions}
    (import "libc" "free" (func $free (param i32)))
    (import "env" "memory" (memory 0))
    (import "env" "__indirect_function_table" (table 0 funcref))
    (import "env" "__stack_pointer" (global $stack (mut i32)))
    (import "env" "__memory_base" (global $python_base i32))
    (import "corrections" "{INSTANCE_NETWORK_HANDLE_GLOBAL}" (global $network (mut i32)))
    (import "calls" "{SETTLE_EXPORT}" (func $settle))
    (import "python" "PyEval_SaveThread" (func $release_gil (result i32)))
    (import "python" "PyEval_RestoreThread" (func $acquire_gil (param i32)))
    (import "python" "PyGILState_Ensure" (func $ensure_gil (result i32)))
    (import "runtime" "{_EXPORT_START_FUNCTION_NAME}" (func $export_start (param i32) (result i32)))"""


def _thread_switching_wat(state_offset: int) -> str:
    """Return the WAT globals and functions that the host call wrappers need for switching threads."""
    return f"""
    (global $shared (mut i32) (i32.const 0))  ;; 0 until this process creates a thread
    (global $self (mut i32) (i32.const 0))    ;; 0 in the main thread
    (func $state_address (result i32) (i32.add (global.get $python_base) (i32.const {state_offset})))

    ;; Another thread may have grown the memory. Without this, accessing the new pages would trap, and `sbrk`
    ;; would hand them out a second time.
    (func $catch_up (local $pages i32)
      (local.set $pages (i32.load offset={_PAGES} (global.get $shared)))
      (if (i32.gt_u (local.get $pages) (memory.size)) (then
        (drop (memory.grow (i32.sub (local.get $pages) (memory.size)))))))
    (func $resume (param $state i32) (param $errno i32)
      (call $catch_up)
      (i32.store (call $state_address) (local.get $state))
      (i32.store (call $__errno_location) (local.get $errno)))

    ;; The bindings count their users in a thread-local variable, and skip taking the GIL if another thread is
    ;; inside a host call. So take it here, and never release it (invariant 5).
    (func (export "{_EXPORT_START_FUNCTION_NAME}") (param i32) (result i32)
      (if (i32.eqz (i32.load (call $state_address))) (then (drop (call $ensure_gil))))
      (call $export_start (local.get 0)))"""


def _thread_lifecycle_wat(gil: GilLayout) -> str:
    """Return the WAT functions that create, run, identify and join threads."""
    key = (
        f"(i32.add (global.get $self) (i32.shl (i32.and (local.get 0) (i32.const {_MAX_PTHREAD_KEYS - 1}))"
        " (i32.const 2)))"
    )
    return f"""
    (func $release (param $thread i32)
      (call $free (i32.load offset={_STACK} (local.get $thread)))
      (call $free (local.get $thread)))

    (func (export "pthread_attr_init") (param $attributes i32) (result i32)
      (drop (call $pthread_attr_init (local.get $attributes)))
      (call $pthread_attr_setstacksize (local.get $attributes) (i32.const {DEFAULT_STACK_BYTES})))

    (func (export "pthread_create")
      (param $out i32) (param $attributes i32) (param $function i32) (param $argument i32) (result i32)
      (local $thread i32) (local $size i32)
      (if (i32.eqz (global.get $shared)) (then
        (global.set $shared
          (call $calloc (i32.const 1) (i32.const {_DESCRIPTORS + deferred_close.DESCRIPTOR_TABLE_BYTES})))))
      (if (i32.eqz (global.get $shared)) (then (return (i32.const {_EAGAIN}))))
      (local.set $thread (call $calloc (i32.const 1) (i32.const {_KEYS + 4 * _MAX_PTHREAD_KEYS})))
      (if (i32.eqz (local.get $thread)) (then (return (i32.const {_EAGAIN}))))
      (local.set $size (i32.const {DEFAULT_STACK_BYTES}))
      (if (local.get $attributes) (then
        (drop (call $pthread_attr_getstacksize
          (local.get $attributes) (i32.add (local.get $thread) (i32.const {_STACK_SIZE}))))
        (local.set $size (i32.and (i32.load offset={_STACK_SIZE} (local.get $thread)) (i32.const -16)))))
      (if (i32.lt_u (local.get $size) (i32.const {MIN_STACK_BYTES})) (then
        (local.set $size (i32.const {MIN_STACK_BYTES}))))
      (if (i32.gt_u (local.get $size) (i32.const {MAX_STACK_BYTES})) (then
        (local.set $size (i32.const {MAX_STACK_BYTES}))))
      (i32.store offset={_STACK_SIZE} (local.get $thread) (local.get $size))
      (i32.store offset={_STACK} (local.get $thread) (call $malloc (local.get $size)))
      (i32.store offset={_FUNCTION} (local.get $thread) (local.get $function))
      (i32.store offset={_ARGUMENT} (local.get $thread) (local.get $argument))
      (i32.store offset={_SHARED} (local.get $thread) (global.get $shared))
      (if (i32.load offset={_STACK} (local.get $thread)) (then
        (i32.store (local.get $out) (local.get $thread))
        (if (call $spawn (local.get $thread) (table.size 0)
              (i32.add (global.get $shared) (i32.const {_YIELD_FLAG}))
              (call $state_address) (i32.const {gil.breaker_offset}))
          (then (return (i32.const 0))))))
      (call $release (local.get $thread))
      (i32.const {_EAGAIN}))

    (func (export "run-thread") (param $thread i32)
      (global.set $self (local.get $thread))
      (global.set $shared (i32.load offset={_SHARED} (local.get $thread)))
      (global.set $stack (i32.add
        (i32.load offset={_STACK} (local.get $thread)) (i32.load offset={_STACK_SIZE} (local.get $thread))))
      (call $resume (i32.const 0) (i32.const 0))
      (i32.store offset={_RESULT} (local.get $thread) (call_indirect (param i32) (result i32)
        (i32.load offset={_ARGUMENT} (local.get $thread)) (i32.load offset={_FUNCTION} (local.get $thread))))
      (if (i32.ge_s (global.get $network) (i32.const 0)) (then (call $drop-handle (global.get $network))))
      ;; No thread runs between here and the return, so the stack can be freed while it is in use.
      (i32.store offset={_ENDED} (local.get $thread) (i32.const 1))
      (call $unpark (local.get $thread) (i32.const -1))
      (if (i32.load offset={_DETACHED} (local.get $thread)) (then (call $release (local.get $thread)))))
    (func (export "cabi_post_run-thread"))

    (func (export "pthread_join") (param $thread i32) (param $out i32) (result i32)
      (loop $again (if (i32.eqz (i32.load offset={_ENDED} (local.get $thread))) (then
        (drop (call $park (local.get $thread) (i64.const -1) (i32.const 0)))
        (br $again))))
      (if (local.get $out) (then
        (i32.store (local.get $out) (i32.load offset={_RESULT} (local.get $thread)))))
      (call $release (local.get $thread))
      (i32.const 0))

    (func (export "pthread_detach") (param $thread i32) (result i32)
      (if (i32.load offset={_ENDED} (local.get $thread))
        (then (call $release (local.get $thread)))
        (else (i32.store offset={_DETACHED} (local.get $thread) (i32.const 1))))
      (i32.const 0))

    (func (export "pthread_self") (result i32)
      (if (result i32) (global.get $self) (then (global.get $self)) (else (call $pthread_self))))

    ;; CPython derives its recursion limit from the stack that this reports.
    (func (export "pthread_getattr_np") (param $thread i32) (param $attributes i32) (result i32)
      (if (i32.eq (local.get $thread) (call $pthread_self)) (then
        (return (call $pthread_getattr_np (local.get $thread) (local.get $attributes)))))
      (drop (call $pthread_attr_init (local.get $attributes)))
      (call $pthread_attr_setstack (local.get $attributes)
        (i32.load offset={_STACK} (local.get $thread)) (i32.load offset={_STACK_SIZE} (local.get $thread))))

    (func (export "pthread_getspecific") (param i32) (result i32)
      (if (i32.eqz (global.get $self)) (then (return (call $pthread_getspecific (local.get 0)))))
      (i32.load offset={_KEYS} {key}))
    (func (export "pthread_setspecific") (param i32 i32) (result i32)
      (if (i32.eqz (global.get $self)) (then
        (return (call $pthread_setspecific (local.get 0) (local.get 1)))))
      (i32.store offset={_KEYS} {key} (local.get 1))
      (i32.const 0))"""


def _synchronization_wat(gil: GilLayout) -> str:
    """Return the WAT functions that implement mutexes and condition variables."""
    return f"""
    (func $is_in_gil (param i32) (result i32)
      (i32.lt_u (i32.sub (local.get 0) (i32.const {gil.address})) (i32.const {_GIL_STRUCT_BYTES})))
    (func $add (param $at i32) (param $more i32)
      (i32.store (local.get $at) (i32.add (i32.load (local.get $at)) (local.get $more))))

    ;; libc's stub counts locks, and reports a deadlock if the mutex is held.
    (func $lock (export "pthread_mutex_lock") (param $mutex i32) (result i32) (local $error i32)
      (loop $again
        (local.set $error (call $pthread_mutex_lock (local.get $mutex)))
        (if (i32.and (i32.eq (local.get $error) (i32.const {_EDEADLK}))
              (i32.ne (global.get $shared) (i32.const 0))) (then
          (call $add (i32.add (global.get $shared) (i32.const {_MUTEX_WAITERS})) (i32.const 1))
          (drop (call $park (local.get $mutex) (i64.const -1) (i32.const 0)))
          (call $add (i32.add (global.get $shared) (i32.const {_MUTEX_WAITERS})) (i32.const -1))
          (br $again))))
      (local.get $error))
    (func $unlock (param $mutex i32) (result i32)
      (call $pthread_mutex_unlock (local.get $mutex))
      (if (global.get $shared) (then
        (if (i32.load offset={_MUTEX_WAITERS} (global.get $shared)) (then
          (call $unpark (local.get $mutex) (i32.const -1)))))))

    ;; Releasing the GIL ends with this call. That is where a thread yields if the host has requested it.
    (func (export "pthread_mutex_unlock") (param $mutex i32) (result i32)
      (call $unlock (local.get $mutex))
      (if (global.get $shared) (then
        (if (i32.load offset={_YIELD_FLAG} (global.get $shared)) (then
          (if (i32.and (call $is_in_gil (local.get $mutex)) (i32.eqz (i32.load (i32.const {gil.locked}))))
            (then (call $yield-turn))))))))

    (func (export "pthread_cond_init") (param $condition i32) (param $attributes i32) (result i32)
      (i32.store offset={_WAITERS} (local.get $condition) (i32.const 0))
      (i32.store offset={_CLOCK} (local.get $condition) (i32.const {_WALL}))
      (if (local.get $attributes) (then
        (if (i32.and (i32.load (local.get $attributes)) (i32.const 0x7fffffff)) (then
          (i32.store offset={_CLOCK} (local.get $condition) (i32.const {_MONOTONIC}))))))
      (i32.const 0))

    (func $wait (param $condition i32) (param $mutex i32) (param $deadline i64) (param $wall i32) (result i32)
      (local $woken i32)
      (call $add (local.get $condition) (i32.const 1))
      (drop (call $unlock (local.get $mutex)))
      (local.set $woken (call $park (local.get $condition) (local.get $deadline) (local.get $wall)))
      (call $add (local.get $condition) (i32.const -1))
      (drop (call $lock (local.get $mutex)))
      (select (i32.const 0) (i32.const {_ETIMEDOUT}) (local.get $woken)))

    ;; After a request to drop the GIL, CPython waits without a timeout until another thread has taken it. The
    ;; host makes such requests too, and no thread may want the GIL. So return, as for a spurious wakeup.
    (func (export "pthread_cond_wait") (param $condition i32) (param $mutex i32) (result i32)
      (if (call $is_in_gil (local.get $condition)) (then (return (i32.const 0))))
      (call $wait (local.get $condition) (local.get $mutex) (i64.const -1) (i32.const 0)))

    ;; If the clock is unknown, the deadline tells: the monotonic clock starts at zero with the process.
    (func (export "pthread_cond_timedwait")
      (param $condition i32) (param $mutex i32) (param $time i32) (result i32) (local $clock i32)
      (local.set $clock (i32.load offset={_CLOCK} (local.get $condition)))
      (call $wait (local.get $condition) (local.get $mutex)
        (select (i64.const {(1 << 63) - 1})
          (i64.add (i64.mul (i64.load (local.get $time)) (i64.const 1000000000))
            (i64.load32_u offset=8 (local.get $time)))
          (i64.gt_u (i64.load (local.get $time)) (i64.const 9000000000)))
        (select (i32.eq (local.get $clock) (i32.const {_WALL}))
          (i64.gt_u (i64.load (local.get $time)) (i64.const 1700000000))
          (local.get $clock))))

    (func $notify (param $condition i32) (param $count i32) (result i32)
      (if (i32.load offset={_WAITERS} (local.get $condition)) (then
        (call $unpark (local.get $condition) (local.get $count))))
      (i32.const 0))
    (func (export "pthread_cond_signal") (param i32) (result i32) (call $notify (local.get 0) (i32.const 1)))
    (func (export "pthread_cond_broadcast") (param i32) (result i32)
      (call $notify (local.get 0) (i32.const -1)))"""


class _HostImport(NamedTuple):
    """A host function that one of the merged modules imports."""

    module: str
    name: str
    kind: FuncType

    @property
    def signature(self) -> str:
        return f"(param {' '.join(self.kind.params)}) (result {' '.join(self.kind.results)})"


def _host_wrapper(number: int, function: _HostImport) -> str:
    """Return a WAT wrapper that restores the thread's state after a call to a host function.

    See invariants 1 to 3 in the module docstring.
    """
    call = f"(call $host{number} {' '.join(f'(local.get {at})' for at in range(len(function.kind.params)))})"
    label = f"${function.name}" if function.module == THREADS_INTERFACE else ""
    release = acquire = ""
    if (function.module, function.name) in _GIL_RELEASING_FUNCTIONS:
        release = "(if (i32.load (call $state_address)) (then (local.set $released (call $release_gil))))"
        acquire = "(if (local.get $released) (then (call $acquire_gil (local.get $released))))"
    return f"""(func {label} (export "{_wrapper_name(number)}") {function.signature}
      (local $state i32) (local $errno i32) (local $released i32)
      (call $settle)
      (if (i32.eqz (global.get $shared)) (then {call} (return)))
      {release}
      (local.set $state (i32.load (call $state_address)))
      (local.set $errno (i32.load (call $__errno_location)))
      (i32.store offset={_PAGES} (global.get $shared) (memory.size))
      {call}
      (call $resume (local.get $state) (local.get $errno))
      {acquire})"""


def _allocator_wrapper(number: int) -> str:
    """Return a WAT wrapper for an allocator that first refreshes the thread's view of the memory size.

    The engine calls the wrapper in place of the allocator.

    See invariant 2 in the module docstring.
    """
    return f"""(func (export "ww:allocator{number}") (param i32 i32 i32 i32) (result i32)
      (if (global.get $shared) (then (call $catch_up)))
      (call $allocator{number} (local.get 0) (local.get 1) (local.get 2) (local.get 3)))"""


def _wrapper_name(number: int) -> str:
    return f"ww:host{number}"


def _thread_state_offset(python: Buffer) -> int:
    """Return the offset of the variable that holds the current thread state, within CPython's data."""
    part = InputModule(python, lambda _module, _name: ExportReference(-1, 0))
    part.read()
    start, end = part.bodies[part.exports[_THREAD_STATE_GETTER][1] - len(part.import_types)]
    cursor = Cursor(python, start, end, "a function")
    # The only code that is understood: no locals; global.get BASE; i32.const OFFSET; i32.add; i32.load; end
    found = [cursor.read_byte(), cursor.read_byte()]
    cursor.read_unsigned()
    found.append(cursor.read_byte())
    offset = cursor.read_signed(32)
    if found != [0x00, 0x23, 0x41] or bytes(python[cursor.pos : end]) != b"\x6a\x28\x02\x00\x0b":
        raise UnmergeableError(f"{_THREAD_STATE_GETTER} has unexpected code: it must only load a variable")
    return offset


def add_pthreads_module(
    parts: list[InputModule], exports: dict[str, ExportReference], gil: GilLayout
) -> None:
    """Add the Wasm module that implements pthreads to an interpreter's modules, and route their calls to it.

    Args:
        parts: The modules to merge, including the wrappers that correct libc functions.
        exports: The exports of the merged module. This function redirects some of these exports.
        gil: The location of the GIL.

    Raises:
        UnmergeableError, LookupError: The parts are not those of a known interpreter.
    """
    own = len(parts)
    host: dict[int, _HostImport] = {}
    providers: dict[str, int] = {}
    for index, part in enumerate(parts):
        declared = read_module(part.data)
        imported = {each.name for each in declared.imports}
        providers |= {each.name: index for each in declared.exports if each.name not in imported}
        for each in declared.imports:
            if isinstance(each.type, FuncType) and (found := part.given(each.module, each.name)).part < 0:
                host[int(found.name)] = _HostImport(each.module, each.name, each.type)
    sources = {
        "libc": providers["pthread_attr_setstack"],
        "python": providers[_THREAD_STATE_GETTER],
        "runtime": providers[_EXPORT_START_FUNCTION_NAME],
        "calls": providers[SETTLE_EXPORT],
        "corrections": providers[INSTANCE_NETWORK_HANDLE_GLOBAL],
    }
    allocators = sorted({item for item in exports.values() if str(item.name).endswith("realloc")})
    for name, item in exports.items():
        if item in allocators:
            exports[name] = ExportReference(own, f"ww:allocator{allocators.index(item)}")
        elif item.name in _ENTRY_POINTS:
            exports[name] = ExportReference(own, item.name)
    python = parts[sources["python"]]
    environment, libc_environment = python.given, parts[sources["libc"]].given

    def resolve_own(module: str, name: str) -> ExportReference:
        if module == "host":
            return ExportReference(-1, int(name))
        if module == "libc's env":
            return libc_environment("env", name)
        if module == "allocator":
            return allocators[int(name)]
        return ExportReference(sources[module], name) if module in sources else environment(module, name)

    def redirect(
        given: Callable[[str, str], ExportReference], index: int, module: str, name: str
    ) -> ExportReference:
        # libc's own code would read a thread's record as its `struct pthread`.
        replaced = (
            name in _REPLACED_NAMES or name in deferred_close.WRAPPED_LIBC_FUNCTIONS
        ) and index != sources["libc"]
        if module in LIBC_MODULE_NAMES and (replaced or name == _EXPORT_START_FUNCTION_NAME):
            return ExportReference(own, name)
        found = given(module, name)
        if found.part >= 0 or (module, name) == MEMORY_CALL_IMPORT:  # that call never switches threads
            return found
        return ExportReference(own, _wrapper_name(int(found.name)))

    for index, part in enumerate(parts):
        part.given = partial(redirect, part.given, index)
    text = [
        _imports_wat(),
        deferred_close.imports_wat(),
        *(f'(import "host" "{n}" (func $host{n} {each.signature}))' for n, each in host.items()),
        *(
            f'(import "allocator" "{n}" (func $allocator{n} (param i32 i32 i32 i32) (result i32)))'
            for n in range(len(allocators))
        ),
        _thread_switching_wat(_thread_state_offset(python.data)),
        _thread_lifecycle_wat(gil),
        _synchronization_wat(gil),
        deferred_close.functions_wat(_DESCRIPTORS),
        *(_host_wrapper(number, function) for number, function in host.items()),
        *map(_allocator_wrapper, range(len(allocators))),
    ]
    parts.append(InputModule(wat_to_wasm("\n".join(["(module", *text, ")"]).encode()), resolve_own))
