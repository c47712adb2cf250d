"""The smallest inputs for each kind of fault in the targets of `fuzz_parsers.py`."""

import io
import json
import random
import struct
import tracemalloc
import zipfile

import parser_seeds as seeds
import pytest
from initial_files import add_initial_file
from parser_targets import file_with, link, validation_error

from wetware.errors import LocalError
from wetware.wasm.binary.cursor import MalformedModuleError
from wetware.wasm.compiling.rewrites import unrolling
from wetware.wasm.compiling.rewrites.preparation import prepare
from wetware.wasm.component.fast_calls import rewrite_with_fast_calls
from wetware.wasm.files.file_nodes import PROGRAM_MTIME_NS, SavedFile, StorageSpace, folder_of
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.saved_files import SavedFiles
from wetware.wasm.limits import Limits
from wetware.wasm.linking.relocations import read_pointers
from wetware.wasm.linking.shared_library import SharedLibrary, UnlinkableError
from wetware.wasm.linking.start_function import export_start_without_zeroing
from wetware.wasm.linking.units import split_into_compilation_units
from wetware.wasm.python.bundle import BundleError, create_archive, unbundle
from wetware.wasm.python.sent_interpreter import InvalidInterpreterError, _parse_interpreter
from wetware.wasm.python.session_format import InvalidSessionError, decode
from wetware.wasm.runtime.engine import wat_to_wasm

pytestmark = pytest.mark.search


def binary(text):
    return wat_to_wasm(text.encode())


# --- core modules
LARGE = f"(func {'nop ' * unrolling.SMALL_MODULE_BYTES})"


def test_module_that_ends_after_a_block_opcode_is_left_for_the_engine_to_refuse():
    source = binary(f"(module {LARGE} (func (loop)))")[:-1] + b"\2"
    assert prepare(source) == source


def test_function_is_not_unrolled_beyond_the_size_limit_of_the_engine(monkeypatch):
    source = binary(f"(module {LARGE} (func {'(loop nop)' * 10}))")
    assert prepare(source) != source
    monkeypatch.setattr(unrolling, "MAX_FUNCTION_BYTES", 100)
    assert prepare(source) == source


@pytest.mark.parametrize(("memories", "rewritten"), [(99, True), (100, False)])
def test_table_growth_is_reported_only_if_the_module_can_have_another_memory(memories, rewritten):
    grow = "(func (drop (table.grow (ref.null func) (i32.const 1))))"
    source = binary(f"(module {'(memory 0)' * memories} (table 0 funcref) {grow})")
    assert (prepare(source) != source, validation_error(prepare(source))) == (rewritten, "")


# --- components
WRITE = ("output-stream.write", "i32 i32 i32 i32", "")


def writer(calls=(WRITE,), result="(result (error u32))", more=""):
    declarations = f"""(export "output-stream" (type $out (sub resource))) {more}
      (export "[method]output-stream.write"
        (func (param "self" (borrow $out)) (param "contents" (list u8)) (result {result})))"""
    return seeds.component("wasi:io/streams", declarations, calls)


SECOND_IMPORT = '(import "wasi:io/streams@0.2.1" (instance $second (type $interface))) (import "size"'
TWO_IMPORTS = writer([WRITE] * 2).replace('(import "size"', SECOND_IMPORT).replace("t $host", "t $second", 1)
COMPONENTS = {
    "one function in two slots": (writer([WRITE] * 2), True),
    "two imports of one type": (TWO_IMPORTS, True),
    "name taken": (writer(more='(export "WW-write" (func))'), False),
    "result in a register": (writer([(WRITE[0], "i32 i32 i32) (result i32", "")], "(result)"), False),
    "too many slots": (writer([WRITE] * 101), False),
}


@pytest.mark.parametrize(("text", "rewritten"), COMPONENTS.values(), ids=COMPONENTS)
def test_valid_component_stays_valid(text, rewritten):
    source = binary(text)
    fast = rewrite_with_fast_calls(source)
    assert (validation_error(source), validation_error(fast), fast != source) == ("", "", rewritten)
    assert rewrite_with_fast_calls(fast) == fast


# --- native modules
@pytest.mark.parametrize("kind", ["(global i32)", "(memory 0)", "(table 0 funcref)"])
def test_library_that_imports_an_unknown_global_memory_or_table_is_refused(kind):
    source = binary(seeds.library(f'(import "env" "unknown" {kind})'))
    assert b"/fast.so needs unknown, which the sandbox does not have" in link(source).memory


def test_library_with_too_many_imports_is_refused():
    assert (
        b"more than 10000 imports"
        in link(binary(seeds.library('(import "env" "weak" (func))' * 10_000))).memory
    )


@pytest.mark.parametrize("size", ["memory 128", "table 2"])
def test_libraries_that_need_too_much_space_are_refused(size):
    def sized(count):
        return binary(seeds.library("").replace(size, f"{size.split()[0]} {count}"))

    assert b"but the limit is 268435456\0" in link(sized(1 << 30)).memory
    with pytest.raises(UnlinkableError, match="but the limit is 268435456; use fewer packages"):
        link(sized(1 << 28))


def call_chain(last):
    """Return 1,500 functions that each call the next one twice."""
    return " ".join(f"(func call {n + 1} call {n + 1})" for n in range(1500)) + f"(func {last})"


def test_deeply_nested_and_repeated_calls_in_relocation_code_are_followed_once():
    store = "(i32.store (global.get $memory) (global.get $table))"
    text = seeds.library(f'{call_chain(store)} (export "__wasm_apply_data_relocs" (func 0))')
    assert read_pointers(SharedLibrary.read("/fast.so", binary(text))) == {0: ("env.__table_base", 0)}


