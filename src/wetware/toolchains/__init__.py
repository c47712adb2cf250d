"""Finds and runs the compilers that build guests from C, C++, Go, Rust and Zig.

`compilers.py` runs them for `ww build`, and `rust.py` handles Rust. `schemas.py` and `go_bindings.py`
generate bindings from a project's schemas. Python programs need no compiler: `packages/build.py` packs them
into archives, and `wasm/python/` builds their interpreter.
"""
