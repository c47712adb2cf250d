"""Small programs that try to make a node allocate, compute or keep much more than their limits allow."""

import io
import zipfile

import wasmtime
from compile_bombs import leb, nested_loops

SNIPPETS = {
    "listings": """
for n in count():
    os.close(os.open(f"/tmp/{n:0200}", os.O_CREAT))
    if n > 1500:
        held.append(os.scandir("/tmp"))
        next(held[-1])
""",
    "link targets": "for n in count(): os.symlink('t' * 4000, f'/tmp/{n}')",
    "huge link target": "os.symlink('./' * 500_000, 'link'); os.stat('link')",
    "slow lookups": """
os.mkdir("a")
for n in range(30):
    os.symlink("a/../" * 800 + str(n + 1), str(n))
while True:
    os.path.exists("0")
""",
    "hard links": "open('0', 'wb').write(bytes(4 << 20))\nfor n in range(1, 500): os.link('0', str(n))",
    "deep folders": "for n in count(1): os.mkdir('a/' * n)",
    "long names": "for n in count(): open('a', 'w').close(); os.rename('a', f'{n:04000}')",
    "pipes": "for n in count(): held.append(os.pipe()); os.write(held[-1][1], bytes(60_000))",
    "threads": "import _thread, time\nwhile True: _thread.start_new_thread(time.sleep, (60,))",
    "heap": "while True: held.append(b'x' * (1 << 20))",
    "output": "while True: print('x' * 100_000)",
    "large value": "['x' * (1 << 20)] * 1000",
    "host names": """
import socket
for n in count():
    try:
        socket.getaddrinfo(b"%d." % n + b"a" * 3000, 80)
    except OSError:
        pass
""",
    "spin": "while True: pass",
}

_WAIT = "(drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))"
_POSIX_IMPORTS = """
  (import "ww_posix" "file_open" (func $open (param i32 i32 i32 i32 i32 i32) (result i32)))
  (import "ww_posix" "sig_actions" (func $actions (param i64 i64) (result i32)))
  (import "ww_posix" "sig_alarm" (func $alarm (param i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_readdir" (func $list (param i32 i32 i32 i64 i32) (result i32)))"""


def _module(start, after_return="", imports=""):
    """Return a module with an I/O vector of 32 KiB at address 0, and a function that recurses."""
    text = f"""(module {imports}
      (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
      (memory (export "memory") 1)
      (data (i32.const 0) "\\00\\10\\00\\00\\00\\80\\00\\00")
      (data (i32.const 32) "/work/many")
      (global $value (mut f64) (f64.const 2))
      (func $descend (param $depth i32)
        (br_if 0 (i32.eqz (local.get $depth)))
        (call $descend (i32.add (local.get $depth) (i32.const -1)))
        global.get $value {after_return} global.set $value)
      (func (export "_start") {start}))"""
    return bytes(wasmtime.wat2wasm(text))


def _subprocesses(count, module, *, distinct=False):
    """Return a snippet that starts up to `count` copies of a module, closes their input, and waits."""
    return f"""
import subprocess, time
gate, opener = os.pipe()
for n in range({count}):
    try:
        with open(path := f"/tmp/{{n}}", "wb", opener=lambda *args: os.open(*args, 0o755)) as file:
            file.write({module!r} + (b"\\0\\x09\\0" + os.urandom(8)) * {distinct})
        held.append(subprocess.Popen([path], stdin=gate))
    except OSError:
        break
time.sleep(1)
os.close(opener)
len(held), sorted({{child.wait() for child in held}})
"""


_WRITE = "(drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))"
_LIST_WITH_ALARMS = """
  (drop (call $actions (i64.const 0x2000) (i64.const 0)))
  (drop (call $open (i32.const -2) (i32.const 32) (i32.const 10) (i32.const 0) (i32.const 0) (i32.const 8)))
  (loop
    (drop (call $alarm (i64.const 1_000_000) (i32.const 16)))
    (br_if 0 (i32.eqz
      (call $list (i32.load (i32.const 8)) (i32.const 64) (i32.const 64) (i64.const 0) (i32.const 16)))))"""

