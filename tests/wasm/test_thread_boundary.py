"""The host's side of threads is safe against an interpreter that does not follow the rules.

A saved session brings its own interpreter, so these hand-written ones are as trusted as a real one.
"""

from types import SimpleNamespace

import pytest

from wetware.process.reasons import Exited, Trapped
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.component import read_component
from wetware.wasm.common.value_types import Signature
from wetware.wasm.component.linkage import ComponentLinkage, check_component, check_import_types
from wetware.wasm.limits import Limits
from wetware.wasm.memory.memory_maps import MEMORY_MAP_BUDGET
from wetware.wasm.python.interpreter_addresses import InterpreterAddresses
from wetware.wasm.python.interpreter_files import InterpreterParts
from wetware.wasm.python.program import PythonProgram
from wetware.wasm.python.runner import Runner
from wetware.wasm.runtime import threads
from wetware.wasm.runtime.bytecode import BytecodeCache
from wetware.wasm.runtime.engine import Engine, wat_to_wasm
from wetware.wasm.runtime.fiber import BLOCKED, ENDED, Fiber
from wetware.wasm.runtime.image_memory import ImageMemories, MemoryImage
from wetware.wasm.streams.inputs import CLOSED_INPUT
from wetware.wasm.streams.outputs import NULL_OUTPUT
from wetware.wasm.unsafe.component import Export
from wetware.wasm.unsafe.engine import MemoryRequest

PAGE = 65536
PAGES = 32
FOREVER = "(drop (call $park (i32.const 8) (i64.const -1) (i32.const 0)))"
WAIT = "(drop (call $park (i32.const 16) (i64.const 0x7000000000000000) (i32.const 0)))"
"""Blocks the process without a deadlock, so that a test can inspect it."""
SPAWN = "(call $spawn (i32.const 1) (i32.const 1) (i32.const 0) (i32.const 4) (i32.const 0))"
RUN_THREAD = f"(drop {SPAWN}) (call $yield)"
IMPORTS = {
    "spawn": ("ww:guest/threads", "spawn", "u32 u32 u32 u32 u32", "bool"),
    "park": ("ww:guest/threads", "park", "u32 s64 bool", "bool"),
    "yield": ("ww:guest/threads", "yield-turn", "", ""),
    "drop": ("ww:guest/threads", "drop-handle", "u32", ""),
    "leave": ("ww:guest/host", "leave", "u32", ""),
    "timer": ("wasi:clocks/monotonic-clock@0.2.0", "subscribe-duration", "u64", "u32"),
    "block": ("wasi:io/poll@0.2.0", "method-pollable-block", "u32", ""),
    "subscribe": ("wasi:io/streams@0.2.0", "method-input-stream-subscribe", "u32", "u32"),
}


def component(main, thread="", declarations="", imports=None):
    """Return an interpreter whose main thread and other threads run these instructions."""
    interfaces, core, lowered = {}, [], []
    for label, (interface, name, takes, gives) in (IMPORTS | (imports or {})).items():
        fields = [f'(param "p{at}" {kind})' for at, kind in enumerate(takes.split())]
        result = f"(result {gives})" if gives else ""
        interfaces.setdefault(interface, []).append(f'(export "{name}" (func {" ".join(fields)} {result}))')
        kinds = ["i64" if kind.endswith("64") else "i32" for kind in takes.split()]
        core.append(
            f'(import "" "{label}" (func ${label} (param {" ".join(kinds)}) {gives and "(result i32)"}))'
        )
        number = list(interfaces).index(interface)
        lowered.append(f'(core func ${label} (canon lower (func {number} "{name}")))')
    given = " ".join(f'(export "{label}" (func ${label}))' for label in IMPORTS | (imports or {}))
    text = f"""(component
      {" ".join(f'(import "{name}" (instance {" ".join(items)}))' for name, items in interfaces.items())}
      (core module $module {" ".join(core)} (memory {PAGES}) (table 1 funcref) {declarations}
        (func (export "main") {main} (call $leave (i32.const 0)))
        (func (export "thread") (param i32) {thread}))
      {" ".join(lowered)}
      (core instance $instance (instantiate $module (with "" (instance {given}))))
      (func (export "go-on") (canon lift (core func $instance "main")))
      (func (export "run-thread") (param "thread" u32) (canon lift (core func $instance "thread"))))"""
    return wat_to_wasm(text.encode())


