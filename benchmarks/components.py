"""The `components` part of `engine.py`: the CPU time of components and Python programs."""

import tempfile
import time
from pathlib import Path

from guests import build
from sizes import sized
from wetware import Dir, Node

CODES = """access would-block already bad-descriptor busy deadlock quota exist file-too-large
    illegal-byte-sequence in-progress interrupted invalid io is-directory loop too-many-links message-size
    name-too-long no-device no-entry no-lock insufficient-memory insufficient-space not-directory not-empty
    not-recoverable unsupported no-tty no-such-device overflow
    not-permitted pipe read-only invalid-seek text-file-busy cross-device"""
TYPES = "unknown block-device character-device directory fifo symbolic-link regular-file socket"


def enum(names):
    return "(enum " + " ".join(f'"{name}"' for name in names.split()) + ")"


# Repeatedly queries a file's type, size and times. The layout matches wit-component's output.
STAT = f"""(component
  (import "wasi:clocks/wall-clock@0.2.0" (instance $clock
    (type $d (record (field "seconds" u64) (field "nanoseconds" u32))) (export "datetime" (type (eq $d)))))
  (alias export $clock "datetime" (type $datetime))
  (import "wasi:filesystem/types@0.2.0" (instance $files
    (export "descriptor" (type $descriptor (sub resource)))
    (alias outer 1 $datetime (type $d0)) (export "datetime" (type $d (eq $d0)))
    (type $c0 {enum(CODES)}) (export "error-code" (type $code (eq $c0)))
    (type $t0 {enum(TYPES)}) (export "descriptor-type" (type $type (eq $t0)))
    (type $f0 (flags "symlink-follow")) (export "path-flags" (type $flags (eq $f0)))
    (type $s0 (record (field "type" $type) (field "link-count" u64) (field "size" u64)
      (field "data-access-timestamp" (option $d)) (field "data-modification-timestamp" (option $d))
      (field "status-change-timestamp" (option $d))))
    (export "descriptor-stat" (type $stat (eq $s0)))
    (export "[method]descriptor.stat-at" (func (param "self" (borrow $descriptor))
      (param "path-flags" $flags) (param "path" string) (result (result $stat (error $code)))))))
  (alias export $files "descriptor" (type $descriptor))
  (import "wasi:filesystem/preopens@0.2.0" (instance $preopens
    (alias outer 1 $descriptor (type $d0)) (export "descriptor" (type $d (eq $d0)))
    (export "get-directories" (func (result (list (tuple (own $d) string)))))))
  (core module $main
    (import "shim" "0" (func $stat (param i32 i32 i32 i32 i32)))
    (import "shim" "1" (func $directories (param i32)))
    (memory (export "memory") 1) (data (i32.const 8) "file") (global $at (mut i32) (i32.const 1024))
    (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32)
      (global.set $at (i32.and (i32.add (global.get $at) (i32.const 7)) (i32.const -8)))
      (global.get $at) (global.set $at (i32.add (global.get $at) (local.get 3))))
    (func (export "run") (result i32) (local $n i32)
      (call $directories (i32.const 16))
      (loop $more
        (call $stat (i32.load (i32.load (i32.const 16))) (i32.const 1) (i32.const 8) (i32.const 4)
          (i32.const 64))
        (if (i32.load8_u (i32.const 64)) (then (return (i32.const 1))))
        (br_if $more (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const COUNT))))
      (i32.const 0)))
  (core module $shims (table (export "$imports") 2 2 funcref)
    (func (export "0") (param i32 i32 i32 i32 i32) (call_indirect (param i32 i32 i32 i32 i32)
      (local.get 0) (local.get 1) (local.get 2) (local.get 3) (local.get 4) (i32.const 0)))
    (func (export "1") (param i32) (call_indirect (param i32) (local.get 0) (i32.const 1))))
  (core module $fixup (import "" "0" (func (param i32 i32 i32 i32 i32))) (import "" "1" (func (param i32)))
    (import "" "$imports" (table 2 2 funcref)) (elem (i32.const 0) func 0 1))
  (core instance $shim (instantiate $shims))
  (core instance $i (instantiate $main (with "shim" (instance $shim))))
  (alias core export $i "memory" (core memory $memory))
  (alias core export $i "cabi_realloc" (core func $realloc))
  (alias export $files "[method]descriptor.stat-at" (func $stat))
  (core func $s (canon lower (func $stat) (memory $memory)))
  (alias export $preopens "get-directories" (func $directories))
  (core func $d (canon lower (func $directories) (memory $memory) (realloc $realloc)))
  (alias core export $shim "$imports" (core table $table))
  (core instance $given (export "$imports" (table $table)) (export "0" (func $s)) (export "1" (func $d)))
  (core instance (instantiate $fixup (with "" (instance $given))))
  (func $run (result (result)) (canon lift (core func $i "run")))
  (instance $shown (export "run" (func $run))) (export "wasi:cli/run@0.2.0" (instance $shown)))"""

