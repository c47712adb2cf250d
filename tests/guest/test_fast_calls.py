"""Rewriting the byte-carrying calls of a component preserves its behavior."""

import random
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from wetware import Dir
from wetware.process.reasons import Exited, Trapped
from wetware.wasm.binary.component import read_component
from wetware.wasm.common.bytes_as_text import bytes_of, text_of
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.component import fast_calls
from wetware.wasm.component.fast_calls import MAX_TRANSFER_BYTES, rewrite_with_fast_calls
from wetware.wasm.runtime.engine import wat_to_wasm

ERROR = """(import "wasi:io/error@0.2.0" (instance $errors (export "error" (type (sub resource)))))
    (alias export $errors "error" (type $error))"""
STREAMS = """(import "wasi:io/streams@0.2.0" (instance $streams
        (export "input-stream" (type $in (sub resource)))
        (export "output-stream" (type $out (sub resource)))
        (alias outer 1 $error (type $e0)) (export "error" (type $e (eq $e0)))
        (type $failure (variant (case "last-operation-failed" (own $e)) (case "closed")))
        (export "stream-error" (type $f (eq $failure)))
        (export "[method]input-stream.blocking-read" (func
          (param "self" (borrow $in)) (param "len" u64) (result (result (list u8) (error $f)))))
        (export "[method]output-stream.blocking-write-and-flush" (func
          (param "self" (borrow $out)) (param "contents" (list u8))
          (result (result (error $f)))))))
    (alias export $streams "input-stream" (type $input))
    (alias export $streams "output-stream" (type $output))"""
STANDARD = """(import "wasi:cli/stdin@0.2.0" (instance $stdin
        (alias outer 1 $input (type $i0)) (export "input-stream" (type $i (eq $i0)))
        (export "get-stdin" (func (result (own $i))))))
    (import "wasi:cli/stdout@0.2.0" (instance $stdout
        (alias outer 1 $output (type $o0)) (export "output-stream" (type $o (eq $o0)))
        (export "get-stdout" (func (result (own $o))))))"""

# Echoes its input, alternating between odd and even addresses. Its allocator traps on any request that is not
# for the bytes just read.
ECHO = """(core module $main
    (import "shim" "0" (func $read (param i32 i64 i32)))
    (import "shim" "1" (func $write (param i32 i32 i32 i32)))
    (import "io" "stdin" (func $stdin (result i32)))
    (import "io" "stdout" (func $stdout (result i32)))
    (memory (export "memory") 8)
    (global $at (mut i32) (i32.const 65536))
    (global $size (mut i32) (i32.const 0))
    (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32)
      (if (i32.or (local.get 0) (i32.ne (local.get 2) (i32.const 1))) (then unreachable))
      (global.set $size (local.get 3))
      (global.set $at (i32.xor (global.get $at) (i32.const 1)))
      (global.get $at))
    (func (export "run") (result i32) (local $in i32) (local $out i32)
      (local.set $in (call $stdin)) (local.set $out (call $stdout))
      (loop $more
        (i64.store (i32.const 24) (i64.const -1))
        (call $read (local.get $in) (i64.const LENGTH) (i32.const 16))
        (if (i32.load8_u (i32.const 16)) (then (return (i32.ne (i32.load8_u (i32.const 20)) (i32.const 1)))))
        (if (i32.ne (i32.load (i32.const 24)) (global.get $size)) (then unreachable))
        (if (i32.ne (i32.load (i32.const 28)) (i32.const -1)) (then unreachable)) ;; behind the result
        (call $write (local.get $out) (i32.load (i32.const 20)) (i32.load (i32.const 24)) (i32.const 32))
        (if (i32.load8_u (i32.const 32)) (then unreachable))
        (br $more))
      unreachable))"""
SHIM = """(core module $shims (table (export "$imports") 2 2 funcref)
      (func (export "0") (param i32 i64 i32)
        (call_indirect (param i32 i64 i32) (local.get 0) (local.get 1) (local.get 2) (i32.const 0)))
      (func (export "1") (param i32 i32 i32 i32) (call_indirect (param i32 i32 i32 i32)
        (local.get 0) (local.get 1) (local.get 2) (local.get 3) (i32.const 1))))
    (core module $fixup
      (import "" "0" (func (param i32 i64 i32))) (import "" "1" (func (param i32 i32 i32 i32)))
      (import "" "$imports" (table 2 2 funcref)) (elem (i32.const 0) func 0 1))
    (core instance $shim (instantiate $shims))
    (alias export $stdin "get-stdin" (func $get_stdin)) (core func $s (canon lower (func $get_stdin)))
    (alias export $stdout "get-stdout" (func $get_stdout)) (core func $t (canon lower (func $get_stdout)))
    (core instance $io (export "stdin" (func $s)) (export "stdout" (func $t)))
    (core instance $i (instantiate $main (with "shim" (instance $shim)) (with "io" (instance $io))))
    (alias core export $i "memory" (core memory $memory))
    (alias core export $i "cabi_realloc" (core func $realloc))
    (alias export $streams "[method]input-stream.blocking-read" (func $read))
    (core func $r (canon lower (func $read) (memory $memory) (realloc $realloc)))
    (alias export $streams "[method]output-stream.blocking-write-and-flush" (func $write))
    (core func $w (canon lower (func $write) (memory $memory)))
    (alias core export $shim "$imports" (core table $table))
    (core instance $given (export "$imports" (table $table)) (export "0" (func $r)) (export "1" (func $w)))
    (core instance (instantiate $fixup (with "" (instance $given))))"""
