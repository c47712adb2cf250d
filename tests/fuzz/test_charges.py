"""Whatever a guest keeps alive in its node is charged to it, as measured by the growth of the node's heap."""

import random
from functools import cache

import pytest
from component_guests import DIRECTORIES, HTTP_HOST, OPEN, SEND, ComponentGuest, interpreter_image
from fuzz_host_calls import ask, make_round, start_child
from guest_machine import COPY, HEAP, RESULT, SLOTS, SPARE, Script, Slot
from heap_growth import MARKER, is_uncharged, mallinfo2

from wetware.wasm.component.handles import MAX_HANDLES
from wetware.wasm.python.bundle import create_archive
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.wasm.wasi2.signatures import RESOURCES

pytestmark = pytest.mark.search

needs_heap = pytest.mark.skipif(mallinfo2 is None, reason="the C library does not report its heap's size")
LAST, PAYLOAD, FIRST = Slot(RESULT), Slot(RESULT + 4), Slot(SLOTS)
GLOBALS = "(global (mut i32) (i32.const 1))" * 5000


@cache
def guest(interpreter):
    return ComponentGuest(random.Random(1), interpreter=interpreter, complete=True)


def component(*repeated, first=(), times=MAX_HANDLES - 10, more="", interpreter=False, **options):
    """Return a case in which a component makes some calls, and then repeats others."""

    def case(port):
        made, script = guest(interpreter), Script()

        def add(calls):
            for name, *operands in calls:
                if isinstance(name, int):
                    script.add(name, *operands)
                    continue
                key = next(key for key in made.functions if name in (key, key[1].removeprefix("[method]")))
                words = [
                    (script.put(each), len(each)) if isinstance(each, bytes) else (each,) for each in operands
                ]
                script.add(made.operations[key], *(word for each in words for word in each), RESULT)

        add(first)
        script.repeat(times, lambda: add(repeated))
        add([("prints", 2, MARKER)])
        for each in script.instructions:  # threads begin at the next instruction
            if each[0] == made.operations.get(("ww:guest/threads", "spawn")):
                each[1] = script.next_address()
        add([("prints", 1, SPARE, 1 << 20)] * 2 * options.get("prints", 0) + [("wait", 0, 0, 0)] * 2)
        return {
            "program": wat_to_wasm(f"{made.text[:-1]} {more})".encode()),
            "image": interpreter_image(random.Random(0)) if interpreter else None,
            "script": script.assemble(),
            **options,
        }

    return case


def python(body, first="", times=10**6):
    """Return a case in which a Python program repeats a statement until it is refused."""
    source = f"""import os, socket, time
os.chdir("/tmp"); held = []
{first}
try:
    for n in range({times}):
        {body}
except OSError:
    pass
os.write(2, {MARKER})
time.sleep(1000)"""
    return lambda port: {
        "program": create_archive({"__main__.py": source.replace("PORT", str(port)).encode()}),
        "memory": 51 << 20,  # about 8 MiB more than the interpreter needs to start
        "network": True,
    }


def module(definitions="", code=""):
    text = f"""(module
      (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "fd_readdir" (func $list (param i32 i32 i32 i64 i32) (result i32)))
      (import "wasi_snapshot_preview1" "path_open"
        (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
      (memory (export "memory") 2) {definitions}
      (data (i32.const 0) "\\08\\00\\00\\00\\04\\00\\00\\00{MARKER.decode()}many")
      (func (export "_start") {code}
        (drop (call $write (i32.const 2) (i32.const 0) (i32.const 1) (i32.const 20)))
        (i32.store (i32.const 4) (i32.const 65536))
        (loop (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 20))) (br 0))))"""
    return lambda _port: {"program": wat_to_wasm(text.encode())}


def opening(path, rights):
    return [(DIRECTORIES,), (OPEN, Slot(HEAP), 0, path, 0, rights), (COPY, SLOTS, RESULT + 4, 4)]


