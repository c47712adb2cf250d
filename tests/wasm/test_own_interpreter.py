"""Which native modules are linked into interpreters, and how many interpreters are cached."""

import os

from wetware.wasm.python.linked_interpreter import find_native_modules, prune

WASM = b"\0asm and more"


def test_only_extension_modules_built_for_webassembly_are_selected_for_linking():
    machine = dict.fromkeys(["x.cpython-314-x86_64-linux-gnu.so", "y.abi3.so"], b"\x7fELF")
    libraries = {"fast/_fast.cpython-314-wasm32-wasi.so": WASM, "z.abi3.so": WASM}
    assert find_native_modules({"__main__.py": b"", "data.so": WASM, **machine, **libraries}) == libraries


def test_least_recently_used_interpreter_image_is_removed_from_the_disk_cache(tmp_path):
    for number in range(4):
        for suffix in (".json", ".image"):
            path = tmp_path / f"{number}{suffix}"
            path.write_bytes(b"")
            os.utime(path, (number, number))
    prune(tmp_path, tmp_path / "0.wasm", ".json", 2)
    assert {path.name for path in tmp_path.iterdir()} == {"0.json", "0.image", "3.json", "3.image"}
    prune(tmp_path, tmp_path / "nothing.wasm", ".json", 1)  # another process was faster