class Program(PythonProgram):
    memory_allowance = 0  # so that the tests' limits are exact

    def start_next_phase(self, _fiber, store, _phase):
        Export(["go-on"], Signature()).begin(store)
        return True


@pytest.fixture(
    scope="module",
    params=[False, pytest.param(True, marks=pytest.mark.slow)],
    ids=["bounds checks", "guard pages"],
)
def linkage(request):
    engine = Engine(memories=ImageMemories(), worker=request.param)
    return ComponentLinkage(engine)


@pytest.fixture
def start(linkage, tmp_path):
    """Run an interpreter until it ends or blocks, and return its fiber."""
    (tmp_path / "image").write_bytes(bytes(PAGES * PAGE))
    memories, maps, fibers = linkage.engine._allocators.memories, MEMORY_MAP_BUDGET.used, []
    scheduler = SimpleNamespace(
        clock=SimpleNamespace(wake_at=lambda *_: None),
        loop_thread=SimpleNamespace(run_callbacks=lambda _: False),
    )

    def run(*code, memory=64 << 20, **more):
        source = component(*code, **more)
        info, cid = read_component(source), Cid.of(source)
        parts = InterpreterParts(
            cid, info.memories, info.tables, MemoryImage(tmp_path / "image"), InterpreterAddresses(0, 0, 0)
        )
        runner = Runner(cid, linkage, linkage.engine.compile_component(source), {}, parts)
        program = Program(BytecodeCache(), runner, cid, 0, {})
        fiber = Fiber(
            scheduler, program, Limits(memory=memory), CLOSED_INPUT, NULL_OUTPUT, NULL_OUTPUT, None, None
        )
        fibers.append(fiber)
        while fiber.run_time_slice() not in (BLOCKED, ENDED):
            pass
        return fiber

    yield run
    for fiber in fibers:
        fiber.close(Exited(0))
    assert (memories, MEMORY_MAP_BUDGET.used) == ({}, maps), "a thread outlived its process"


def require(condition):
    return f"(if (i32.eqz {condition}) (then (call $leave (i32.const 1))))"


def test_threads_share_the_memory(start):
    main = f"{RUN_THREAD} (call $leave (i32.load (i32.const 100)))"
    assert start(main, "(i32.store (i32.const 100) (i32.const 7))").reason == Exited(7)


@pytest.mark.guarantee("thread-stores")
def test_memory_size_seen_by_a_guest_thread_never_exceeds_the_real_size(start):
    thread = f"(drop (memory.grow (i32.const 3))) (i32.store (i32.const {(PAGES + 1) * PAGE}) (i32.const 7))"
    main = f"""{RUN_THREAD} {require(f"(i32.eq (memory.size) (i32.const {PAGES}))")}
        (drop (memory.grow (i32.const 2))) {require(f"(i32.load (i32.const {(PAGES + 1) * PAGE}))")}
        {require("(i32.eq (memory.grow (i32.const 2000)) (i32.const -1))")} {WAIT}"""
    fiber = start(main, thread + FOREVER)
    assert fiber.reason is None
    assert fiber.threads.memory.size == (PAGES + 3) * PAGE
    assert sorted(each.size for each in fiber.program.engine._allocators.memories.values()) == [
        (PAGES + 2) * PAGE,
        (PAGES + 3) * PAGE,
    ]


def test_access_beyond_the_shared_memory_traps_in_a_thread(start):
    reason = start(RUN_THREAD, f"(i32.store (i32.const {PAGES * PAGE}) (i32.const 1))").reason
    assert isinstance(reason, Trapped)
    assert "out-of-bounds" in str(reason)


