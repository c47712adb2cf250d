"""Imports must have the types in the table of host functions, and arguments must keep to its limits."""

import os
import random
import re
from pathlib import Path

import pytest
from component_guests import ComponentGuest, InstanceType, first_slot, interpreter_image
from guest_machine import COPY, END, FILL, FIRST_CALL, GROW, HEAP, RESULT, SPARE, Script, Slot
from isolated_node import ON_BOTH_NODES
from module_guests import ModuleGuest

import wetware
from wetware import Dir, Limits, Node, NotRunnableError
from wetware.process.reasons import Exited, Trapped
from wetware.wasm.common import abi
from wetware.wasm.common import value_types as types
from wetware.wasm.compiling.runnable import ImportTypeError
from wetware.wasm.component.linkage import MAX_IMPORTED_ITEMS, check_import_types
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.bundle import create_archive
from wetware.wasm.python.sent_interpreter import make_runner
from wetware.wasm.runtime.engine import Engine, wat_to_wasm
from wetware.wasm.wasi2.interfaces import INTERFACES, PROVIDED_BY_WASMTIME
from wetware.wasm.wasi2.signatures import FILE_ERROR, SIGNATURES

pytestmark = pytest.mark.search

FILES, HOST = "wasi:filesystem/types", "ww:guest/host"
FUNCTIONS = [(interface, name) for interface, functions in SIGNATURES.items() for name in functions]


@pytest.mark.guarantee("signatures")
def test_every_function_has_a_signature_and_a_handler():
    ours = {
        name: set(functions) for name, functions in SIGNATURES.items() if name not in PROVIDED_BY_WASMTIME
    }
    assert ours == {name: set(functions) for name, functions in INTERFACES.items()}


@pytest.mark.guarantee("bounded-lists")
def test_every_list_and_string_that_a_guest_passes_has_a_limit():
    def unlimited(kind):
        own = kind.kind in ("list", "string") and not kind.limit
        return own or any(unlimited(part) for part in kind.parts if part is not None)

    assert [key for key in FUNCTIONS if any(map(unlimited, SIGNATURES[key[0]][key[1]].parameters))] == []


def test_table_agrees_with_the_interpreters_interface():
    text = (Path(wetware.__file__).parent / "guest/runner/guest.wit").read_text()
    declared = dict(re.findall(r"(?m)^  ([a-z-]+): (func.*);$", text))
    for name, signature in (SIGNATURES[HOST] | SIGNATURES["ww:guest/threads"]).items():
        assert str(signature) == re.sub(r"[%\w-]+: ", "", declared[name])


# --- types ---
def importing(interface, name, signature, version="@0.2.0"):
    instance = InstanceType(numbered=False)
    instance.add_function(name, signature)
    kinds = ("descriptor", "pollable", "error", "input-stream", "output-stream")
    return wat_to_wasm(
        f"""(component
          (import "wasi:io/error@0.2.99" (instance $all
            {" ".join(f'(export "{kind}" (type (sub resource)))' for kind in kinds)}))
          {" ".join(f'(alias export $all "{kind}" (type ${kind}))' for kind in kinds)}
          (import "{interface}{version}" (instance {" ".join(instance.declarations)}))
          (core module $m (func (export "run") (result i32) (i32.const 0)))
          (core instance $i (instantiate $m))
          (func $run (result (result)) (canon lift (core func $i "run")))
          (instance $cli (export "run" (func $run)))
          (export "wasi:cli/run@0.2.0" (instance $cli)))""".encode()
    )


WRITE = SIGNATURES[FILES]["ww-write"]
SELF, TEXT, OFFSET = WRITE.parameters