PYTHON = """
import os, sys
what, count = sys.argv[1], int(sys.argv[2])
data = os.urandom(1 << 20)
if what == "write":
    with open("/d/data", "wb") as file:
        for _ in range(count):
            file.write(data)
elif what == "read":
    for _ in range(count // 8):
        with open("/d/data", "rb") as file:
            assert len(file.read()) == 8 << 20
elif what == "stat":
    for _ in range(count):
        os.stat("/d/data")
elif what == "lines":
    for _ in range(count):
        print("a line of some fifty characters, as programs do it")
"""
LINES_OF_C = """#include <stdio.h>
#include <stdlib.h>
int main(int argc, char **argv) {
  setvbuf(stdout, 0, _IOLBF, 1024);
  for (int n = atoi(argv[1]); n > 0; n--) puts("a line of some fifty characters, as programs do it");
}
"""


def plain_stat(source, folder):
    """Return the component's CPU time in plain wasmtime."""
    from wasmtime import Engine, Store, WasiConfig
    from wasmtime.component import Component, Linker

    engine = Engine()
    linker = Linker(engine)
    linker.add_wasip2()
    component = Component(engine, source)

    def run():
        began = time.process_time()
        store = Store(engine)
        wasi = WasiConfig()
        wasi.preopen_dir(folder, "/")
        store.set_wasi(wasi)
        instance = linker.instantiate(store, component)
        shown = instance.get_export_index(store, "wasi:cli/run@0.2.0")
        instance.get_func(store, instance.get_export_index(store, "run", shown))(store)
        return time.process_time() - began

    return run


async def part_components(report, quick):
    """Measure file operations in a component and in a Python program, excluding start-up."""
    repeat = sized(3 if quick else 7)
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "file").write_bytes(b"x")
        source = STAT.replace("COUNT", "2000")
        plain, ours, theirs = plain_stat(source, folder), [], []
        async with Node() as node:
            program = await node.load(source.encode())

            async def run(program, *args):
                began = time.process_time()
                process = await node.spawn(
                    program, args=args, stdout="null", dirs=[Dir(folder, "/d", writable=True)]
                )
                assert await process.wait() == 0
                return time.process_time() - began

            for _ in range(repeat):
                ours.append(await run(program))
                theirs.append(plain())
            report.add("2,000 × stat from a WASI 0.2 component, plain wasmtime", min(theirs) * 1e3, "ms")
            report.add("stat from a component: wetware / plain wasmtime", min(ours) / min(theirs), "×")
            script = Path(folder, "script.py")
            script.write_text(PYTHON)
            python = await node.load(script)

            async def between(program, few, many, *what):
                """Return the best-case time of the additional operations, without background load."""
                took = [
                    [await run(program, *what, str(count)) for count in (few, many)] for _ in range(repeat)
                ]
                return min(more for _, more in took) - min(less for less, _ in took)

            for what in ("write", "read"):
                await run(python, "write", "8")
                took = await between(python, 8, sized(72, 16), what)
                report.add(f"Python: {what}s a file, per CPU second", 67.1 / took, "MB/s")
            took = await between(python, 10, 510, "stat")
            report.add("Python: os.stat", took / 500 * 1e3, "ms")
            lines = Path(folder, "lines.c")
            lines.write_text(LINES_OF_C)
            c = await node.load(build.compile_c(lines))
            took = await between(python, 100, sized(20_100, 1100), "lines") / await between(
                c, 100, sized(20_100, 1100)
            )
            report.add("Python: prints lines, relative to C", took, "×")
