"""`ww inspect` on valid programs and on other files."""

import json

import pytest
import wasmtime

from wetware.cli.exit_codes import ExitCode
from wetware.cli.inspect import group_wasi_imports, inspect_bytes
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.runnable import PROVIDED_IMPORTS

HELLO = """(module
  (import "wasi_snapshot_preview1" "fd_write" (func (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "random_get" (func (param i32 i32) (result i32)))
  (memory (export "memory") 2)
  (func (export "_start")))"""


def test_runnable_module_reports_no_problems():
    wasm = wasmtime.wat2wasm(HELLO)
    found = inspect_bytes("hello.wasm", wasm)
    assert found.exit_code == ExitCode.OK
    assert found.problems == []
    assert found.kind == "core module"
    assert found.cid == str(Cid.of(wasm))
    assert found.memory == 2 * 65536
    assert found.requests == {"random": ["random_get"], "stdio": ["fd_write"]}
    assert found.imports == []
    assert ("_start", "function () -> ()") in found.exports


def test_wat_text_has_the_cid_of_its_binary():
    found = inspect_bytes("hello.wat", HELLO.encode())
    assert found.kind == "WebAssembly text"
    assert found.cid == str(Cid.of(wasmtime.wat2wasm(HELLO)))
    assert found.exit_code == ExitCode.OK


def test_all_problems_are_reported_together():
    wasm = wasmtime.wat2wasm(
        '(module (import "env" "f" (func (param i64))) (import "gojs" "table" (table 1 funcref)) (memory 1))'
    )
    found = inspect_bytes("other.wasm", wasm)
    assert found.exit_code == ExitCode.NOT_RUNNABLE
    assert len(found.problems) == 3
    assert ("env", "f", "function (i64) -> ()") in found.imports
    assert [name for _, name, _ in found.imports] == ["f", "table"]


@pytest.mark.parametrize(
    ("content", "kind", "says"),
    [
        (b"", "no WebAssembly", "empty"),
        (b"\x7fELF\x02\x01\x01", "no WebAssembly", "native Linux program"),
        (b"\0asm\1\0\0\0\x01", "core module", "ends"),
        (b"\0asm\x0d\0\1\0", "component", "component"),
        (b"(module (func (export", "WebAssembly text", "expected"),
    ],
)
def test_non_program_file_is_identified_as_not_runnable(content, kind, says):
    found = inspect_bytes("file", content)
    assert found.kind == kind
    assert found.exit_code == ExitCode.NOT_RUNNABLE
    assert says in found.problems[0]
    assert found.cid == str(Cid.of(content))


def test_every_provided_wasi_function_is_assigned_to_a_category():
    groups = group_wasi_imports([name for _, name in PROVIDED_IMPORTS])
    assert "unknown" not in groups
    assert {"fd_read", "fd_write", "fd_close", "fd_fdstat_get"} <= set(groups["stdio"])
    assert {"path_open", "fd_readdir", "fd_seek", "fd_prestat_get"} <= set(groups["files"])
    assert groups["sockets"] == ["sock_accept", "sock_recv", "sock_send", "sock_shutdown"]
    assert group_wasi_imports(["thread-spawn"]) == {"unknown": ["thread-spawn"]}


def test_json_output_contains_the_full_report(ww, tmp_path):
    (tmp_path / "hello.wasm").write_bytes(wasmtime.wat2wasm(HELLO))
    done = ww("inspect", "--json", tmp_path / "hello.wasm")
    assert done.returncode == 0
    found = json.loads(done.stdout)
    assert found["name"] == "hello.wasm"
    assert found["would_run"] is True
    assert found["wasi"] == {"random": ["random_get"], "stdio": ["fd_write"]}
    assert {"name": "memory", "type": "memory"} in found["exports"]


def test_escape_codes_in_module_names_are_escaped(ww, tmp_path):
    (tmp_path / "evil.wasm").write_bytes(
        wasmtime.wat2wasm(r'(module (import "env\1b[2J" "f" (func)) (func (export "\1b]0;owned\07")))')
    )
    done = ww("inspect", tmp_path / "evil.wasm")
    assert done.returncode == ExitCode.NOT_RUNNABLE
    assert b"\x1b" not in done.stdout + done.stderr
    assert rb"env\x1b[2J" in done.stdout


def test_long_table_is_truncated_in_text_but_complete_in_json():
    wasm = wasmtime.wat2wasm(
        "(module (func $f)" + "".join(f'(export "e{i}" (func $f))' for i in range(5000)) + ")"
    )
    found = inspect_bytes("many.wasm", wasm)
    shown = found.output_blocks()[-1]
    assert len(shown.rows) == 41
    assert "4960 more" in shown.rows[-1][0]
    assert len(found.to_json()["exports"]) == 5000


def test_inspecting_a_missing_file_exits_with_the_not_found_code(ww, tmp_path):
    done = ww("inspect", tmp_path / "absent.wasm")
    assert done.returncode == ExitCode.NOT_FOUND
    assert b"ww: error: " in done.stderr
    assert ww("inspect", tmp_path).returncode == ExitCode.NOT_RUNNABLE


def test_inspecting_a_binary_does_not_import_the_engine(python, tmp_path):
    (tmp_path / "hello.wasm").write_bytes(wasmtime.wat2wasm(HELLO))
    printed = python(
        "import sys; from wetware.cli.app import run_command_line\n"
        f"assert run_command_line(['inspect', {str(tmp_path / 'hello.wasm')!r}]) == 0\n"
        "print({'wasmtime', 'asyncio', 'rich'} & set(sys.modules))\n"
    )
    assert printed.splitlines()[-1] == "set()"


@pytest.mark.slow
@pytest.mark.parametrize(("result", "problems"), [("u64", 0), ("u32", 1)])
def test_import_types_of_a_component_are_checked(result, problems):
    text = f"""(component
      (import "wasi:random/random@0.2.0" (instance (export "get-random-u64" (func (result {result})))))
      (instance $cli) (export "wasi:cli/run@0.2.0" (instance $cli)))"""
    found = inspect_bytes("random.wat", text.encode()).problems
    assert ["get-random-u64 with the wrong type" in each for each in found] == [True] * problems
