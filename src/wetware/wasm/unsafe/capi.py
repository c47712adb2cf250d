"""Typed ctypes bindings for the parts of wasmtime's C API that the engine uses.

Invariants:

1. Only this module touches the shared library, and only its package calls these functions.
2. Every pointer is a plain integer address (0 is null). An out-pointer is the address of a `Buffer` that the
   caller keeps alive.
3. `_bind_holding_gil` functions hold the GIL: they are short and never block, so
   releasing it would cost more than the call. `_bind_releasing_gil` functions release it: they run guest
   code, compile, or free.
4. The library (`system/engine_library.py`) is loaded without the `wasmtime` package, whose wrappers take 20
   ms to import and do not cover the async API. The struct layouts below are those of the supported major
   versions, which is checked at load time. `tests/wasm/test_unsafe_code.py` compares the layouts and
   the functions' types with the declarations that the installed wheel has generated from its headers.

Source: the headers of wasmtime 51 and 52 (`wasmtime.h`, `wasmtime/{async,val,extern}.h`).
"""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from wetware.errors import InternalError
from wetware.wasm.system.engine_library import current_library, unusable_library_error
from wetware.wasm.unsafe.memory import Buffer, read_native

if TYPE_CHECKING:
    import _ctypes

__all__ = ["VERSION"]

_LIBRARY: Final = current_library()
VERSION: Final = _LIBRARY.version

try:
    _library_releasing_gil = ctypes.CDLL(_LIBRARY.path)
    _library_holding_gil = ctypes.PyDLL(_LIBRARY.path)
except OSError as _error:
    raise unusable_library_error(_LIBRARY.path, f"this system cannot load it ({_error})") from None
_LIBRARY.check_unchanged()

_ptr = ctypes.c_size_t
_int = ctypes.c_int64
_strings = ctypes.POINTER(ctypes.c_char_p)


def _bind(library: ctypes.CDLL, name: str, result: type | None, *arguments: type) -> Callable[..., int]:
    function = getattr(library, name, None)
    if function is None:  # upstream's archive also has a minimal build
        raise unusable_library_error(_LIBRARY.path, f"it lacks the function {name}")
    function.restype, function.argtypes = result, arguments
    return function  # type: ignore[no-any-return]  # ctypes functions are untyped


_bind_holding_gil = partial(_bind, _library_holding_gil)
_bind_releasing_gil = partial(_bind, _library_releasing_gil)

# --- configuration and engine ---
config_new = _bind_holding_gil("wasm_config_new", _ptr)
config_epoch_interruption = _bind_holding_gil(
    "wasmtime_config_epoch_interruption_set", None, _ptr, ctypes.c_bool
)
config_max_wasm_stack = _bind_holding_gil("wasmtime_config_max_wasm_stack_set", None, _ptr, _ptr)
config_async_stack_size = _bind_holding_gil("wasmtime_config_async_stack_size_set", None, _ptr, _ptr)
config_memory_reservation = _bind_holding_gil(
    "wasmtime_config_memory_reservation_set", None, _ptr, ctypes.c_uint64
)
config_memory_guard_size = _bind_holding_gil(
    "wasmtime_config_memory_guard_size_set", None, _ptr, ctypes.c_uint64
)
config_signals_based_traps = _bind_holding_gil(
    "wasmtime_config_signals_based_traps_set", None, _ptr, ctypes.c_bool
)
config_memory_init_cow = _bind_holding_gil("wasmtime_config_memory_init_cow_set", None, _ptr, ctypes.c_bool)
config_wasm_threads = _bind_holding_gil("wasmtime_config_wasm_threads_set", None, _ptr, ctypes.c_bool)
config_shared_memory = _bind_holding_gil("wasmtime_config_shared_memory_set", None, _ptr, ctypes.c_bool)
config_wasm_gc = _bind_holding_gil("wasmtime_config_wasm_gc_set", None, _ptr, ctypes.c_bool)
config_concurrency_support = _bind_holding_gil(
    "wasmtime_config_concurrency_support_set", None, _ptr, ctypes.c_bool
)
config_parallel_compilation = _bind_holding_gil(
    "wasmtime_config_parallel_compilation_set", None, _ptr, ctypes.c_bool
)
config_target = _bind_holding_gil("wasmtime_config_target_set", _ptr, _ptr, ctypes.c_char_p)
config_processor_feature = _bind_holding_gil(
    "wasmtime_config_cranelift_flag_enable", None, _ptr, ctypes.c_char_p
)
config_memory_creator = _bind_holding_gil(
    "wasmtime_config_host_memory_creator_set", None, _ptr, ctypes.c_char_p
)
config_stack_creator = _bind_holding_gil(
    "wasmtime_config_host_stack_creator_set", None, _ptr, ctypes.c_char_p
)
engine_new = _bind_holding_gil("wasm_engine_new_with_config", _ptr, _ptr)
engine_delete = _bind_releasing_gil("wasm_engine_delete", None, _ptr)
engine_increment_epoch = _bind_holding_gil("wasmtime_engine_increment_epoch", None, _ptr)


