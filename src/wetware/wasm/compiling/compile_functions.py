"""The functions that the compiler process runs, one for each kind of engine. `processes.py` names them."""

from __future__ import annotations

from wetware.wasm.binary.module import ModuleKind, kind_of
from wetware.wasm.compiling.rewrites.preparation import prepare
from wetware.wasm.runtime.engine import Engine
from wetware.wasm.unsafe.engine import Component, Module

__all__ = [
    "compile_for_cache",
    "compile_for_cli_engine",
    "compile_for_pulley",
    "compile_for_pulley_worker",
    "compile_for_worker",
]


def compile_for_pulley(wasm: bytes) -> bytes:
    """Like `compile_for_cache`, for an engine that runs programs on Pulley, wasmtime's interpreter."""
    return compile_for_cache(wasm, interpreted=True)


def compile_for_worker(wasm: bytes) -> bytes:
    """Like `compile_for_cache`, for a worker's engine."""
    return compile_for_cache(wasm, worker=True)


def compile_for_pulley_worker(wasm: bytes) -> bytes:
    """Like `compile_for_cache`, for a worker's engine that interprets programs."""
    return compile_for_cache(wasm, interpreted=True, worker=True)


def compile_for_cli_engine(wasm: bytes) -> bytes:
    """Like `compile_for_cache`, for an engine with the `COMMAND` configuration."""
    return compile_for_cache(wasm, command=True)


def compile_for_cache(
    wasm: bytes, *, interpreted: bool = False, worker: bool = False, command: bool = False
) -> bytes:
    """Compile a program on a temporary engine, and return the native code. Runs in a child process."""
    engine = Engine(interpreted=interpreted, worker=worker, command=command)
    try:
        module: Module | Component
        if kind_of(wasm) is ModuleKind.COMPONENT:
            module = engine.compile_component(wasm)
        else:
            module = engine.compile(prepare(wasm, epochs=not worker))
        try:
            return module.serialize()
        finally:
            module.close()
    finally:
        engine.close()
