"""The targets of `fuzz_parsers.py`. Each makes one input, and passes it to the functions that a node calls.

A target may raise a `WetwareError`. It asserts that what it accepts is safe to use.
"""

import contextlib
import copy
import io
import json
import math
import os
import struct
import warnings
import zipfile
from functools import cache
from unittest import mock

import parser_seeds as seeds
import wasmtime
from frame_targets import frames, message_pack
from mutations import EDGE_NUMBERS, mutate_bytes, mutate_json, mutate_sections, mutate_text, split_sections
from wasmtime.component import Component

from wetware.base.steps import finish
from wetware.base.system.linux import memfd_create
from wetware.base.values import plain_data
from wetware.base.values.raw_parts import MIN_PART_BYTES, restoring_call, restoring_result, split_call
from wetware.errors import LocalError
from wetware.wasm.binary.component import read_component
from wetware.wasm.binary.module import ModuleKind, kind_of, read_module
from wetware.wasm.compiling.rewrites.preparation import prepare
from wetware.wasm.compiling.rewrites.refused_tables import report_refused_table_growth
from wetware.wasm.compiling.runnable import PROVIDED_IMPORTS, check_runnable
from wetware.wasm.component.fast_calls import rewrite_with_fast_calls
from wetware.wasm.component.linkage import check_component
from wetware.wasm.files.file_nodes import DEVICES, StorageSpace, folder_of
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.saved_files import SavedFiles
from wetware.wasm.linking import linked_component
from wetware.wasm.linking.layout import Interpreter
from wetware.wasm.linking.shared_library import EMSCRIPTEN_MARK, SharedLibrary
from wetware.wasm.linking.units import split_into_compilation_units
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.bundle import unbundle
from wetware.wasm.python.interpreter_addresses import find_gil, find_interpreter_addresses
from wetware.wasm.python.preloading import IMPORTS_FILE, read_imports_file
from wetware.wasm.python.sent_interpreter import _parse_interpreter
from wetware.wasm.python.session_format import PAGE_BYTES, decode
from wetware.wasm.runtime.engine import InvalidModuleError, wat_to_wasm

_INVALID_LAST_SECTION = b"\x7f\0"
_MAX_DECLARED_BYTES = 1 << 24


@cache
def _engine():
    config = wasmtime.Config()
    config.wasm_threads = config.wasm_gc = config.parallel_compilation = False
    return wasmtime.Engine(config)


def validation_error(binary):
    """Return why the engine refuses a module or component, or "" if it is valid. Nothing is compiled."""
    try:
        if kind_of(binary) is not ModuleKind.COMPONENT:
            wasmtime.Module.validate(_engine(), binary)
            return ""
        # The engine cannot validate a component without compiling it, unless an error stops it at the end.
        Component(_engine(), binary + _INVALID_LAST_SECTION)
    except wasmtime.WasmtimeError as error:
        if "malformed section id" not in str(error) or f"offset {len(binary) + 2:#x}" not in str(error):
            return str(error)
    return "".join(
        validation_error(content) for number, content in split_sections(binary) if number in (1, 4)
    )


def _assert_still_valid(source, rewritten):
    if rewritten != source and (error := validation_error(rewritten)):
        assert validation_error(source), f"a valid input became invalid: {error}"


def _mutated_binary(random_, texts):
    text = random_.choice(texts)
    text_changes, binary_changes = random_.choice(((1, 0), (2, 0), (4, 0), (1, 1), (0, 1), (0, 2), (0, 4)))
    binary = wat_to_wasm(text.encode())
    for _ in range(text_changes):
        for _attempt in range(5):
            changed = mutate_text(random_, text)
            with contextlib.suppress(InvalidModuleError):
                binary, text = wat_to_wasm(changed.encode()), changed
                break
    for _ in range(binary_changes):
        binary = mutate_sections(random_, binary)
    return mutate_bytes(random_, binary, [binary]) if random_.random() < 0.03 else binary


def core_module(random_):
    source = _mutated_binary(random_, seeds.MODULES)
    info = read_module(source)
    if not check_runnable(info, PROVIDED_IMPORTS):
        _assert_still_valid(source, prepare(source, info))


def component(random_):
    source = _mutated_binary(random_, seeds.COMPONENTS)
    if not check_component(read_component(source)):
        rewritten = report_refused_table_growth(rewrite_with_fast_calls(source))
        _assert_still_valid(source, rewritten)
        read_component(rewritten)


@cache
def _base_interpreter():
    source = wat_to_wasm(seeds.INTERPRETER.encode())
    interface = SharedLibrary.read("interpreter", linked_component.main_module(source)[1], interface=True)
    return source, Interpreter(interface, {"PyNone": 64, "PyExc_ImportError": 68}, {"malloc": 1}, 65536, 4)