# --- compiled code ---
class CodeFunctions(NamedTuple):
    """The functions that modules and components have in common."""

    compile: Callable[..., int]
    deserialize: Callable[..., int]
    map_file: Callable[..., int]
    serialize: Callable[..., int]
    delete: Callable[..., int]


def _bind_code_functions(prefix: str) -> CodeFunctions:
    return CodeFunctions(
        _bind_releasing_gil(f"{prefix}_new", _ptr, _ptr, ctypes.c_char_p, _ptr, _ptr),
        _bind_releasing_gil(f"{prefix}_deserialize", _ptr, _ptr, ctypes.c_char_p, _ptr, _ptr),
        _bind_releasing_gil(f"{prefix}_deserialize_file", _ptr, _ptr, ctypes.c_char_p, _ptr),
        _bind_releasing_gil(f"{prefix}_serialize", _ptr, _ptr, _ptr),
        _bind_releasing_gil(f"{prefix}_delete", None, _ptr),
    )


MODULE_FUNCTIONS: Final = _bind_code_functions("wasmtime_module")
COMPONENT_FUNCTIONS: Final = _bind_code_functions("wasmtime_component")
module_validate = _bind_releasing_gil("wasmtime_module_validate", _ptr, _ptr, ctypes.c_char_p, _ptr)
wat2wasm = _bind_releasing_gil("wasmtime_wat2wasm", _ptr, ctypes.c_char_p, _ptr, _ptr)
byte_vec_new = _bind_holding_gil("wasm_byte_vec_new", None, _ptr, _ptr, ctypes.c_char_p)
byte_vec_delete = _bind_holding_gil("wasm_byte_vec_delete", None, _ptr)

# --- types ---
valtype_new = _bind_holding_gil("wasm_valtype_new", _ptr, ctypes.c_uint8)
valtype_vec_new = _bind_holding_gil("wasm_valtype_vec_new", None, _ptr, _ptr, _ptr)
functype_new = _bind_holding_gil("wasm_functype_new", _ptr, _ptr, _ptr)
functype_delete = _bind_holding_gil("wasm_functype_delete", None, _ptr)

# --- linker ---
linker_new = _bind_holding_gil("wasmtime_linker_new", _ptr, _ptr)
linker_clone = _bind_holding_gil("wasmtime_linker_clone", _ptr, _ptr)
linker_delete = _bind_holding_gil("wasmtime_linker_delete", None, _ptr)
linker_allow_shadowing = _bind_holding_gil("wasmtime_linker_allow_shadowing", None, _ptr, ctypes.c_bool)
linker_define_wasi = _bind_holding_gil("wasmtime_linker_define_wasi", _ptr, _ptr)
linker_define_async_func = _bind_holding_gil(
    "wasmtime_linker_define_async_func",
    _ptr,
    *(_ptr, ctypes.c_char_p, _ptr, ctypes.c_char_p, _ptr),  # linker, module, its length, name, its length
    *(_ptr, _ptr, _ptr, _ptr),  # type, callback, its environment, finalizer
)
linker_instantiate_pre = _bind_holding_gil("wasmtime_linker_instantiate_pre", _ptr, _ptr, _ptr, _ptr)
linker_instantiate_async = _bind_holding_gil(
    "wasmtime_linker_instantiate_async", _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr
)
instance_pre_delete = _bind_holding_gil("wasmtime_instance_pre_delete", None, _ptr)
instance_pre_instantiate = _bind_holding_gil(
    "wasmtime_instance_pre_instantiate", _ptr, _ptr, _ptr, _ptr, _ptr
)
instance_pre_instantiate_async = _bind_holding_gil(
    "wasmtime_instance_pre_instantiate_async", _ptr, _ptr, _ptr, _ptr, _ptr, _ptr
)
instance_export_get = _bind_holding_gil(
    "wasmtime_instance_export_get", ctypes.c_bool, _ptr, _ptr, ctypes.c_char_p, _ptr, _ptr
)