@pytest.mark.guarantee("signatures")
@pytest.mark.parametrize(
    "signature",
    [
        WRITE._replace(parameters=(SELF, types.U64, OFFSET)),
        WRITE._replace(parameters=(SELF, TEXT, types.S64)),
        WRITE._replace(parameters=(SELF, TEXT)),
        WRITE._replace(parameters=(SELF, TEXT, OFFSET, OFFSET)),
        WRITE._replace(parameters=(types.borrow("pollable"), TEXT, OFFSET)),
        WRITE._replace(parameters=(types.own("descriptor"), TEXT, OFFSET)),
        WRITE._replace(parameters=(types.U32, TEXT, OFFSET)),
        WRITE._replace(result=None),
        WRITE._replace(result=types.result(None, FILE_ERROR)),
        WRITE._replace(result=types.result(types.U64, FILE_ERROR._replace(names=FILE_ERROR.names[::-1]))),
        WRITE._replace(result=types.result(types.U64, FILE_ERROR._replace(names=FILE_ERROR.names[:-1]))),
    ],
    ids=str,
)
def test_import_of_another_type_is_reported_by_name(signature):
    engine = Engine()
    assert check_import_types(engine, engine.compile_component(importing(FILES, "ww-write", WRITE)))[1] == []
    _, (problem,) = check_import_types(
        engine, engine.compile_component(importing(FILES, "ww-write", signature))
    )
    assert (
        "imports wasi:filesystem/types@0.2.0.ww-write with the wrong type: its type is "
        "func(borrow<descriptor>, string, u64) -> result<u64, enum>"
    ) in str(problem)


@pytest.fixture(scope="module")
def guest():
    return ComponentGuest(random.Random(1), complete=True)


@pytest.fixture
async def node(shared_node, node_class):
    async with shared_node(node_class, runners=1, features=False) as node:
        yield node


async def test_component_with_a_wrong_import_is_refused_and_an_unknown_function_is_not(node):
    with pytest.raises(
        NotRunnableError, match=r"wasi:random/random@0\.2\.7\.get-random-u64 with the wrong type"
    ):
        await node.load(importing("wasi:random/random", "get-random-u64", WRITE, "@0.2.7"))
    process = await node.spawn(importing(FILES, "newer-function", WRITE, "@0.2.99"))
    assert await process.monitor() == Exited(0)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["(future)", "(stream u8)", "error-context"])
async def test_types_on_which_the_c_api_would_panic_are_refused(node, kind):
    with pytest.raises(NotRunnableError):
        await node.load(importing(FILES, "newer-function", types.Signature((types.ValueType(kind),))))


@pytest.mark.slow
@pytest.mark.parametrize(("instances", "functions"), [(1, MAX_IMPORTED_ITEMS), (50, 50)])
async def test_component_with_too_many_imports_is_refused(node, instances, functions):
    kind = " ".join(f'(export "f{n}" (func))' for n in range(functions))
    imports = " ".join(f'(import "wasi:io/poll@0.2.{n}" (instance (type $t)))' for n in range(instances))
    exports = '(instance $cli) (export "wasi:cli/run@0.2.0" (instance $cli))'
    text = f"(component (type $t (instance {kind})) {imports} {exports})"
    with pytest.raises(NotRunnableError, match=f"the limit is {MAX_IMPORTED_ITEMS}"):
        await node.load(text.encode())


async def sent_program(node, text, folder):
    """Load the snippet runner's program on an interpreter, as for a saved session."""
    loader = node._running_components[3]
    folder.mkdir()
    (folder / "component").write_bytes(wat_to_wasm(text.encode()))
    (folder / "image").write_bytes(interpreter_image(random.Random(0)))
    files = OwnedFile(folder / "component"), OwnedFile(folder / "image")
    runner = await make_runner(*loader.interpreters._checked, *files)
    return await loader.load_for_runner(runner, create_archive({"__main__.py": b""}))