SPAWN = "spawn", 0, 1000, SLOTS + 8, SLOTS + 12, 0
MANY_INSTANCES = f"(core module $many {GLOBALS})" + "(core instance (instantiate $many))" * 20
NEW_FIELDS = ("[constructor]fields",)
EXCHANGE = [  # an empty POST, whose response has large headers
    *(NEW_FIELDS, ("[constructor]outgoing-request", LAST), (COPY, SLOTS, RESULT, 4)),
    ("outgoing-request.set-method", FIRST, 2, 0, 0),
    ("outgoing-request.set-scheme", FIRST, 1, 0, 0, 0),
    ("outgoing-request.set-authority", FIRST, 1, HTTP_HOST),
    *((SEND, FIRST, 0, 0), (COPY, SLOTS, RESULT + 8, 4)),
    *(("future-incoming-response.subscribe", FIRST), ("pollable.block", LAST)),
    ("future-incoming-response.get", FIRST),
    ("incoming-response.consume", Slot(RESULT + 24)),
    ("[static]incoming-body.finish", PAYLOAD),
]
ONE_PER_PROCESS = {"incoming-request", "response-outparam"}
CASES = {
    "pollable": component(("subscribe-duration", 1)),
    "input-stream": component(("descriptor.read-via-stream", FIRST, 1000), first=opening(b"file", 1)),
    "output-stream": component(("get-stdout",), ("output-stream.write-zeroes", LAST, 65536), times=500),
    "error": component(
        ("descriptor.write-via-stream", FIRST, -2),
        ("output-stream.write-zeroes", PAYLOAD, 65536),
        first=opening(b"file", 3),
        times=MAX_HANDLES // 2 - 10,
    ),
    "terminal-input": component(("get-terminal-stdin",), terminal=True),
    "terminal-output": component(("get-terminal-stdout",), terminal=True),
    "descriptor": component((DIRECTORIES,)),
    "directory-entry-stream": component(
        ("descriptor.read-directory", FIRST),
        ("directory-entry-stream.read-directory-entry", PAYLOAD),
        first=opening(b"many", 1),
        times=50,
        memory=8 << 20,
    ),
    "network": component(("instance-network",)),
    "tcp-socket": component(("create-tcp-socket", 0)),
    "resolve-address-stream": component(
        ("resolve-addresses", FIRST, b"127.0.0.1"), first=[("instance-network",), (COPY, SLOTS, RESULT, 4)]
    ),
    "fields": component(NEW_FIELDS, ("fields.append", LAST, b"a", b"v" * 9000), times=1000),
    "request-options": component(("[constructor]request-options",)),
    "outgoing-request": component(
        NEW_FIELDS,
        ("[constructor]outgoing-request", LAST),
        ("outgoing-request.set-path-with-query", LAST, 1, "/\U0001f600".encode() + b"a" * 4000),
        times=1000,
    ),
    "outgoing-response": component(NEW_FIELDS, ("[constructor]outgoing-response", LAST)),
    "outgoing-body": component(
        *(NEW_FIELDS, ("[constructor]outgoing-response", LAST), ("outgoing-response.body", LAST)),
        *(("outgoing-body.write", PAYLOAD), ("output-stream.write-zeroes", PAYLOAD, 65536)),
        times=300,
    ),
    "future-incoming-response": component(*EXCHANGE[:-3], times=50),
    "incoming-response": component(*EXCHANGE[:-2], times=50),
    "incoming-body": component(*EXCHANGE[:-1], times=50),
    "future-trailers": component(*EXCHANGE, times=50),
    "socket buffers": python(
        "held.append(s := socket.create_connection(('127.0.0.1', PORT))); s.sendall(chunk); s.recv(1)",
        first="chunk = bytes(250_000)",
    ),
    "loopback buffers": python(
        "held[n][0].sendall(chunk)",
        # The sockets come first: a write is refused at the limit, but a new handle would end the process.
        first="chunk = bytes(250_000); held = [socket.socketpair() for _ in range(50)]",
    ),
    "short loopback writes": python(
        "n % 3000 or held.append(pair := socket.socketpair()); pair[0].send(b'ab')", times=60_000
    ),
    "unaccepted connections": python(
        "(s := socket.socket()).connect(server.getsockname()); s.close()",
        first="server = socket.create_server(('127.0.0.1', 0))",
    ),
    "instances": component(times=1, more=MANY_INSTANCES + "(core instance (instantiate $many))" * 400),
    "nested instances": component(
        times=1, more=f"(component $inner {MANY_INSTANCES})" + "(instance (instantiate $inner))" * 20
    ),
    "instances of threads": component(SPAWN, times=512, more=MANY_INSTANCES, interpreter=True),
    "arguments of blocked threads": component(SPAWN, times=12, interpreter=True, prints=1),
    "globals": module(GLOBALS * 40),
    "tables": module("(table 4000000 4000000 funcref)"),
    "listings of a core module": module(
        code="""(loop $again (if (i32.eqz (call $open (i32.const 3) (i32.const 0) (i32.const 12) (i32.const 4)
            (i32.const 2) (i64.const 2) (i64.const 2) (i32.const 0) (i32.const 16))) (then
          (drop (call $list (i32.load (i32.const 16)) (i32.const 64) (i32.const 65536) (i64.const 0)
            (i32.const 20)))
          (br $again))))"""
    ),
    "listings in memory": python(
        "held.append(os.scandir()); next(held[-1])", first="for n in range(1000): os.mkdir(f'{n:0250}')"
    ),
    "content": python(
        "with open(str(n), 'wb') as f: f.write(chunk); f.truncate(201_000)", first="chunk = bytes(400_000)"
    ),
    "content of small files": python(
        "with open(str(n), 'wb') as f: f.write(chunk); f.truncate(31_000)", first="chunk = bytes(60_000)"
    ),
    "names": python("os.link('a', f'\\U0001f600{n:0250}')", first="open('a', 'w').close()"),
    "link targets": python("os.symlink(f'{n:04000}', str(n))"),
    "folders": python("os.mkdir(str(n)); os.mkdir(f'{n}/inner')"),
    "pipes": python("os.write(os.pipe()[1], chunk)", first="chunk = bytes(65536)", times=100),
}