# --- stores ---
store_new = _bind_holding_gil("wasmtime_store_new", _ptr, _ptr, _ptr, _ptr)
store_delete = _bind_releasing_gil("wasmtime_store_delete", None, _ptr)
store_context = _bind_holding_gil("wasmtime_store_context", _ptr, _ptr)
store_limiter = _bind_holding_gil("wasmtime_store_limiter", None, _ptr, _int, _int, _int, _int, _int)
context_set_epoch_deadline = _bind_holding_gil(
    "wasmtime_context_set_epoch_deadline", None, _ptr, ctypes.c_uint64
)
# The header declares an error result, but the function returns nothing. Reading a result would mistake the
# register's leftover content for an error.
context_epoch_yield_and_update = _bind_holding_gil(
    "wasmtime_context_epoch_deadline_async_yield_and_update", None, _ptr, ctypes.c_uint64
)
context_set_wasi = _bind_holding_gil("wasmtime_context_set_wasi", _ptr, _ptr, _ptr)

# --- wasmtime's own WASI ---
wasi_config_new = _bind_holding_gil("wasi_config_new", _ptr)
wasi_config_set_argv = _bind_holding_gil("wasi_config_set_argv", ctypes.c_bool, _ptr, _ptr, _strings)
wasi_config_set_env = _bind_holding_gil("wasi_config_set_env", ctypes.c_bool, _ptr, _ptr, _strings, _strings)

# --- calls ---
func_call_async = _bind_holding_gil(
    "wasmtime_func_call_async", _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr
)
call_future_poll = _bind_releasing_gil("wasmtime_call_future_poll", ctypes.c_bool, _ptr)
call_future_delete = _bind_releasing_gil("wasmtime_call_future_delete", None, _ptr)
caller_export_get = _bind_holding_gil(
    "wasmtime_caller_export_get", ctypes.c_bool, _ptr, ctypes.c_char_p, _ptr, _ptr
)
memory_data = _bind_holding_gil("wasmtime_memory_data", _ptr, _ptr, _ptr)
memory_grow = _bind_holding_gil("wasmtime_memory_grow", _ptr, _ptr, _ptr, ctypes.c_uint64, _ptr)

# --- the types of components ---
component_type = _bind_holding_gil("wasmtime_component_type", _ptr, _ptr)
component_type_delete = _bind_holding_gil("wasmtime_component_type_delete", None, _ptr)
COMPONENT_EXPORTS, COMPONENT_IMPORTS, COMPONENT_INSTANCE_EXPORTS = (
    (
        _bind_holding_gil(f"wasmtime_component_{name}_count", _ptr, _ptr, _ptr),
        _bind_holding_gil(f"wasmtime_component_{name}_nth", ctypes.c_bool, *[_ptr] * 6),
    )
    for name in ("type_export", "type_import", "instance_type_export")
)
component_func_type_async = _bind_holding_gil("wasmtime_component_func_type_async", ctypes.c_bool, _ptr)
component_func_type_param_count = _bind_holding_gil("wasmtime_component_func_type_param_count", _ptr, _ptr)
component_func_type_param_nth = _bind_holding_gil(
    "wasmtime_component_func_type_param_nth", ctypes.c_bool, *[_ptr] * 5
)
component_func_type_result = _bind_holding_gil(
    "wasmtime_component_func_type_result", ctypes.c_bool, _ptr, _ptr
)
component_valtype_equal = _bind_holding_gil("wasmtime_component_valtype_equal", ctypes.c_bool, _ptr, _ptr)
component_valtype_delete = _bind_holding_gil("wasmtime_component_valtype_delete", None, _ptr)
component_resource_type_equal = _bind_holding_gil(
    "wasmtime_component_resource_type_equal", ctypes.c_bool, _ptr, _ptr
)
COMPONENT_TYPE_PARTS: Final = {
    "list": [_bind_holding_gil("wasmtime_component_list_type_element", None, _ptr, _ptr)],
    "option": [_bind_holding_gil("wasmtime_component_option_type_ty", None, _ptr, _ptr)],
    "result": [
        _bind_holding_gil(f"wasmtime_component_result_type_{case}", ctypes.c_bool, _ptr, _ptr)
        for case in ("ok", "err")
    ],
}
"""The functions that return the parts of a type with a fixed number of them."""
COMPONENT_TYPE_ITEMS: Final = {
    kind: (
        _bind_holding_gil(f"wasmtime_component_{kind}_type_{items}_count", _ptr, _ptr),
        _bind_holding_gil(f"wasmtime_component_{kind}_type_{items}_nth", ctypes.c_bool, *[_ptr] * parameters),
    )
    for kind, items, parameters in (
        *(("tuple", "types", 3), ("record", "field", 5), ("variant", "case", 6)),
        *(("enum", "names", 4), ("flags", "names", 4)),
    )
}
"""The functions that count and return the items of the other types."""
component_extern_type = _bind_holding_gil("wasmtime_component_extern_type", None, _ptr, _ptr)
component_extern_delete = _bind_holding_gil("wasmtime_component_extern_delete", None, _ptr)
component_item_delete = _bind_holding_gil("wasmtime_component_item_delete", None, _ptr)

