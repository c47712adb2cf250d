"""The WebAssembly module through which `file_store.py` calls wasmtime's WASI, and its memory layout."""

from __future__ import annotations

from typing import Final

from wetware.wasm.component.bytes_as_text import decoder_wat, encoder_wat
from wetware.wasm.files.file_types import MAX_PATH_BYTES
from wetware.wasm.unsafe.store import HelperFunction, Instance
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.listing import MAX_LISTING_BYTES

__all__ = [
    "DATA_ADDRESS",
    "IO_VECTOR_ADDRESS",
    "PATH_ADDRESS",
    "RESULT_ADDRESS",
    "SECOND_PATH_ADDRESS",
    "TEXT_ADDRESS",
    "build_wasi_wrapper_module",
    "wrapper_function",
]

RESULT_ADDRESS: Final = 0  # results, up to 64 bytes
PATH_ADDRESS: Final = 4096
SECOND_PATH_ADDRESS: Final = PATH_ADDRESS + MAX_PATH_BYTES
IO_VECTOR_ADDRESS: Final = SECOND_PATH_ADDRESS + MAX_PATH_BYTES
DATA_ADDRESS: Final = 65536
TEXT_ADDRESS: Final = DATA_ADDRESS + (1 << 20)
"""The address of content that is passed as text (`bytes_as_text.py`)."""
_MEMORY_PAGES: Final = 1 + MAX_LISTING_BYTES // 65536

_WASI_FUNCTIONS: Final = (
    *(
        "fd_close",
        "fd_datasync",
        "fd_fdstat_set_flags",
        "fd_filestat_get",
        "fd_filestat_set_size",
        "fd_filestat_set_times",
        "fd_pread",
    ),
    *("fd_pwrite", "fd_readdir", "fd_sync", "path_create_directory", "path_filestat_get"),
    *("path_filestat_set_times", "path_link", "path_open", "path_readlink", "path_remove_directory"),
    *("path_rename", "path_symlink", "path_unlink_file"),
)
_TYPE_BY_LETTER: Final = {"i": "i32", "l": "i64"}
_WRAPPER_PARAMETERS: Final = {
    **{name: abi.SIGNATURES[name] for name in _WASI_FUNCTIONS},
    "read_text": "iil",
    "write_text": "iil",
}
"""The parameters of each exported function. They must match the module: the calls are not type-checked."""


def wrapper_function(instance: Instance, name: str) -> HelperFunction:
    """Return an exported function of an instance of the wrapper module."""
    return HelperFunction(instance, name.encode(), _WRAPPER_PARAMETERS[name])


def build_wasi_wrapper_module() -> bytes:
    """Return the WAT source of the module, which exports a wrapper for each WASI function."""
    imports, functions = [], []
    for name in _WASI_FUNCTIONS:
        kinds = [_TYPE_BY_LETTER[kind] for kind in abi.SIGNATURES[name]]
        signature = f"(param {' '.join(kinds)}) (result i32)"
        arguments = " ".join(f"(local.get {index})" for index in range(len(kinds)))
        imports.append(f'(import "{abi.MODULE_NAME}" "{name}" (func ${name} {signature}))')
        functions.append(f'(func (export "{name}") {signature} (call ${name} {arguments}))')
    imports.append(f'(memory $all (export "memory") {_MEMORY_PAGES})')
    return f"(module {' '.join(imports)} {' '.join(functions)} {_TEXT_FUNCTIONS})".encode()


_TEXT_FUNCTIONS: Final = f"""
    {encoder_wat("as_text", "$all", "$all")} {decoder_wat("as_bytes", "$all", "$all")}
    (func $vector (param $length i32)
      (i32.store (i32.const {IO_VECTOR_ADDRESS}) (i32.const {DATA_ADDRESS}))
      (i32.store (i32.const {IO_VECTOR_ADDRESS + 4}) (local.get $length)))
    (func (export "read_text") (param $fd i32) (param $length i32) (param $offset i64) (result i32)
      (local $errno i32)
      (call $vector (local.get $length))
      (local.set $errno
        (call $fd_pread (local.get $fd) (i32.const {IO_VECTOR_ADDRESS}) (i32.const 1) (local.get $offset)
          (i32.const {RESULT_ADDRESS})))
      (if (i32.eqz (local.get $errno)) (then
        (i32.store (i32.const {RESULT_ADDRESS + 4})
          (call $as_text (i32.const {TEXT_ADDRESS}) (i32.const {DATA_ADDRESS})
            (i32.load (i32.const {RESULT_ADDRESS}))))))
      (local.get $errno))
    (func (export "write_text") (param $fd i32) (param $length i32) (param $offset i64) (result i32)
      (local $size i32)
      (local.set $size (call $as_bytes_size (i32.const {TEXT_ADDRESS}) (local.get $length)))
      (call $as_bytes (i32.const {DATA_ADDRESS}) (i32.const {TEXT_ADDRESS})
        (local.get $length) (local.get $size))
      (call $vector (local.get $size))
      (call $fd_pwrite (local.get $fd) (i32.const {IO_VECTOR_ADDRESS}) (i32.const 1) (local.get $offset)
        (i32.const {RESULT_ADDRESS})))"""