def link(source):
    """Link a library to a tiny interpreter with tiny support libraries, and return the result."""
    other = wat_to_wasm(seeds.OTHER_LIBRARY.encode())
    with mock.patch.object(linked_component, "_support_library", return_value=b"\0asm\1\0\0\0"):
        return linked_component.link(*_base_interpreter(), {"/fast.so": source, "/other.so": other})


def native_module(random_):
    source = _mutated_binary(random_, seeds.LIBRARIES) + random_.choice((b"", b"", EMSCRIPTEN_MARK))
    if SharedLibrary.read("/fast.so", source).memory[0] > _MAX_DECLARED_BYTES:
        return  # the linker allocates the memory that a library declares, up to a gibibyte
    linked = link(source).component
    units = split_into_compilation_units(linked)
    for number, content in split_sections(linked):
        if number == 1:
            _assert_still_valid(source, content)
    _assert_still_valid(linked, units.component)


def _mutated_image(random_):
    image = seeds.memory_image()
    for _ in range(random_.choice((1, 1, 2, 4))):
        near_end = len(image) - random_.choice((0, 16384, 1024)) - random_.randrange(40)
        match random_.randrange(6):
            case 0:
                marker = random_.choice(seeds.IMAGE_MARKERS)
                image = image.replace(marker, bytes(len(marker)))
                place = random_.choice((random_.randrange(20), max(0, near_end)))
                image[place : place + len(marker)] = marker[: len(image) - place]
            case 1:
                del image[random_.choice((0, 1100, 2612, max(0, near_end))) :]
            case _:
                value = random_.choice((*EDGE_NUMBERS, abs(near_end), (1 << 63) - 1, (1 << 64) - 1))
                place = random_.choice(seeds.IMAGE_FIELDS)
                image[place : place + 8] = struct.pack("<Q", value)
    return bytes(image)


def _assert_addresses_are_inside(found, size):
    """The host reads and writes at these addresses: the signal table with its flag, and so on."""
    for address, length in zip(found, (65 * 8 + 12, 4, 16384, 4), strict=True):
        assert 0 <= address <= size - length, f"{found} is outside {size} bytes"


def memory_image(random_):
    image = _mutated_image(random_)
    if found := find_interpreter_addresses(image):
        _assert_addresses_are_inside(found, len(image))
        find_gil(image)


def file_with(content):
    """Return a file like those of a stored session, which opens the null device for an empty one."""
    if not content:
        return OwnedFile(os.devnull)
    file = OwnedFile(memfd_create("input"))
    os.write(file.descriptor, content)
    return file


def sent_interpreter(random_):
    if random_.random() < 0.8:
        source, image = _mutated_binary(random_, [seeds.INTERPRETER]), seeds.memory_image()
    else:
        source, image = _base_interpreter()[0], _mutated_image(random_)
    units, _, addresses = _parse_interpreter(file_with(source), file_with(image))
    _assert_addresses_are_inside(addresses, len(image))
    _assert_still_valid(source, units.component)


def bundle(random_):
    files = list(seeds.PROGRAM_FILES.items())
    for _ in range(random_.randrange(3)):
        files.insert(random_.randrange(len(files) + 1), (random_.choice(seeds.PATHS) or "/", b"x"))
    out = io.BytesIO()
    methods = (*[zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED] * 9, zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA)
    with warnings.catch_warnings(action="ignore"), zipfile.ZipFile(out, "w") as archive:  # duplicate names
        for name, content in files:
            archive.writestr(zipfile.ZipInfo(name), content, random_.choice(methods))
    source = bytearray(out.getvalue())
    headers = [at for at in range(len(source)) if source.startswith(b"PK", at)]
    for _ in range(random_.choice((0, 1, 1, 3))):
        place, size = random_.choice(headers) + random_.randrange(4, 50, 2), random_.choice((2, 4))
        source[place : place + size] = struct.pack("<I", random_.choice(EDGE_NUMBERS))[:size]
    if random_.random() < 0.2:
        source = mutate_bytes(random_, source, [source])
    found = unbundle(bytes(source))
    read_imports_file(found.pop(IMPORTS_FILE, b""))
    assert not folder_of(found.items()).content["__main__.py"].is_folder


def _state(node):
    content = {name: _state(each) for name, each in node.content.items()} if node.is_folder else node.content
    place = node.name, node.folder_inode
    return node.inode, node.kind, node.modified, node.mode, node.names, place, node.space.used, content