def test_zeroing_is_removed_from_deeply_nested_start_code():
    text = seeds.library(f"{call_chain('(i32.store (i32.const 0) (i32.const 0))')} (start 0)")
    library = SharedLibrary.read("/fast.so", binary(text))
    export_start_without_zeroing(library)
    assert b"\x36" not in library.bodies[-1]


# --- interpreters
@pytest.mark.parametrize("definition", ["(core type (func))", '(alias core export 9 "f" (core func))'])
def test_interpreter_with_an_unsupported_or_dangling_definition_is_refused(definition):
    with pytest.raises(MalformedModuleError, match="unsupported definition"):
        split_into_compilation_units(binary(f"{seeds.INTERPRETER[:-1]} {definition})"))


@pytest.mark.parametrize("field", [2, 3, 4, 7])
def test_image_with_a_64_bit_offset_has_no_addresses(field):
    image = seeds.memory_image()
    struct.pack_into("<Q", image, seeds.IMAGE_FIELDS[field], (1 << 64) - 1)
    with pytest.raises(InvalidInterpreterError, match="unknown kind"):
        _parse_interpreter(file_with(binary(seeds.INTERPRETER)), file_with(image))


def test_interpreter_with_an_empty_image_is_refused():
    with pytest.raises(InvalidInterpreterError, match="has 0 bytes"):
        _parse_interpreter(file_with(binary(seeds.INTERPRETER)), file_with(b""))


# --- bundles
@pytest.mark.parametrize(
    ("names", "message"),
    [
        (["a", "a/b"], "a parent of 'a/b' is a file"),
        (["__main__.py/a"], "is a file"),
        ([f"{n}/{'d/' * 400}f" for n in range(50)], "more than 20000 folders"),
    ],
)
def test_archive_whose_paths_form_no_tree_or_too_large_a_tree_is_refused(names, message):
    with pytest.raises(BundleError, match=message):
        unbundle(create_archive(dict.fromkeys(["__main__.py", *names], b"")))


@pytest.mark.parametrize("method", [zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA])
def test_archive_with_bzip2_or_lzma_is_unpacked_only_as_far_as_it_declares(method):
    def archive_of(content, declared):
        out = io.BytesIO()
        with zipfile.ZipFile(out, "w", method) as archive:
            archive.writestr("__main__.py", content)
            archive.filelist[0].file_size = declared
        return out.getvalue()

    content = random.Random(0).randbytes(20_000) * 3
    assert unbundle(archive_of(content, len(content))) == {"__main__.py": content}
    assert unbundle(archive_of(b"", 0)) == {"__main__.py": b""}
    bomb = archive_of(bytes(4 << 20), 10)
    tracemalloc.start()
    try:
        with pytest.raises(BundleError, match="declared size" if method == zipfile.ZIP_BZIP2 else "checksum"):
            unbundle(bomb)
        assert tracemalloc.get_traced_memory()[1] < 1 << 20
    finally:
        tracemalloc.stop()


def test_archive_whose_files_overlap_is_refused():
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        archive.writestr("__main__.py", bytes(1000))
        archive.filelist *= 3
    with pytest.raises(BundleError, match="claim to take 3000"):
        unbundle(out.getvalue())


# --- saved sessions
def decoded(**fields):
    return decode(json.dumps(seeds.SESSION | {"files": []} | fields).encode(), b"", 0, seeds.SESSION_SIZES)


@pytest.mark.parametrize(
    "fields",
    [
        {"limits": {"cpu": 10**400}},
        {"limits": {"memory": "9" * 400 + ".5"}},
        {"files": [[f"{n}/{'d/' * 30_000}f", 1, 1, 0] for n in range(4)]},
    ],
    ids=["duration", "size", "folders"],
)
def test_session_with_a_huge_limit_or_too_many_folders_is_refused(fields):
    with pytest.raises(InvalidSessionError):
        decoded(**fields)


def test_size_beyond_the_range_of_floats_is_too_large():
    with pytest.raises(LocalError, match="too large for a size"):
        Limits(memory="9" * 400 + ".5")


@pytest.fixture
def tree():
    return FileTree(StorageSpace(), lambda _bytes: True)


def test_deeply_nested_file_is_restored(tree):
    path = "d/" * 2000 + "f"
    tree.restore(SavedFiles.of_paths(decoded(files=[[path, 9, 5, 0]]).files))
    assert tree.stat_at(3, 0, path).modified == 5


def test_restored_and_initial_files_cannot_change_the_files_that_processes_share(tree):
    shared = folder_of([("data", b"old")])
    tree.mount("app", shared)
    tree.restore(SavedFiles.of_paths([SavedFile("app", 9, 5, None)]))
    with pytest.raises(FileError, match="read-only"):
        tree.restore(SavedFiles.of_paths([SavedFile("app/data", 10, 5, b"new")]))
    with pytest.raises(FileError, match="read-only"):
        add_initial_file(tree, "app/data", b"")
    data = shared.content["data"]
    assert (shared.modified, data.modified, data.decoded_content()) == (*[PROGRAM_MTIME_NS] * 2, b"old")
    assert shared.space.used == 0


def test_program_may_have_the_name_of_a_parent_of_the_time_zones(tree):
    program, zones = folder_of([("data", b"1"), ("share", b"")]), folder_of([("UTC", b"22")])
    tree.mount("usr", program)
    tree.mount("usr/share/zoneinfo", zones)
    assert [tree.stat_at(3, 0, path).size for path in ("usr/data", "usr/share/zoneinfo/UTC")] == [1, 2]
    assert not program.content["share"].is_folder