@pytest.mark.guarantee("host-memory")
def test_every_resource_type_has_a_case():
    assert CASES.keys() >= RESOURCES - ONE_PER_PROCESS


@pytest.fixture(scope="module")
def child():
    with start_child("embedded", cache_dir=None) as (process, port):
        yield process, port


def hold(child, name, **more):
    process, port = child
    case = {"image": None, "script": b"", "memory": 64 << 20, "marked": True, **CASES[name](port)}
    answer = ask(
        process,
        {**case, "seed": 0, "wrong": None, "may_be_refused": False, "scripts": [], "hoards": [case], **more},
    )
    assert answer["growth"], answer
    (found,) = answer["growth"]
    assert not isinstance(found, str), found
    return found


@pytest.mark.guarantee("host-memory")
@needs_heap
@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_node_grows_by_no_more_than_it_charges(child, name):
    grown, charged = hold(child, name)
    assert is_uncharged((grown, 0)), "the case holds too little to notice a missing charge"
    assert not is_uncharged((grown, charged))


@needs_heap
@pytest.mark.slow
@pytest.mark.parametrize("name", ["pollable", "output-stream", "listings of a core module"])
def test_removed_charge_is_noticed(child, name):
    assert is_uncharged(hold(child, name, without_charges=True))


@pytest.mark.nightly
@needs_heap
def test_fuzzer_notices_a_removed_charge(child):
    process, port = child
    # Each new host function changes what a seed generates, so the test takes the first seed that hoards.
    rounds = ({**make_round(seed, port), "scripts": [], "without_charges": True} for seed in range(1, 60))
    assert any("was charged" in problem for each in rounds for problem in ask(process, each)["problems"])