def test_memory_growth_in_a_guest_thread_is_charged_once_and_stops_at_the_memory_limit(start):
    grow = "(loop $again (br_if $again (i32.ne (memory.grow (i32.const 16)) (i32.const -1))))"
    fiber = start(f"{RUN_THREAD} {grow} {WAIT}", grow + FOREVER, memory=16 << 20)
    assert 12 << 20 < fiber.threads.memory.size <= fiber.memory_bytes <= 16 << 20


def test_each_thread_has_its_own_exception_heap_outside_the_shared_memory(start):
    throw = """(drop (block (result exnref)
        (try_table (catch_all_ref 0) (throw $tag (i32.const -1))) (unreachable)))"""
    fiber = start(f"{throw} {RUN_THREAD} {WAIT}", throw + FOREVER, "(tag $tag (param i32))")
    assert fiber.reason is None
    shared = fiber.image_memory
    others = [
        each.memory
        for each in fiber.program.engine._allocators.memories.values()
        if each.memory is not shared
    ]
    assert len({each.mapping.address for each in others}) == 2  # one heap for each store
    assert all(each.size and each.owner is fiber and each.request.is_heap for each in others)
    assert not any(shared.mapping.read(0, shared.size))


@pytest.mark.guarantee("thread-stores")
def test_exception_heap_is_never_the_shared_memory_whatever_its_size():
    assert ImageMemories().is_main_memory(MemoryRequest(PAGES * PAGE, 0, 0))
    assert not ImageMemories().is_main_memory(MemoryRequest(PAGES * PAGE, 0, 0, is_heap=True))


@pytest.mark.guarantee("thread-stores")
def test_shared_memory_is_not_reused_while_any_store_has_it(start):
    fiber = start(f"{RUN_THREAD} {WAIT}", FOREVER)
    shared = fiber.image_memory
    fiber.store.close()  # the main thread's, before the other's
    assert (shared.stores, shared.owner) == (1, fiber)
    fiber.close(Exited(0))
    assert (shared.stores, shared.owner, fiber.image_memory) == (0, None, None)


@pytest.mark.guarantee("thread-stores")
def test_thread_cannot_start_if_the_module_has_a_second_large_memory(start):
    assert start(f"(call $leave {SPAWN})", "", f"(memory {PAGES})").reason == Exited(0)


def test_memory_larger_than_the_image_is_refused(start):
    assert "declared minimum" in str(start("", "", f"(memory {PAGES + 1})").reason)


def test_thread_cannot_grow_its_tables_beyond_the_size_charged_to_the_memory_limit(start):
    thread = "(call $leave (i32.eq (table.grow (ref.null func) (i32.const 1000)) (i32.const -1)))"
    assert start(RUN_THREAD, thread).reason == Exited(1)


def test_threads_count_against_the_memory_limit(start):
    fiber = start(f"(loop $again (br_if $again {SPAWN})) {WAIT}", FOREVER, "(memory 4)", memory=12 << 20)
    assert 5 < fiber.threads.count < (7 << 20) / (threads.INSTANCE_BYTES + 4 * PAGE)
    assert fiber.max_memory - fiber.memory_bytes > threads.HEADROOM_BYTES - 4 * PAGE


def test_memory_charged_to_a_thread_is_released_when_it_ends(start):
    main = f"""(local $count i32) (loop $again {require(SPAWN)} (call $yield)
        (br_if $again
          (i32.lt_u (local.tee $count (i32.add (local.get $count) (i32.const 1))) (i32.const 30))))
        {WAIT}"""
    fiber = start(main, "", "(memory 4)", memory=8 << 20)
    assert (fiber.reason, fiber.threads.count, fiber.memory_bytes) == (None, 0, (PAGES + 4) * PAGE)


def test_number_of_threads_is_limited(start, monkeypatch):
    monkeypatch.setattr(threads, "MAX_THREADS", 3)
    assert start(f"(loop $again (br_if $again {SPAWN})) {WAIT}", FOREVER).threads.count == 3


