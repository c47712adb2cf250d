"""Small programs that try to make a node allocate, compute or keep much more than their limits allow."""

import io
import zipfile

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
SNIPPETS = {
    name: f"import os\nfrom itertools import count\nheld = []\n{code}" for name, code in SNIPPETS.items()
}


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