# These need an executor, a host function `save`, and the directory of `fill_volume` at /work.
SNIPPETS |= {
    "idle subprocesses": _subprocesses(40, _module(_WAIT)),
    "busy subprocesses": _subprocesses(40, _module(f"{_WAIT} (loop (br 0))")),
    "many stacks": _subprocesses(400, _module(f"(call $descend (i32.const 12_000)) {_WAIT}")),
    "deep stacks": _subprocesses(20, _module(f"(call $descend (i32.const 1_000_000)) {_WAIT}")),
    **{
        f"returns from depth {depth}": _subprocesses(
            2, _module(f"(loop (call $descend (i32.const {depth})) (br 0))", "f64.sqrt " * 5000)
        )
        for depth in (10_000, 1_000_000)
    },
    "new modules": _subprocesses(40, _module(""), distinct=True),
    "alarms during listings": _subprocesses(1, _module(_LIST_WITH_ALARMS, imports=_POSIX_IMPORTS)),
    "listings of a grant": "while True:\n    with os.scandir('/work/many') as entries: next(entries)",
    "special mode bits": """
import contextlib
with contextlib.suppress(OSError):
    os.chmod("/work/many", 0o777)
with open("/work/setuid", "w") as file:
    file.write("changed")
""",
    "large call": "for n in count(): await save([{'a': 1}] * (20_000 << n))",
    "ended children": f"""
from wetware.guest import connect
async with connect() as host:
    while True:
        held.append(await host.spawn({_module(_WRITE * 30)!r}, stdout="capture"))
        await held[-1].monitor()
""",
}
SNIPPETS = {
    name: f"import os\nfrom itertools import count\nheld = []\n{code}" for name, code in SNIPPETS.items()
}


def fill_volume(path):
    """Create the files that the snippets expect at /work."""
    (path / "many").mkdir(parents=True)
    (path / "many").chmod(0o1777)
    for number in range(3000):
        (path / "many" / str(number)).touch()
    (path / "setuid").touch()
    (path / "setuid").chmod(0o6755)


def _vector(items):
    return leb(len(items)) + b"".join(items)


def _sized(content):
    return leb(len(content)) + content


def _native_module(static_bytes, depth):
    """Return a shared library whose relocation code makes 2**depth calls."""
    bodies = [b"\0" + (b"\x10" + leb(index + 1)) * 2 + b"\x0b" for index in range(depth)] + [b"\0\x0b"]
    sections = {
        0: _sized(b"dylink.0") + b"\1" + _sized(leb(static_bytes) + b"\0\0\0"),
        1: _vector([b"\x60\0\0"]),
        3: _vector([b"\0"] * len(bodies)),
        7: _vector([_sized(b"__wasm_apply_data_relocs") + b"\0\0"]),
        10: _vector(list(map(_sized, bodies))),
    }
    return b"\0asm\1\0\0\0" + b"".join(bytes([number]) + _sized(body) for number, body in sections.items())


def _archive(files, method=zipfile.ZIP_DEFLATED, declared_size=None):
    with zipfile.ZipFile(packed := io.BytesIO(), "w", method) as archive:
        for name, content in {"__main__.py": "", **files}.items():
            archive.writestr(name, content)
        if declared_size is not None:
            archive.infolist()[-1].file_size = declared_size
    return packed.getvalue()


def _many_instances():
    return f"""(component
      (core module $globals {"(global (mut i64) (i64.const 7))" * 20_000}
        (func (export "run") (result i32) (i32.const 0)))
      {"(core instance (instantiate $globals))" * 900}
      (func $run (result (result)) (canon lift (core func 0 "run")))
      (instance $command (export "run" (func $run)))
      (export "wasi:cli/run@0.2.0" (instance $command)))""".encode()


def _unread_replies():
    """Return a module that sends `Bootstrap` messages with new question ids, and never reads a reply."""
    words = ["00000000 05000000", "00000000 01000100", "08000000 00000000", "00000000 01000100"]
    message = "".join(f"\\{byte:02x}" for byte in bytes.fromhex("".join(words)))
    return f"""(module
      (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "fd_read" (func (param i32 i32 i32 i32) (result i32)))
      (memory (export "memory") 1)
      (data (i32.const 0) "\\40\\00\\00\\00\\30\\00\\00\\00")
      (data (i32.const 64) "{message}")
      (func (export "_start")
        (loop
          (i32.store (i32.const 96) (i32.add (i32.load (i32.const 96)) (i32.const 1)))
          (br_if 0 (i32.eqz (call $write (i32.const 3) (i32.const 0) (i32.const 1) (i32.const 8)))))))
    """.encode()


def programs():
    """Return modules, components and archives by name."""
    return {
        "instances": _many_instances(),
        "unread replies": _unread_replies(),
        "slow compilation": nested_loops(300_000),
        "bzip2": _archive({"zeros": bytes(200 << 20)}, zipfile.ZIP_BZIP2, declared_size=1),
        "nested folders": _archive({f"{n}/{'a/' * 100}file": "" for n in range(10_000)}),
        "static data": _archive({f"m{n}.abi3.so": _native_module(200 << 20, 0) for n in range(5)}),
        "relocations": _archive({"m.abi3.so": _native_module(0, 40)}),
        "endless import": _archive({".imports": "spin\n", "spin.py": "while True: pass"}),
    }