# --- linking and calling components ---
component_linker_new = _bind_holding_gil("wasmtime_component_linker_new", _ptr, _ptr)
component_linker_delete = _bind_holding_gil("wasmtime_component_linker_delete", None, _ptr)
component_linker_allow_shadowing = _bind_holding_gil(
    "wasmtime_component_linker_allow_shadowing", None, _ptr, ctypes.c_bool
)
component_linker_add_wasip2 = _bind_holding_gil("wasmtime_component_linker_add_wasip2_async", _ptr, _ptr)
component_linker_root = _bind_holding_gil("wasmtime_component_linker_root", _ptr, _ptr)
component_linker_instantiate_async = _bind_holding_gil(
    "wasmtime_component_linker_instantiate_async", _ptr, _ptr, _ptr, _ptr, _ptr, _ptr
)
component_linker_instance_delete = _bind_holding_gil("wasmtime_component_linker_instance_delete", None, _ptr)
component_linker_instance_add_instance = _bind_holding_gil(
    "wasmtime_component_linker_instance_add_instance", _ptr, _ptr, ctypes.c_char_p, _ptr, _ptr
)
component_linker_instance_add_module = _bind_holding_gil(
    "wasmtime_component_linker_instance_add_module", _ptr, _ptr, ctypes.c_char_p, _ptr, _ptr
)
component_linker_instance_add_func = _bind_holding_gil(
    "wasmtime_component_linker_instance_add_func",
    *(_ptr, _ptr, ctypes.c_char_p, _ptr),  # result, instance, name, its length
    *(_ptr, _ptr, _ptr),  # callback, its environment, finalizer
)
component_linker_instance_add_func_async = _bind_holding_gil(
    "wasmtime_component_linker_instance_add_func_async",
    *(_ptr, _ptr, ctypes.c_char_p, _ptr),  # result, instance, name, its length
    *(_ptr, _ptr, _ptr),  # callback, its environment, finalizer
)
component_linker_instance_add_resource = _bind_holding_gil(
    "wasmtime_component_linker_instance_add_resource",
    *(_ptr, _ptr, ctypes.c_char_p, _ptr, _ptr),  # result, instance, name, its length, type
    *(_ptr, _ptr, _ptr),  # destructor, its environment, finalizer
)
component_instance_get_export_index = _bind_holding_gil(
    "wasmtime_component_instance_get_export_index", _ptr, _ptr, _ptr, _ptr, ctypes.c_char_p, _ptr
)
component_export_index_delete = _bind_holding_gil("wasmtime_component_export_index_delete", None, _ptr)
component_instance_get_func = _bind_holding_gil(
    "wasmtime_component_instance_get_func", ctypes.c_bool, _ptr, _ptr, _ptr, _ptr
)
component_func_call_async = _bind_holding_gil(
    "wasmtime_component_func_call_async", _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr
)