def session(random_):
    fields = copy.deepcopy(seeds.SESSION)
    for _ in range(random_.choice((1, 1, 2, 3))):
        part = random_.choice((fields, fields, fields.get("files")))
        mutate_json(random_, part if isinstance(part, list) else fields, seeds.SESSION_VALUES)
    text = json.dumps(fields).encode()
    if random_.random() < 0.05:
        text = mutate_bytes(random_, text, [text, b"[" * 40])
    found = decode(text, seeds.SESSION_CONTENT, 3 << 16, seeds.SESSION_SIZES)
    for begin, count, file, first in found.pages:
        assert (begin + count) * PAGE_BYTES <= found.memory
        assert (first + count) * PAGE_BYTES <= seeds.SESSION_SIZES[f"pages/{file}"]
    for seconds in (found.limits.cpu, found.limits.deadline, found.limits.total_cpu):
        assert not math.isnan(seconds or 0)  # this also fails for an integer that no float can hold
    # The mounts of `PythonProgram.file_tree`. Other processes see the same read-only nodes.
    program, zones = folder_of(seeds.PROGRAM_FILES.items()), folder_of([("UTC", b"zone")])
    shared = [_state(each) for each in (program, zones, DEVICES)]
    tree = FileTree(StorageSpace(1000), lambda _bytes: True)
    tree.mount(found.name, random_.choice((program, program.content["__main__.py"])))
    tree.mount("dev", DEVICES)
    tree.mount("usr/share/zoneinfo", zones)
    tree.mount("tmp", tree.new_folder(StorageSpace()))
    with contextlib.suppress(FileError):  # `ResumedProgram` ends the process with a message
        tree.restore(SavedFiles.of_paths(found.files))
    assert [_state(each) for each in (program, zones, DEVICES)] == shared, "a shared file has changed"


def _with_parts_as_none(value, found):
    """Return plain data with None for each of its large values, and add their bytes to `found`."""
    if isinstance(value, bytes | str) and len(value) >= MIN_PART_BYTES // 4:
        found.append(value if isinstance(value, bytes) else value.encode("utf-8", "surrogatepass"))
        return None
    if isinstance(value, dict):
        return {key: _with_parts_as_none(item, found) for key, item in value.items()}
    return [_with_parts_as_none(item, found) for item in value] if isinstance(value, list) else value


def _split_result(value):
    """Take the parts out of a result, as 0.5.0 does."""
    ((plain,), named), parts = split_call([[value], {}])
    return [plain, [[path[2:], *rest] for path, *rest in named[None][1]]], parts


def raw_parts(random_):
    leaves = [None, 7, "short", random_.randbytes(MIN_PART_BYTES), "é\ud800" * MIN_PART_BYTES]

    def tree(depth):
        items = [tree(depth - 1) for _ in range(random_.randrange(4))] if depth else []
        keys = random_.sample(["a", "$bytes", "$map", "", 0, 1], len(items))
        return random_.choice([items, dict(zip(keys, items, strict=True)), random_.choice(leaves)])

    is_call = random_.random() < 0.7
    value = [[leaves[3], tree(2)], {"key": tree(2), **random_.choice([{}, {None: ["list", None]}])}]
    plain, parts = split_call(value) if is_call else _split_result(value)
    encoded = json.loads(plain_data.encode(plain))
    changes = random_.choice((0, 1, 1, 2, 4))
    for _ in range(changes):
        sizes = [-1, 0, 1, 2, MIN_PART_BYTES, MIN_PART_BYTES + 1, len(parts), 1 << 64]
        mutate_json(random_, encoded, [*sizes, None, True, False, 0.0, "key", "parts", [], [0], [0, 0], {}])
    if changes and random_.random() < 0.2:
        parts = mutate_bytes(random_, parts, [parts])
    try:
        sent = plain_data.decode(json.dumps(encoded).encode())
        visible = _with_parts_as_none(sent, in_json := [])
        restored = finish(restoring_call(sent, parts) if is_call else restoring_result(sent, parts))
    except ValueError as error:
        if not changes:
            raise
        raise LocalError(str(error)) from None
    restored = sent if is_call else restored
    assert changes or restored == value
    outline = _with_parts_as_none(restored, found := [])
    assert sum(map(len, found)) == len(parts) + sum(map(len, in_json)), "a part is hidden or repeated"
    if is_call:  # the receiver must get what an older leash has seen, apart from the parts and their shape
        _, _, *own_shape = visible[1].pop(None)
        if own_shape:
            visible[1][None] = own_shape[0]
    assert outline == (visible if is_call else visible[0]), "a part has replaced other data"


TARGETS = (
    *(core_module, component, native_module, sent_interpreter, memory_image, bundle, session),
    *(raw_parts, message_pack, frames),
)