def test_threads_cannot_use_up_the_memory_maps_reserved_for_processes(start, monkeypatch):
    monkeypatch.setattr(
        MEMORY_MAP_BUDGET, "allowed", int((MEMORY_MAP_BUDGET.used + 22) / threads.MAX_MEMORY_MAP_FRACTION)
    )
    assert start(f"(loop $again (br_if $again {SPAWN})) {WAIT}", FOREVER).threads.count == 4


@pytest.mark.parametrize("addresses", [(-1, -1, 0), (PAGES * PAGE - 1, 4, 0), (-4, 4, -1)])
def test_asking_threads_to_yield_never_writes_outside_the_guest_memory(start, addresses):
    spawn = f"(call $spawn (i32.const 1) (i32.const 1) {' '.join(f'(i32.const {n})' for n in addresses)})"
    fiber = start(f"(i32.store (i32.const 4) (i32.const {PAGES * PAGE})) (drop {spawn}) {WAIT}", FOREVER)
    memory = fiber.threads.memory
    before = memory.read(0, memory.size)
    fiber.threads.request_yield()  # the pages behind the memory are inaccessible, so a write would crash
    assert memory.read(0, memory.size) == before


def test_resource_handle_can_be_used_from_another_thread(start):
    thread = "(call $block (i32.const 1)) (call $drop (i32.const 1)) (call $leave (i32.const 7))"
    assert start(f"(drop (call $timer (i64.const 0))) {RUN_THREAD}", thread).reason == Exited(7)


@pytest.mark.guarantee("threads")
@pytest.mark.parametrize(
    "misuse",
    [
        "(call $block (i32.const 0))",
        "(call $block (i32.const 2))",
        "(drop (call $subscribe (i32.const 1)))",
        "(call $drop (i32.const 1)) (call $block (i32.const 1))",
        "(call $drop (i32.const 1)) (call $drop (i32.const 1))",
        "(call $drop (i32.const 2))",
    ],
)
def test_forged_mistyped_or_closed_handle_ends_the_process(start, misuse):
    reason = start(f"(drop (call $timer (i64.const 0))) {RUN_THREAD}", misuse).reason
    assert isinstance(reason, Trapped)
    assert "a handle that is unknown" in reason.message


@pytest.mark.parametrize(
    ("declared", "call"),
    [
        (("prints", "u32 u64", "s32"), "(drop (call $wrong (i32.const 1) (i64.const 4096)))"),
        (("prints", "u32", "s32"), "(drop (call $wrong (i32.const 1)))"),
        (("inputs", "u32", ""), "(call $wrong (i32.const 1))"),
    ],
)
def test_host_function_imported_with_the_wrong_type_is_refused_and_would_only_trap(
    start, linkage, declared, call
):
    imports = {"wrong": ("ww:guest/host", *declared)}
    compiled = linkage.engine.compile_component(component(call, imports=imports))
    _, (problem,) = check_import_types(linkage.engine, compiled)
    assert f"ww:guest/host.{declared[0]} with the wrong type" in str(problem)
    assert start(call, imports=imports).reason == Trapped(
        "the component passed a value of the wrong type to its host"
    )


def test_deadlock_ends_the_process(start):
    assert start(RUN_THREAD + FOREVER, FOREVER).reason == Trapped(threads.DEADLOCK_MESSAGE)


def test_only_the_python_interpreter_may_import_the_threads_interface():
    info = read_component(component(""))
    assert check_component(info, runs="go-on", threads=True) == []
    (problem,) = check_component(info, runs="go-on")
    assert "ww:guest/threads, which this host does not provide" in str(problem)


def test_epoch_tick_while_a_guest_waits_does_not_preempt_it_when_it_resumes(start, linkage, monkeypatch):
    monkeypatch.setattr("wetware.wasm.runtime.fiber.SLICE_NS", 1 << 60)
    fiber = start(f"{WAIT} (loop)")  # a loop checks the epoch
    linkage.engine.tick()
    fiber.threads.unpark(16, 1)
    assert fiber.run_time_slice() == ENDED