# --- values and resources of components ---
COMPONENT_VECTORS: Final = {
    kind: (_bind_holding_gil(f"wasmtime_component_val{kind}_new_uninit", None, _ptr, _ptr), item_size)
    for kind, item_size in (("list", 32), ("tuple", 32), ("record", 48), ("flags", 16))
}
"""The function that allocates each kind of vector, and the size of its items."""
component_val_new = _bind_holding_gil("wasmtime_component_val_new", _ptr, _ptr)
component_val_delete = _bind_holding_gil("wasmtime_component_val_delete", None, _ptr)
component_resource_type_new_host = _bind_holding_gil(
    "wasmtime_component_resource_type_new_host", _ptr, ctypes.c_uint32
)
component_resource_type_delete = _bind_holding_gil("wasmtime_component_resource_type_delete", None, _ptr)
component_resource_any_to_host = _bind_holding_gil(
    "wasmtime_component_resource_any_to_host", _ptr, _ptr, _ptr, _ptr
)
component_resource_host_new = _bind_holding_gil(
    "wasmtime_component_resource_host_new", _ptr, ctypes.c_bool, ctypes.c_uint32, ctypes.c_uint32
)
component_resource_host_rep = _bind_holding_gil("wasmtime_component_resource_host_rep", ctypes.c_uint32, _ptr)
component_resource_host_delete = _bind_holding_gil("wasmtime_component_resource_host_delete", None, _ptr)
component_resource_host_to_any = _bind_holding_gil(
    "wasmtime_component_resource_host_to_any", _ptr, _ptr, _ptr, _ptr
)

# --- errors and traps ---
error_message = _bind_holding_gil("wasmtime_error_message", None, _ptr, _ptr)
error_new = _bind_holding_gil("wasmtime_error_new", _ptr, ctypes.c_char_p)
error_delete = _bind_holding_gil("wasmtime_error_delete", None, _ptr)
trap_message = _bind_holding_gil("wasm_trap_message", None, _ptr, _ptr)
trap_code = _bind_holding_gil("wasmtime_trap_code", ctypes.c_bool, _ptr, _ptr)
trap_delete = _bind_holding_gil("wasm_trap_delete", None, _ptr)

# --- layouts ---
# void callback(void *env, wasmtime_caller_t *caller,
#               const wasmtime_val_t *args, size_t nargs, wasmtime_val_t *results, size_t nresults,
#               wasm_trap_t **trap, wasmtime_async_continuation_t *continuation)
ASYNC_CALLBACK = ctypes.CFUNCTYPE(None, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr)
# void callback(void *env, wasmtime_context_t *context, const wasmtime_component_func_type_t *type,
#               wasmtime_component_val_t *args, size_t nargs,
#               wasmtime_component_val_t *results, size_t nresults,
#               wasmtime_error_t **error, wasmtime_async_continuation_t *continuation)
COMPONENT_CALLBACK = ctypes.CFUNCTYPE(None, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr)
# wasmtime_error_t *callback(the same up to `nresults`)
COMPONENT_SYNC_CALLBACK = ctypes.CFUNCTYPE(_ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr, _ptr)
# wasmtime_error_t *destructor(void *env, wasmtime_context_t *context, uint32_t rep)
RESOURCE_DESTRUCTOR = ctypes.CFUNCTYPE(_ptr, _ptr, _ptr, ctypes.c_uint32)
# wasmtime_error_t *new_memory(void *env, const wasmtime_memory_request_t *request,
#                              wasmtime_linear_memory_t *memory)
NEW_MEMORY_CALLBACK = ctypes.CFUNCTYPE(_ptr, _ptr, _ptr, _ptr)
# uint8_t *get_memory(void *env, size_t *byte_size, size_t *byte_capacity), its address
GET_MEMORY_CALLBACK = ctypes.CFUNCTYPE(_ptr, _ptr, _ptr, _ptr)
# wasmtime_error_t *grow_memory(void *env, size_t new_size), 0 on success
GROW_MEMORY_CALLBACK = ctypes.CFUNCTYPE(_ptr, _ptr, _ptr)
# wasmtime_error_t *new_stack(void *env, size_t size, bool zeroed, wasmtime_stack_memory_t *stack)
NEW_STACK_CALLBACK = ctypes.CFUNCTYPE(_ptr, _ptr, _ptr, ctypes.c_bool, _ptr)
# uint8_t *get_stack_memory(void *env, size_t *size), its upper end
GET_STACK_CALLBACK = ctypes.CFUNCTYPE(_ptr, _ptr, _ptr)
FINALIZER_CALLBACK = ctypes.CFUNCTYPE(None, _ptr)
Callback: TypeAlias = "_ctypes.CFuncPtr"