def tiny_interpreter(code, imports=""):
    return f"""(component {imports}
      (core module $m (memory (export "m") 32)
        (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 64))
        (func (export "load") (param i32 i32 i32 i32 i32 i32))
        (func (export "run") (param i32 i32 i32 i32 i32 i32 i32 i32) (result i32)
          (i64.store (i32.const 0) (i64.const {code << 32 | 1})) (i32.const 0)))
      (core instance $i (instantiate $m))
      (func (export "load") (param "a" (list (tuple string string))) (param "b" string) (param "c" string)
        (canon lift (core func $i "load") (memory (core memory $i "m")) (realloc (core func $i "realloc"))))
      (func $run (export "run") (param "a" string) (param "b" (list string))
        (param "c" (list (tuple string string))) (param "d" string) (result (option (tuple u32 bool)))
        (canon lift (core func $i "run") (memory (core memory $i "m")) (realloc (core func $i "realloc"))))
      (export "go-on" (func $run)))"""


@pytest.mark.guarantee("signatures")
async def test_interpreter_of_a_saved_session_is_checked_like_any_component(node, tmp_path):
    wrong = '(import "ww:guest/host" (instance (export "leave" (func (param "code" string)))))'
    with pytest.raises(ImportTypeError, match=r"ww:guest/host\.leave with the wrong type"):
        await sent_program(node, tiny_interpreter(0, wrong), tmp_path / "wrong")


@pytest.mark.slow
async def test_isolated_process_runs_on_its_own_interpreter_and_not_on_another_sessions(node, tmp_path):
    programs = [await sent_program(node, tiny_interpreter(code), tmp_path / str(code)) for code in (3, 4)]
    assert programs[0].cid == programs[1].cid
    assert [await (await node.spawn(each, isolation="process")).wait() for each in programs] == [3, 4]