RUN = """(func $run (result (result)) (canon lift (core func $i "run")))
    (instance $shown (export "run" (func $run))) (export "wasi:cli/run@0.2.0" (instance $shown))"""


CURRENT_SHIM = (  # as for shared libraries: the same module fills their table too, and starts them
    SHIM[: SHIM.index("(core module $fixup")]
    + """(core module $fixup
      (import "actual" "1" (func $w (param i32 i32 i32 i32)))
      (import "actual" "0" (func $r (param i32 i64 i32)))
      (import "main" "table" (table 2 funcref)) (import "shim" "$imports" (table $shim 2 2 funcref))
      (func $start) (start $start)
      (elem (table $shim) (i32.const 1) func $w) (elem (table $shim) (i32.const 0) func $r)
      (elem (i32.const 0) func $start $r))
    (core module $libraries (table (export "table") 2 funcref)) (core instance $l (instantiate $libraries))"""
    + SHIM[SHIM.index("(core instance $shim") : SHIM.index("(alias core export $shim")]
    + """(core instance (instantiate $fixup (with "main" (instance $l)) (with "shim" (instance $shim))
      (with "actual" (instance (export "0" (func $r)) (export "1" (func $w))))))"""
)
RUST_ECHO = """fn main() {
    assert!(std::fs::metadata("missing").is_err());
    std::io::copy(&mut std::io::stdin(), &mut std::io::stdout()).unwrap();
}"""


def echo(length=5000, shim=SHIM):
    main = ECHO.replace("LENGTH", str(length))
    return wat_to_wasm(f"(component {ERROR} {STREAMS} {STANDARD} {main} {shim} {RUN})".encode())


def fast_calls_of(source):
    return set(re.findall(r"ww-[a-z-]+", rewrite_with_fast_calls(source).decode("latin-1")))


async def echoed(node, source, content):
    process = await node.spawn(await node.load(source), stdin=content, stdout="capture")
    assert await process.monitor() == Exited(0)
    return await process.stdout.read()


def contents():
    chosen = random.Random(5)
    yield from (b"", b"a", b"\xff", bytes(range(256)) * 700, b"plain text\n" * 9000, "ä".encode() * 7)
    for size in (15, 16, 17, 31, 33, 4999, 5001, 70_001):
        yield chosen.randbytes(size)


@pytest.mark.slow
@pytest.mark.parametrize(("length", "most"), [(5000, 1 << 20), (1, 100), (2**63, 1 << 16)])
async def test_component_copies_arbitrary_bytes_from_stdin_to_stdout_unchanged(node, length, most):
    program = await node.load(echo(length))
    for content in contents():
        if len(content) > most:
            continue
        process = await node.spawn(program, stdin=content, stdout="capture")
        assert await process.monitor() == Exited(0)
        assert await process.stdout.read() == content


async def test_slots_are_found_whatever_else_the_module_that_fills_them_does(node):
    source = echo(shim=CURRENT_SHIM)
    assert (
        fast_calls_of(source) == fast_calls_of(echo()) == {"ww-blocking-read", "ww-blocking-write-and-flush"}
    )
    assert await echoed(node, source, bytes(range(256)) * 40) == bytes(range(256)) * 40


@pytest.fixture
def rust_echo(tmp_path):
    rustc, output = ["rustc", "--target", "wasm32-wasip2"], tmp_path / "echo.wasm"
    query = [*rustc, "--print", "target-libdir"]
    if not (shutil.which("rustc") and Path(subprocess.getoutput(shlex.join(query))).is_dir()):
        pytest.skip("needs Rust with the target wasm32-wasip2")
    subprocess.run([*rustc, "-O", "-Cstrip=symbols", "-o", output, "-"], input=RUST_ECHO.encode(), check=True)
    return output.read_bytes()


@pytest.mark.slow
async def test_component_from_the_installed_rust_gets_the_fast_calls(node, rust_echo):
    source, content = rust_echo, random.Random(5).randbytes(70_001)
    found = {name.replace("blocking-", "").removesuffix("-and-flush") for name in fast_calls_of(source)}
    assert found >= {"ww-read", "ww-write", "ww-stat-at"}
    assert await echoed(node, source, content) == content