VECTOR: Final = struct.Struct("<QQ")  # any `wasm_*_vec_t`: size, data
CONTINUATION: Final = struct.Struct("<QQQ")  # callback, its argument, finalizer
CREATOR: Final = struct.Struct("<QQQ")  # of memories or stacks: environment, callback, finalizer
LINEAR_MEMORY: Final = struct.Struct("<QQQQ")  # environment, get, grow, finalizer
STACK_MEMORY: Final = struct.Struct("<QQQ")  # environment, get, finalizer
MEMORY_REQUEST: Final = struct.Struct("<8xQ8xQQB")  # minimum, reservation, guard, kind
MEMORY_KIND_LINEAR: Final = 0
PAYLOAD_OFFSET: Final = 8  # in values, externs, types and items, whose kind is the byte at 0
VAL_SIZE: Final = 32
EXTERN_SIZE: Final = 32
INSTANCE_SIZE: Final = 16
COMPONENT_FUNC_SIZE: Final = 32
COMPONENT_VAL_SIZE: Final = 32
COMPONENT_VALTYPE_SIZE: Final = 16
COMPONENT_ITEM_SIZE: Final = 24
KIND_I32, KIND_I64 = 0, 1
EXTERN_FUNC, EXTERN_MEMORY = 0, 3
COMPONENT_ITEM_INSTANCE, COMPONENT_ITEM_FUNC, COMPONENT_ITEM_RESOURCE = 1, 3, 4
_COMPOUND_KINDS: Final = ("string", "list", "record", "tuple", "variant", "enum", "option", "result", "flags")
COMPONENT_VALUE_KINDS: Final = (
    *("bool", "s8", "u8", "s16", "u16", "s32", "u32", "s64", "u64", "f32", "f64", "char"),
    *(*_COMPOUND_KINDS, "resource"),
)
COMPONENT_TYPE_KINDS: Final = (
    *("bool", "s8", "s16", "s32", "s64", "u8", "u16", "u32", "u64", "f32", "f64", "char"),
    *(*_COMPOUND_KINDS, "own", "borrow"),
)


def callback_address(callback: Callback) -> int:
    """Return a function's address, which is valid as long as the function object lives."""
    return ctypes.cast(callback, ctypes.c_void_p).value or 0  # SAFETY: nothing is accessed


STRLEN: Final = callback_address(ctypes.CDLL(None).strlen)


def string_array(strings: Sequence[bytes]) -> ctypes.Array[ctypes.c_char_p]:
    """Return an array of C strings, which keeps the strings alive."""
    return (ctypes.c_char_p * len(strings))(*strings)


def pointer_in(out: Buffer, offset: int = 0) -> int:
    """Return the pointer or size that a function has written into a buffer."""
    return int.from_bytes(out.read(offset, 8), "little")


def open_handle(handle: int, what: str) -> int:
    """Return a pointer. Raises `InternalError` if it is null, because its object has been closed."""
    if not handle:
        raise InternalError(f"a wasmtime {what} was used after it was closed")
    return handle


def take_bytes(vector: Buffer) -> bytes:
    """Return the content of a `wasm_byte_vec_t` that wasmtime has filled, and free it."""
    size, address = VECTOR.unpack(vector.read(0, VECTOR.size))
    content = read_native(address, size)  # SAFETY: the vector owns that many bytes
    byte_vec_delete(vector.address)
    return content


def new_error(message: str) -> int:
    """Create an error for a callback to return."""
    return error_new(message.encode(errors="replace"))


def take_error_message(error: int) -> str:
    """Return the message of a `wasmtime_error_t`, and free the error."""
    text = Buffer(VECTOR.size)
    error_message(error, text.address)  # SAFETY: the caller owns the error
    error_delete(error)
    return take_bytes(text).decode(errors="replace")


def take_trap(trap: int) -> tuple[int | None, str]:
    """Return a trap's code (None if it has no standard one) and message, and free the trap."""
    code, text = Buffer(1), Buffer(VECTOR.size)
    known = trap_code(trap, code.address)  # SAFETY: the caller owns the trap
    trap_message(trap, text.address)
    trap_delete(trap)
    return (code.read(0, 1)[0] if known else None), take_bytes(text).rstrip(b"\0").decode(errors="replace")


def raise_if_error(error: int) -> None:
    """Raise `InternalError` if a wasmtime call returned an error.

    Use this function only for calls whose failure cannot be caused by a guest.
    """
    if error:
        raise InternalError(f"wasmtime: {take_error_message(error)}")
