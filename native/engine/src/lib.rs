//! Exports the functions of wasmtime's C API from a shared library.

pub use wasmtime_c_api::*;
