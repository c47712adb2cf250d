"""Optimization replaces only the interpreter's core module within its component."""

import shutil

import pytest

from wetware.wasm.binary.index_spaces import CORE_MODULE, IndexSpaces, section
from wetware.wasm.python.optimizing import optimize
from wetware.wasm.runtime.engine import wat_to_wasm

SMALL = wat_to_wasm(b'(module (func (export "a")))')
LARGE = wat_to_wasm(b'(module (func (export "b") (result i32) (i32.add (i32.const 1) (i32.const 2))))')


def component(*modules):
    return b"".join([b"\0asm\x0d\0\1\0", *(part for each in modules for part in section(CORE_MODULE, each))])


def modules(component):
    return [component[place.start : place.end] for place in IndexSpaces(component).modules]


@pytest.fixture
def tool(tmp_path, monkeypatch):
    """Provide a scripted `wasm-opt`."""

    def make(does):
        (tmp_path / "wasm-opt").write_text(f"#!/bin/sh\n{does}\n")
        (tmp_path / "wasm-opt").chmod(0o700)
        monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")

    return make


def test_optimizer_replaces_only_the_largest_module_of_a_component(tool, tmp_path):
    (tmp_path / "made").write_bytes(SMALL)
    tool(f'for last; do :; done; cp {tmp_path}/made "$last"')
    assert modules(optimize(component(SMALL, LARGE, SMALL))) == [SMALL, SMALL, SMALL]


def test_component_is_unchanged_without_wasm_opt(monkeypatch):
    monkeypatch.setenv("PATH", "")
    source = component(SMALL, LARGE)
    assert optimize(source) is source


def test_failing_wasm_opt_is_logged_and_skipped(tool, caplog):
    tool("echo it is broken >&2; exit 1")
    source = component(LARGE)
    assert optimize(source) is source
    assert "it is broken" in caplog.text


@pytest.mark.skipif(shutil.which("wasm-opt") is None, reason="needs wasm-opt (Debian: binaryen)")
def test_wasm_opt_accepts_our_flags_and_shrinks_a_module():
    [made] = modules(optimize(component(LARGE)))
    assert len(made) < len(LARGE)