def test_rewriting_a_component_preserves_its_imports_and_exports():
    source = echo()
    quick = rewrite_with_fast_calls(source)
    before, after = read_component(source), read_component(quick)
    assert quick != source
    assert (after.imports, after.exports) == (before.imports, before.exports)
    assert len(after.memories) == len(before.memories) + 1
    assert rewrite_with_fast_calls(quick) is quick or read_component(
        rewrite_with_fast_calls(quick)
    )  # the result is still a valid component


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ('(param "len" u64)', '(param "len" u32)'),  # a function with the wrong signature
        ("(elem (i32.const 0) func 0 1)", "(elem (i32.const 0) func 1 0)"),  # a different table
        ('(param "contents" (list u8))', '(param "contents" (list s8))'),
    ],
)
def test_unrecognized_calls_are_left_unchanged(old, new):
    text = f"(component {ERROR} {STREAMS} {STANDARD} {ECHO.replace('LENGTH', '1')} {SHIM} {RUN})"
    assert old in text
    source = wat_to_wasm(text.replace(old, new).encode())
    quick = rewrite_with_fast_calls(source)
    assert b"ww-blocking-read" not in quick or b"ww-blocking-write-and-flush" not in quick


@pytest.mark.search
@pytest.mark.slow
def test_rewriting_a_corrupted_component_raises_no_error():
    source, chosen = echo(), random.Random(7)
    for _ in range(300):
        damaged = bytearray(source)
        for _ in range(chosen.randrange(1, 4)):
            damaged[chosen.randrange(8, len(damaged))] = chosen.randrange(256)
        assert isinstance(rewrite_with_fast_calls(bytes(damaged)), bytes)
        assert isinstance(rewrite_with_fast_calls(source[: chosen.randrange(8, len(source))]), bytes)


async def test_rewritten_component_traps_if_it_writes_more_bytes_than_the_stream_permits(node):
    text = f"(component {ERROR} {STREAMS} {STANDARD} {ECHO.replace('LENGTH', '1')} {SHIM} {RUN})"
    text = text.replace(
        "(i32.load (i32.const 24)) (i32.const 32))", f"(i32.const {MAX_TRANSFER_BYTES + 1}) (i32.const 32))"
    )
    process = await node.spawn(wat_to_wasm(text.encode()), stdin=b"x", stdout="null")
    assert await process.monitor() == Trapped(
        f"a host call was passed a length of {MAX_TRANSFER_BYTES + 1}; the limit is 65536"
    )


@pytest.mark.parametrize("content", [b"", b"text", b"\x80", bytes(range(128, 228))])
def test_bytes_round_trip_through_ascii_text(content):
    text = text_of(content)
    assert text.isascii()
    assert bytes_of(text) == content


def test_invalid_text_encoding_is_rejected():
    with pytest.raises(EndOfProcess, match="unknown encoding"):
        bytes_of(b"zzx")


FILES = """
import os, sys
content = bytes(range(256)) * 1000
with open("/d/file", "wb", buffering=0) as file:
    view, at = memoryview(content), 0
    for size in (1, 2, 70_000, 3, 70_001):
        at += file.write(view[at : at + size])
    while at < len(content):
        at += file.write(view[at:])
with open("/d/file", "rb") as file:
    assert file.read() == content
    file.seek(3)
    assert file.read(70_000) == content[3:70_003]
with open("/d/file", "ab") as file:
    file.write(b"\\xe9nd")
found = os.stat("/d/file")
assert found.st_size == len(content) + 3
with open("/d/file", "rb") as file:
    again = os.fstat(file.fileno())
assert (found.st_ino, found.st_mtime_ns, found.st_mode) == (again.st_ino, again.st_mtime_ns, again.st_mode)
assert os.path.isdir("/d") and not os.path.isdir("/d/file")
for path, error in (("/d/none", FileNotFoundError), ("/d/file/below", NotADirectoryError)):
    try:
        os.stat(path)
    except error:
        continue
    sys.exit(f"{path} was found")
print(found.st_mtime_ns)
"""


async def test_binary_file_written_by_a_python_program_has_the_exact_bytes_and_modification_time(
    node, tmp_path
):
    program = tmp_path / "files.py"
    program.write_text(FILES)
    folder = tmp_path / "folder"
    folder.mkdir()
    process = await node.spawn(program, stdout="capture", dirs=[Dir(folder, "/d", writable=True)])
    assert await process.monitor() == Exited(0)
    written = folder / "file"
    assert written.read_bytes() == bytes(range(256)) * 1000 + b"\xe9nd"
    assert int(await process.stdout.read()) == written.stat().st_mtime_ns


def test_host_implements_the_fast_variant_of_every_rewritten_call():
    from wetware.wasm.wasi2.interfaces import INTERFACES

    for (interface, name), form in fast_calls.FAST_VARIANTS.items():
        assert name in INTERFACES[interface]
        assert form.name in INTERFACES[interface]