# --- limits ---
class Calls(Script):
    """A script for a component that has been granted one directory."""

    def __init__(self, guest):
        super().__init__()
        self.guest, self.directory = guest, Slot(first_slot("descriptor"))
        self.call("wasi:filesystem/preopens", "get-directories")
        self.add(COPY, int(self.directory), HEAP, 4)

    def call(self, interface, name, *operands):
        if name != "leave":
            self.add(FILL, RESULT, 0, 16)
        self.add(self.guest.operations[interface, name], *operands, RESULT)

    def open(self, path):
        self.call(FILES, "[method]descriptor.open-at", self.directory, 1, self.put(path), len(path), 1, 3)
        self.add(COPY, self.directory + 4, RESULT + 4, 4)
        return Slot(self.directory + 4)

    def long_text(self, size, fill, last):
        self.add(GROW, size // 65536)
        self.add(FILL, SPARE, ord(fill), size)
        self.add(FILL, SPARE + size - 1, ord(last), 1)
        return SPARE, size

    async def exit_with(self, node, address, folder):
        self.call(HOST, "leave", Slot(address))
        dirs = [Dir(folder, "/data", writable=True)]
        return await (await node.spawn(self.guest.text.encode(), stdin=self.assemble(), dirs=dirs)).monitor()


@pytest.mark.guarantee("bounded-lists")
@ON_BOTH_NODES
@pytest.mark.parametrize(("fill", "marker", "written"), [("a", ".", b"a"), ("f", "x", b"\xff")])
async def test_huge_file_write_is_shortened_by_the_host(node, guest, tmp_path, fill, marker, written):
    calls = Calls(guest)
    file = calls.open(b"out")
    calls.call(FILES, "ww-write", file, *calls.long_text((40 << 20) + 1, fill, marker), 0)
    assert await calls.exit_with(node, RESULT + 8, tmp_path) == Exited(256 << 10)
    assert (tmp_path / "out").read_bytes() == written * (256 << 10)


@pytest.mark.slow
@pytest.mark.parametrize("text", [b"", b"text", b"0x"])
async def test_file_write_in_an_unknown_encoding_ends_the_process(node, guest, tmp_path, text):
    calls = Calls(guest)
    calls.call(FILES, "ww-write", calls.open(b"out"), calls.put(text), len(text), 0)
    assert await calls.exit_with(node, RESULT, tmp_path) == Trapped(
        "the program passed bytes in an unknown encoding"
    )


async def test_huge_path_gives_an_error_code_and_returns_the_borrowed_handles(node, guest, tmp_path):
    calls = Calls(guest)
    path = calls.long_text(1 << 20, "a", "a")
    calls.call(FILES, "[method]descriptor.rename-at", calls.directory, *path, calls.directory, *path)
    code = FILE_ERROR.names.index("name-too-long")
    assert await calls.exit_with(node, RESULT, tmp_path) == Exited(code << 8 | 1)


def module_with(*names):
    guests = (ModuleGuest(random.Random(seed)) for seed in range(100))
    return next(each for each in guests if {*names} <= {*each.names} and not (each.wrong or each.wide))


async def test_setting_the_times_of_a_fifo_is_refused_instead_of_blocking_a_thread(node, guest, tmp_path):
    os.mkfifo(tmp_path / "fifo")
    calls = Calls(guest)
    calls.call(
        FILES, "[method]descriptor.set-times-at", calls.directory, 1, calls.put(b"fifo"), 4, *(1, 0, 0) * 2
    )
    assert await calls.exit_with(node, RESULT, tmp_path) == Exited(FILE_ERROR.names.index("access") << 8 | 1)

    module, script = module_with("path_filestat_set_times", "proc_exit"), Script()
    script.add(
        FIRST_CALL + module.names.index("path_filestat_set_times"), 3, 1, script.put(b"fifo"), 4, 0, 0, 10
    )
    script.add(FIRST_CALL + module.names.index("proc_exit"), Slot(RESULT))
    script.add(END)
    process = await node.spawn(
        module.text.encode(), stdin=script.assemble(), dirs=[Dir(tmp_path, writable=True)]
    )
    assert await process.monitor() == Exited(abi.EACCES)


# --- addresses ---
PRINTS_AND_GROWS = """(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") {index} 1) (global (mut i32) (i32.const 0)) {export}
  (data ({index}.const 100) "\\6c\\00\\00\\00\\02\\00\\00\\00a\\n")
  (func $print (local $n i32)
    (loop $again
      (drop (call $write (i32.const 1) (i32.const 100) (i32.const 1) (i32.const 200)))
      (br_if $again (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const 10)))))
  (func (export "_start")
    (call $print)
    (if ({index}.ne (memory.grow ({index}.const {pages})) ({index}.const 1))
      (then (call $exit (i32.const 1))))
    (i32.store8 ({index}.const 108) (i32.const 98))
    (call $print)))"""


@pytest.mark.guarantee("added-exports")
@ON_BOTH_NODES
@pytest.mark.parametrize("item", ["memory 0", "func 0", "global 0"])
async def test_programs_own_export_is_never_used_as_the_hosts_output_buffer(node, item):
    text = PRINTS_AND_GROWS.format(index="i32", pages=1000, export=f'(export "ww:written" ({item}))')
    process = await node.spawn(text.encode(), stdout="capture")
    assert await process.monitor() == Exited(0)
    assert await process.stdout.read() == b"a\n" * 10 + b"b\n" * 10


async def test_program_can_print_before_its_instance_exists(node):
    """With its own `ww:start`, a module's start function is not deferred, and runs during instantiation."""
    text = PRINTS_AND_GROWS.format(
        index="i32", pages=1, export='(export "ww:start" (global 0)) (start $print)'
    )
    process = await node.spawn(text.encode(), stdout="capture")
    assert await process.monitor() == Exited(0)
    assert await process.stdout.read() == b"a\n" * 20 + b"b\n" * 10


@pytest.mark.guarantee("offsets")
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_host_calls_follow_a_64_bit_memory_that_moves(isolation):
    text = PRINTS_AND_GROWS.format(index="i64", pages=70_000, export="")
    async with Node(runners=1, features=False, max_memory=1 << 40) as node:
        process = await node.spawn(
            text.encode(), stdout="capture", limits=Limits(memory=5 << 30), isolation=isolation
        )
        assert await process.monitor() == Exited(0)
        assert await process.stdout.read() == b"a\n" * 10 + b"b\n" * 10
