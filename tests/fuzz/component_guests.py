"""Generates components and interpreters, and scripts for them, from `wasm/wasi2/signatures.py`."""

import struct
from collections import Counter
from functools import partial

from guest_machine import (
    ALLOCATOR_MODE,
    COPY,
    END,
    FILL,
    FIRST_CALL,
    FORCED_ALLOCATION,
    GROW,
    HEAP,
    NEXT_ALLOCATION,
    PAGE,
    PATHS,
    RESULT,
    SCRIPT,
    SCRIPT_BYTES,
    SLOTS,
    SPARE,
    Script,
    Slot,
    call_body,
    edge,
    machine,
)

from wetware.wasm.common import value_types as types
from wetware.wasm.common.value_types import Signature, ValueType
from wetware.wasm.wasi2.file_control import COMMAND_PREFIX
from wetware.wasm.wasi2.interfaces import THREADS_INTERFACE, import_name_for_plain_handles
from wetware.wasm.wasi2.memory_calls import OPERATIONS, REQUEST
from wetware.wasm.wasi2.signatures import RESOURCES, SIGNATURES

PAGES = 32
KINDS = [*sorted(RESOURCES), "udp-socket"]
SLOTS_PER_KIND = 3
DIRECTORY_SLOTS = [SLOTS - 12, SLOTS - 8, SLOTS - 4]
"""The slots of the preopened directories. The other slots for descriptors hold what a guest has opened."""
BYTES = {"bool": 1, "u8": 1, "u16": 2, "u32": 4, "s32": 4, "char": 4, "u64": 8, "s64": 8}
STDIN, READ = ("wasi:cli/stdin", "get-stdin"), ("wasi:io/streams", "[method]input-stream.blocking-read")
DROP = (THREADS_INTERFACE, "drop-handle")
MEMORY_CALL = (THREADS_INTERFACE, "memory-call")
MEMORY_ARGUMENTS = {
    "path": SIGNATURES["wasi:filesystem/types"]["[method]descriptor.readlink-at"].parameters[1],
    "bytes": SIGNATURES["wasi:io/streams"]["[method]output-stream.write"].parameters[1],
    "flags": types.flags("read write a b"),
    "length": types.U32,
}
REQUEST_ADDRESS, DESCRIPTION_ADDRESS = 3072, 3200
CONNECT, WAIT = ("wasi:sockets/tcp", "[method]tcp-socket.start-connect"), ("ww:guest/host", "wait")
LOOPBACK_CALLS = [
    ("wasi:sockets/instance-network", "instance-network"),
    ("wasi:sockets/tcp-create-socket", "create-tcp-socket"),
    *(
        ("wasi:sockets/tcp", f"[method]tcp-socket.{step}-{name}")
        for name in ("bind", "listen", "connect")
        for step in ("start", "finish")
    ),
    ("wasi:sockets/tcp", "[method]tcp-socket.accept"),
]
HTTP, SEND = "wasi:http/types", ("wasi:http/outgoing-handler", "handle")
HTTP_HOST = b"localhost"
"""The only host that the HTTP grant lists. It leads to a server of `fuzz_worker.py`."""
DIRECTORIES = ("wasi:filesystem/preopens", "get-directories")
OPEN = ("wasi:filesystem/types", "[method]descriptor.open-at")
LIKELY_PATHS = ["file", "new", "a", "b", "folder", "tmp/a", "tmp/b", "tmp"]
ENDING = ("leave", "exit", "exit-with-code", "serve", "put-file", "unknown")
"""The functions that usually end a guest, and are therefore rarely called."""
OTHER_TYPES = [
    *(types.BOOL, types.U8, types.U32, types.S32, types.U64, types.S64, ValueType("char"), types.string(100)),
    *(types.list_of(types.U8, 100), types.list_of(types.U64, 100), types.list_of(types.string(10), 10)),
    *(
        types.option(types.U32),
        types.tuple_of(types.U32, types.U64),
        types.enumeration("a b"),
        types.flags("a"),
    ),
    *(types.record(a=types.U8), types.variant(a=None, b=types.U64), types.result(None, types.U8)),
    *(types.own("pollable"), types.borrow("network"), types.borrow("descriptor")),
]
NEWER_TYPES = [ValueType(text) for text in ("(future)", "(stream u8)", "error-context", "(list u8 1)", "f32")]
"""Types that wasmtime's C API may be unable to pass. It must then refuse the component."""
COMMANDS = [
    *("chmod 1ff", "chmod 0", "created 180", "umask 3f", "flock 1", "flock 2", "lock 1 0 0", "test 0 0 1"),
    *("lock 0 7fffffffffffffff 7fffffffffffffff", "blocking 0", "access", "number", "describe", "zone 0 UTC"),
    *("zone ffffffffffffffff CET-1CEST,M3.5.0,M10.5.0/3", "zone 8000000000000000 Asia/Tokyo", "pipe", "pipe"),
    *("pipe", "pipe", "write-end", "write-end", "write-end", "write-end", "lost", "unknown"),
    *("list-mounts", "list-mounts", "own-files", "usage", "mkfifo 1b6", "ranges 0", "preopened", "part 0 0"),
    *("input-directory /tmp", "input-directory .."),
    *(
        f"copy-input {name}{COMMAND_PREFIX}{to}"
        for name, to in [("file", "/tmp/a"), ("tmp/a", ".."), ("", "")]
    ),
]
FIXED_ADDRESSES = {4: [(127, 0, 0, 1), (127, 0, 0, 1), (0, 0, 0, 0)], 8: [(0,) * 7 + (1,), (0,) * 8]}
"""The only IP addresses that a guest names, so that even a broken check sends nothing off this machine."""


# --- the canonical ABI ---
def flatten(kind):
    """Return the core types in which a value is passed."""
    if kind.kind in ("string", "list"):
        return ["i32", "i32"]
    if kind.kind in ("tuple", "record"):
        return [each for part in kind.parts for each in flatten(part)]
    if kind.kind in ("variant", "option", "result"):
        cases = [flatten(part) for part in kind.parts if part is not None]
        width = max(map(len, cases), default=0)
        return [
            "i32",
            *("i64" if any(case[at : at + 1] == ["i64"] for case in cases) else "i32" for at in range(width)),
        ]
    return ["f32" if kind.kind == "f32" else "i64" if BYTES.get(kind.kind) == 8 else "i32"]


def alignment(kind):
    """Return the offset of the payload of an option or a result that may hold a handle."""
    is_wide = BYTES.get(kind.kind) == 8 or (
        kind.kind != "list" and any(part and alignment(part) == 8 for part in kind.parts)
    )
    return 8 if is_wide else 4


def handles_taken(kind):
    """Yield the types of the handles in a parameter."""
    if kind.kind in ("own", "borrow"):
        yield kind
    for part in filter(None, kind.parts):
        yield from handles_taken(part)


def handles_in(kind, at=RESULT, conditions=()):
    """Yield the resource, the address and the conditions of each handle in a result."""
    parts = [] if kind is None else kind.parts
    match kind and kind.kind:
        case "own":
            yield kind.names[0], at, conditions
        case "tuple":  # of handles, or a handle and a string
            for index, part in enumerate(parts):
                yield from handles_in(part, at + 4 * index, conditions)
        case "list":  # of directories; the second one is an interpreter's own files
            for index in range(3):
                yield from handles_in(
                    parts[0], HEAP + 12 * index, [*conditions, (at + 4, 2 if index else 3, False)]
                )
        case "option":
            yield from handles_in(parts[0], at + alignment(kind), [*conditions, (at, 255, False)])
        case "result":
            step = alignment(kind)
            yield from handles_in(parts[0], at + step, [*conditions, (at, 255, True)])
            yield from handles_in(parts[1], at + step, [*conditions, (at, 255, False)])
        case "variant":
            yield from handles_in(parts[0], at + 4, [*conditions, (at, 255, True)])


def slot_of(rng, resource):
    return SLOTS + 4 * (KINDS.index(resource) * SLOTS_PER_KIND + rng.randrange(SLOTS_PER_KIND))


class InstanceType:
    """The text of an imported instance's type."""

    def __init__(self, *, numbered):
        self.numbered, self.declarations, self._named = numbered, [], {}

    def type_text(self, kind):
        texts = [part and self.type_text(part) for part in kind.parts]
        match kind.kind:
            case "own" | "borrow":
                return "u32" if self.numbered else f"({kind.kind} {self._resource(kind.names[0])})"
            case "list" | "option" | "tuple":
                return f"({kind.kind} {' '.join(texts)})"
            case "result":
                return f"(result {texts[0] or ''} {(texts[1] and f'(error {texts[1]})') or ''})"
            case "enum" | "flags":
                items = [f'"{name}"' for name in kind.names]
            case "record" | "variant":
                word = "field" if kind.kind == "record" else "case"
                items = [
                    f'({word} "{name}" {text or ""})' for name, text in zip(kind.names, texts, strict=True)
                ]
            case _:
                return kind.kind
        return self._export(
            f"t{len(self._named)}", f"({kind.kind} {' '.join(items)})", "(type {name} {text})"
        )

    def _resource(self, name):
        return self._export(name, f"${name}", "(alias outer 1 {text} (type {name}))")

    def _export(self, label, text, declaration):
        if text not in self._named:
            name = self._named[text] = f"$e{len(self._named)}"
            self.declarations.append(declaration.format(name=f"{name}d", text=text))
            self.declarations.append(f'(export "{label}" (type {name} (eq {name}d)))')
        return self._named[text]

    def add_function(self, name, signature):
        labels = ["self", *(f"p{index}" for index in range(1, 20))]
        parts = [
            f'(param "{label}" {self.type_text(kind)})'
            for label, kind in zip(labels, signature.parameters, strict=False)
        ]
        if signature.result is not None:
            parts.append(f"(result {self.type_text(signature.result)})")
        self.declarations.append(f'(export "{name}" (func {" ".join(parts)}))')


def mutated(rng, kind):
    """Return a type that differs from `kind` somewhere."""
    inner = [index for index, part in enumerate(kind.parts) if part is not None]
    if inner and rng.random() < 0.7:
        index = rng.choice(inner)
        return kind._replace(
            parts=(*kind.parts[:index], mutated(rng, kind.parts[index]), *kind.parts[index + 1 :])
        )
    if len(kind.names) > 1 and rng.random() < 0.7:
        changed = [kind.names[::-1], ("other", *kind.names[1:])] + [kind.names[:-1]] * (not kind.parts)
        return kind._replace(names=rng.choice(changed))
    return rng.choice(OTHER_TYPES)


def signature_text(signature, *, numbered):
    instance = InstanceType(numbered=numbered)
    instance.add_function("f", signature)
    return instance.declarations


class ComponentGuest:
    """A component that imports some of the host's functions.

    Args:
        rng: The source of all choices.
        interpreter: Whether it takes the place of a saved session's interpreter.
        complete: Whether it imports every function, with the right type.

    Attributes:
        wrong: The import that has the wrong type, or None.
        may_be_refused: Whether it uses types that wasmtime may reject.
    """

    def __init__(self, rng, *, interpreter=False, complete=False):
        self.interpreter, self.complete = interpreter, complete
        self.numbered = interpreter and (complete or rng.random() < 0.75)
        self.wrong, self.may_be_refused = None, False
        share = 1 if complete else rng.choice([0.4, 0.7, 1])
        self.functions = {
            (interface, name): signature
            for interface, functions in SIGNATURES.items()
            if self.numbered or interface != THREADS_INTERFACE
            for name, signature in functions.items()
            if (interface, name) in (STDIN, READ, DROP, WAIT)
            or any(handles_in(signature.result))
            or rng.random() < share
        }
        if not complete:
            self._change_imports(rng)
        self.operations = {key: FIRST_CALL + index for index, key in enumerate([*self.functions, *KINDS])}
        self.handles = {key: list(handles_in(signature.result)) for key, signature in self.functions.items()}
        self.makers = {
            kind: [key for key, made in self.handles.items() if any(each[0] == kind for each in made)]
            for kind in KINDS
        }
        self.text = self._text(rng)

    def _change_imports(self, rng):
        if rng.random() < 0.3:
            self.may_be_refused = rng.random() < 0.15
            kinds = rng.choices(NEWER_TYPES if self.may_be_refused else OTHER_TYPES, k=rng.randrange(3))
            self.functions["wasi:io/streams", "unknown"] = Signature(
                tuple(kinds), rng.choice([None, types.U64])
            )
        if rng.random() < 0.1:
            key = rng.choice(
                sorted(self.functions.keys() - {STDIN, READ, DROP, WAIT, ("wasi:io/streams", "unknown")})
            )
            parameters, result, _ = right = self.functions[key]
            index = rng.randrange(len(parameters) + 2)
            if index == len(parameters) + 1:
                result = rng.choice([None, types.U32, result and mutated(rng, result)])
            elif index == len(parameters):
                parameters = (*parameters, rng.choice(OTHER_TYPES))
            # wasmtime itself checks the first parameter of a method.
            elif index or not key[1].startswith("[method]"):
                parameters = (*parameters[:index], mutated(rng, parameters[index]), *parameters[index + 1 :])
            wrong = Signature(parameters, result)
            texts = [signature_text(each, numbered=self.numbered) for each in (right, wrong)]
            is_valid = "(borrow" not in texts[1][-1].partition("(result")[2]
            if texts[0] != texts[1] and is_valid and sum(len(flatten(kind)) for kind in parameters) <= 16:
                self.functions[key], self.wrong = wrong, self._imported_name(key[1])

    def _imported_name(self, name):
        return import_name_for_plain_handles(name) if self.numbered else name

    def _text(self, rng):
        instances, lowered, imports, calls = {}, [], [], []
        options = "(memory $memory) (realloc $realloc)"
        for index, ((interface, name), signature) in enumerate(self.functions.items()):
            instance = instances.setdefault(interface, InstanceType(numbered=self.numbered))
            instance.add_function(self._imported_name(name), signature)
            takes = [each for kind in signature.parameters for each in flatten(kind)]
            gives = [] if signature.result is None else flatten(signature.result)
            takes, gives = ([*takes, "i32"], "") if len(gives) > 1 else (takes, "".join(gives))
            source = f'(func $i{list(instances).index(interface)} "{self._imported_name(name)}")'
            lowered.append(f"(core func $f{index} (canon lower {source} {options}))")
            imports.append(f"(func $f{index} (param {' '.join(takes)}) {gives and f'(result {gives})'})")
            calls.append(call_body(f"$f{index}", takes, returns=gives))
        names = {key: f"$f{index}" for index, key in enumerate(self.functions)}
        for index, kind in enumerate(KINDS, len(imports)):
            if self.numbered:
                calls.append(call_body(names[DROP], ["i32"], returns=""))
            else:
                lowered.append(f"(core func $f{index} (canon resource.drop ${kind}))")
                imports.append(f"(func $f{index} (param i32))")
                calls.append(call_body(f"$f{index}", ["i32"], returns=""))
        declared = [
            f'(import "{name}{f"@0.2.{rng.choice([0, 0, 3, 9, 12])}" if name.startswith("wasi") else ""}" '
            f"(instance $i{index} {' '.join(instance.declarations)}))"
            for index, (name, instance) in enumerate(instances.items())
        ]
        resources = " ".join(f'(export "{kind}" (type (sub resource)))' for kind in KINDS)
        return f"""(component
          (import "wasi:io/error@0.2.99" (instance $all {resources}))
          {" ".join(f'(alias export $all "{kind}" (type ${kind}))' for kind in KINDS)}
          {" ".join(declared)}
          (core module $allocator (memory (export "memory") {PAGES}) {ALLOCATOR})
          (core instance $allocator (instantiate $allocator))
          (alias core export $allocator "memory" (core memory $memory))
          (alias core export $allocator "realloc" (core func $realloc))
          {" ".join(lowered)}
          (core module $main (import "" "memory" (memory 0))
            {" ".join(f'(import "" "{index}" {text})' for index, text in enumerate(imports))}
            {machine(calls)}
            (global $request (mut i32) (i32.const 0)) (global $outparam (mut i32) (i32.const 0))
            (func $main (export "main") (result i32)
              (call $check_memory)
              (i32.store (i32.const {first_slot("incoming-request")}) (global.get $request))
              (i32.store (i32.const {first_slot("response-outparam")}) (global.get $outparam))
              (i32.store (i32.const {NEXT_ALLOCATION}) (i32.const {SCRIPT}))
              (call {names[READ]} (call {names[STDIN]}) (i64.const {SCRIPT_BYTES}) (i32.const {RESULT}))
              (call $execute (i32.const {SCRIPT}))
              (i32.const 0))
            (func (export "handle") (param i32 i32)
              (global.set $request (local.get 0))
              (global.set $outparam (local.get 1))
              (drop (call $main)))
            {INTERPRETER_FUNCTIONS})
          (core instance $main (instantiate $main (with "" (instance (export "memory" (memory $memory))
            {" ".join(f'(export "{index}" (func $f{index}))' for index in range(len(imports)))}))))
          {self._exports(rng, options)})"""

    def _exports(self, rng, options):
        def rarely(usual, *others):
            return rng.choice(others) if rng.random() < 0.05 and not self.complete else usual

        def lift(name):
            return f'(canon lift (core func $main "{name}") {options})'

        if not self.interpreter:
            if (returned := rarely("(result)", "u32", "bool")) != "(result)":
                self.may_be_refused = True
            return f"""(func $run (result {returned}) {lift("main")})
              (instance $cli (export "{rarely("run", "other")}" (func $run)))
              (export "wasi:cli/run@0.2.0" (instance $cli))
              (func $handle (param "a" (own $incoming-request)) (param "b" (own $response-outparam))
                {lift("handle")})
              (instance $web (export "handle" (func $handle)))
              (export "wasi:http/incoming-handler@0.2.0" (instance $web))"""
        status = rarely("(option (tuple u32 bool))", "(option (tuple char u8))", "(tuple u32 bool)", "string")
        pairs = "(list (tuple string string))"
        return f"""
          (func (export "load") (param "a" {pairs}) (param "b" string) (param "c" string) {lift("load")})
          (func (export "run") (param "a" string) (param "b" (list string)) (param "c" {pairs})
            (param "d" string) (result {status}) {lift("run")})
          (func (export "go-on") (result {status}) {lift("go-on")})
          (func (export "{rarely("run-thread", "other")}") (param "a" u32) {lift("run-thread")})"""

    # --- scripts ---
    def script(self, rng, port):
        script, wildness = Script(), rng.choice([0, 0, 0.003, 0.03])
        keys = list(self.functions)
        # Drawing from a few interfaces makes long sequences on one kind of resource likely.
        interfaces = {
            "wasi:io/streams",
            *rng.choices([interface for interface, _ in keys], k=rng.choice([1, 2, 6])),
        }
        if self.numbered and rng.random() < 0.5:
            interfaces.add(THREADS_INTERFACE)
        if HTTP in interfaces:
            interfaces.add(SEND[0])
        if {"wasi:filesystem/types", HTTP} & interfaces or rng.random() < 0.3:
            interfaces.add("wasi:io/poll")
        favourites = [key for key in keys if key[0] in interfaces]
        favourites = rng.sample(favourites, min(len(favourites), rng.choice([10, 30, 200])))
        if MEMORY_CALL in self.functions and rng.random() < 0.6:  # one function stands for a whole table
            favourites += [MEMORY_CALL] * len(favourites)
        self._entries, self._made = [], Counter()
        # Random calls rarely combine valid handles with a huge string, so some scripts begin with one.
        takers = [
            key for key in keys if any(each.kind == "string" for each in self.functions[key].parameters)
        ]
        flooded = rng.choice(takers) if takers and rng.random() < 0.1 else None
        for _ in range(rng.choice([1, 1, 3])):  # the main thread's part, and then those of other threads
            self._entries.append(script.next_address())
            if flooded and len(self._entries) == 1:
                self._provide(rng, script, flooded, port, depth=3)
                self._call(rng, script, flooded, 0, port, huge=True)
            if interfaces & {"wasi:sockets/tcp", "wasi:io/poll"} and rng.random() < 0.6:
                self._connect_on_loopback(script, port)
            if HTTP in interfaces and rng.random() < 0.7:
                self._send_request(rng, script)
            for _ in range(rng.choice([10, 40, 100])):
                if script.is_full:
                    break
                choice = rng.random()
                if choice < 0.02:
                    script.add(GROW, rng.choice([0, 1, 17, 260, 300]))
                elif choice < 0.07:
                    self._drop(rng, script, wildness)
                elif choice < 0.07 + wildness:
                    script.store(FORCED_ALLOCATION, edge(rng, 32))
                    script.store(ALLOCATOR_MODE, rng.choice([0, 1, 1, 2]))
                else:
                    key = rng.choice(favourites)
                    self._provide(rng, script, key, port, depth=3)
                    self._call(rng, script, key, wildness, port)
            if not script.is_full and rng.random() < 0.3:  # an interpreter becomes idle, or exits with a code
                script.store(RESULT + 128, rng.choice([0, 0, 1, 1, 2]))
            script.add(END)
        # A thread's argument is the address of its instructions, which are known only now.
        for instruction in script.instructions:
            if instruction[0] == self.operations.get((THREADS_INTERFACE, "spawn")):
                instruction[1] = rng.choice(self._entries[1:] or [script.next_address()])
        return script.assemble()

    def hoard(self, rng, port):
        """Return a script that keeps creating one kind of resource and using it, and then waits."""
        script, self._made = Script(), Counter()
        kind = rng.choice([kind for kind in KINDS if self.makers[kind]])
        others = [key for key in self.functions if key[1] not in (*ENDING, "spawn")]
        users = [key for key in others if types.borrow(kind) in self.functions[key].parameters]
        keys = [rng.choice(self.makers[kind]), rng.choice(users or others), rng.choice(others)][
            : rng.choice([1, 2, 2, 3])
        ]
        if MEMORY_CALL in self.functions and rng.random() < 0.3:
            keys = [MEMORY_CALL] * len(keys)
            self._provide(rng, script, self.makers["directory-entry-stream"][0], port, depth=3)
        for key in keys:
            self._provide(rng, script, key, port, depth=3)
        script.repeat(9000 // len(keys) ** 2, lambda: [self._call(rng, script, key, 0, port) for key in keys])
        script.add(self.operations[WAIT], 0, 0, 0)
        return script.assemble()

    def _connect_on_loopback(self, script, port):
        """Fill the slots with a listener and both ends of a connection, which random calls rarely achieve."""
        if not script.has_space_for(80) or any(
            key not in self.functions or self._imported_name(key[1]) == self.wrong for key in LOOPBACK_CALLS
        ):
            return
        network, create, bind, *listen, connect, finish, accept = LOOPBACK_CALLS
        server, client = (Slot(first_slot("tcp-socket") + 4 * index) for index in (2, 1))
        address = Slot(first_slot("network")), 0, port, 127, 0, 0, 1, *[0] * 6
        for index, key, *operands in [
            *((0, network), (2, create, 0), (0, bind, server, *address)),
            *((0, key, server) for key in listen),
            *((1, create, 0), (0, connect, client, *address), (1, finish, client), (0, accept, server)),
        ]:
            self._call_with(script, key, operands, index)
        self._made.update(("network", "tcp-socket", "input-stream", "output-stream"))

    def _call_with(self, script, key, operands, index=0):
        script.add(self.operations[key], *operands, RESULT)
        for resource, at, conditions in self.handles[key]:
            script.only_if(conditions, partial(script.add, COPY, first_slot(resource) + 4 * index, at, 4))

    def _send_request(self, rng, script):
        """Send a request that the grant permits, which random calls rarely achieve."""
        fields, request, future = (
            Slot(first_slot(name)) for name in ("fields", "outgoing-request", "future-incoming-response")
        )
        method = "[method]outgoing-request."
        steps = [
            ((HTTP, "[constructor]fields"),),
            ((HTTP, "[constructor]outgoing-request"), fields),
            ((HTTP, f"{method}set-scheme"), request, 1, 0, 0, 0),
            ((HTTP, f"{method}set-authority"), request, 1, script.put(HTTP_HOST), len(HTTP_HOST)),
            ((HTTP, f"{method}set-method"), request, rng.choice([0, 0, 1, 2]), 0, 0),
            *[((HTTP, f"{method}body"), request)] * rng.randrange(2),
            (SEND, request, 0, 0),
            (WAIT, 0, 1, 30_000_000),
            ((HTTP, "[method]future-incoming-response.get"), future),
        ]
        if not script.has_space_for(60) or any(
            key not in self.functions or self._imported_name(key[1]) == self.wrong for key, *_ in steps
        ):
            return
        for key, *operands in steps[: rng.choice([-2, None, None])]:
            needed = [(int(each), -1, False) for each in operands if isinstance(each, Slot)]
            script.only_if(needed, partial(self._call_with, script, key, operands))
        for slot in (fields, request):
            script.store(int(slot), 0)
        self._made.update(("future-incoming-response", "incoming-response"))

    def _provide(self, rng, script, key, port, depth):
        """Add calls that create the handles that a function takes, unless the script has probably done so."""
        for handle in (each for kind in self.functions[key].parameters for each in handles_taken(kind)):
            resource = handle.names[0]
            if handle.kind == "own":  # earlier calls have used up the others
                self._made[resource] = 0
            if resource == "descriptor" and not self._made["directory"]:
                self._made["directory"] += 1
                self._call(rng, script, DIRECTORIES, 0, port)
            if (
                depth
                and key != OPEN
                and self.makers.get(resource)
                and rng.random() < 0.6 ** self._made[resource]
            ):
                self._made[resource] += 1
                maker = OPEN if resource == "descriptor" else rng.choice(self.makers[resource])
                if maker[1].endswith("finish-connect") and CONNECT in self.functions:
                    self._provide(rng, script, CONNECT, port, depth - 1)
                    self._call(rng, script, CONNECT, 0, port)
                    script.add(self.operations[WAIT], 0, 1, 30_000_000)
                else:
                    self._provide(rng, script, maker, port, depth - 1)
                self._call(rng, script, maker, 0, port)

    def _drop(self, rng, script, wildness):
        kind = rng.choice(KINDS)
        slot = slot_of(rng, kind)

        def emit():
            script.add(self.operations[kind], Slot(slot))
            if rng.random() > 10 * wildness:  # otherwise the handle is stale
                script.store(slot, 0)

        script.only_if([(slot, -1, False)], emit)

    def _call(self, rng, script, key, wildness, port, *, huge=False):
        if script.is_full or ((key == DROP or key[1] in ENDING) and rng.random() < 0.9):
            return
        if key == MEMORY_CALL and key[1] != self.wrong and rng.random() < 0.97:
            self._call_in_memory(rng, script, wildness, port)
            return
        signature, needed = self.functions[key], []
        arguments = Arguments(rng, script, wildness, port, needed, at_path="-at" in key[1], huge=huge)
        operands = [each for kind in signature.parameters for each in arguments.flat(kind)]

        if key[1] == "call-object" and key[1] != self.wrong and rng.random() < 0.8:
            operands[1:3] = script.put(b"echo"), 4

        def emit():
            script.add(self.operations[key], *operands, edge(rng, 32) if rng.random() < wildness else RESULT)
            for slot in arguments.given_away if rng.random() > 10 * wildness else ():  # or they are stale
                script.store(slot, 0)
            if key[1] != self.wrong:
                for index, (resource, address, conditions) in enumerate(self.handles[key]):
                    slot = slot_of(rng, resource) if rng.random() < 0.4 else first_slot(resource)
                    slot = DIRECTORY_SLOTS[index] if key == DIRECTORIES else slot
                    script.only_if(conditions, partial(script.add, COPY, slot, address, 4))

        script.only_if([(slot, -1, False) for slot in needed[:4]], emit)

    def _call_in_memory(self, rng, script, wildness, port):
        """Add a request for one of the operations of `memory-call`."""
        number, (name, operation) = rng.choice(
            [*enumerate(OPERATIONS.items()), (0, ("open", OPERATIONS["open"]))]
        )
        resource, needed = operation.resource or rng.choice(KINDS), []
        takes_handle = (
            key for key, each in self.functions.items() if types.borrow(resource) in each.parameters
        )
        if (user := next(takes_handle, None)) is not None:
            self._provide(rng, script, user, port, depth=3)
        if not script.has_space_for(20):
            return

        def address(usual):
            return edge(rng, 32) if rng.random() < wildness else usual

        arguments = Arguments(
            rng, script, wildness, port, needed, at_path="path" in operation.arguments, huge=False
        )
        (handle,) = arguments.flat(types.borrow(resource))
        words = []
        for each in operation.arguments:
            words += [address(HEAP)] if each == "buffer" else arguments.flat(MEMORY_ARGUMENTS[each])
        words = [word % 2**32 for word in (*words, *[0] * 5)[:5]]
        last = address(DESCRIPTION_ADDRESS) if name == "open" else rng.choice([0, 0, 100, edge(rng, 64)])
        request = REQUEST.pack(address(number), address(RESULT), handle % 2**32, *words, last)

        def emit():
            script.add(COPY, REQUEST_ADDRESS, script.put(request), REQUEST.size)
            if isinstance(handle, Slot):
                script.add(COPY, REQUEST_ADDRESS + 8, int(handle), 4)
            script.store(RESULT, 1)
            script.add(self.operations[MEMORY_CALL], address(REQUEST_ADDRESS))
            if name == "open":
                keep = partial(script.add, COPY, first_slot("descriptor"), RESULT + 4, 4)
                script.only_if([(RESULT, 255, True)], keep)
            elif name == "drop" and isinstance(handle, Slot) and rng.random() > 10 * wildness:
                script.store(int(handle), 0)

        script.only_if([(slot, -1, False) for slot in needed], emit)


def first_slot(resource):
    return SLOTS + 4 * KINDS.index(resource) * SLOTS_PER_KIND


class Arguments:
    """Chooses the arguments of one call. `needed` collects the slots that must hold a handle."""

    def __init__(self, rng, script, wildness, port, needed, *, at_path, huge):
        self.rng, self.script, self.wildness, self.port, self.needed = rng, script, wildness, port, needed
        self.at_path, self.huge, self.given_away = at_path, huge, []

    def _is_wild(self):
        return self.rng.random() < self.wildness

    def flat(self, kind):
        rng = self.rng
        match kind.kind:
            case "own" | "borrow":
                if self._is_wild():
                    return [rng.choice([edge(rng, 32), Slot(slot_of(rng, rng.choice(KINDS)))])]
                resource = kind.names[0]
                if resource == "descriptor" and rng.random() < (0.75 if self.at_path else 0.15):
                    self.needed.append(rng.choice([DIRECTORY_SLOTS[0], *DIRECTORY_SLOTS]))
                else:
                    self.needed.append(slot_of(rng, resource) if rng.random() < 0.3 else first_slot(resource))
                self.given_away += self.needed[-1:] if kind.kind == "own" else []
                return [Slot(self.needed[-1])]
            case "string" | "list":
                return [edge(rng, 32), edge(rng, 32)] if self._is_wild() else self._sequence(kind)
            case "tuple" if len(kind.parts) in FIXED_ADDRESSES:
                return list(rng.choice(FIXED_ADDRESSES[len(kind.parts)]))
            case "record" if "port" in kind.names:
                return [
                    rng.choice([self.port, self.port, 0]),
                    *(each for part in kind.parts[1:] for each in self.flat(part)),
                ]
            case "tuple" | "record":
                return [each for part in kind.parts for each in self.flat(part)]
            case "variant" | "option" | "result":
                cases = (None, *kind.parts) if kind.kind == "option" else kind.parts
                index = rng.randrange(len(cases))
                payload = [] if cases[index] is None else self.flat(cases[index])
                return [len(cases) if self._is_wild() else index, *payload, *[0] * len(flatten(kind))][
                    : len(flatten(kind))
                ]
            case "enum":
                return [rng.randrange(len(kind.names) + self._is_wild())]
            case "flags":
                usual = 3 if "write" in kind.names else 1  # read and write; create; follow links
                return [rng.choice([0, 1, usual, usual, usual, rng.randrange(1 << len(kind.names))])]
        if kind.limit and not kind.shortens and rng.random() < 0.95:
            return [rng.choice([0, 1, 100, kind.limit])]
        return [rng.choice([0, 1, 100, 1000, edge(rng, 8 * BYTES.get(kind.kind, 4))])]

    def _sequence(self, kind):
        rng, script = self.rng, self.script
        if kind.kind == "list" and kind.parts[0].kind == "borrow":
            count = rng.choice([1, 1, 2, 3]) if rng.random() < 0.98 else rng.choice([0, kind.limit + 1])
            self.needed.append(first_slot(kind.parts[0].names[0]))
            return [self.needed[-1], min(count, 1) if rng.random() < 0.8 else count]
        if kind.kind == "list" and kind.parts[0].kind in ("tuple", "list") and rng.random() < 0.9:
            items = [each for _ in range(rng.randrange(4)) for each in self.flat(kind.parts[0])]
            content = struct.pack(f"<{len(items)}I", *items)
            return [script.put(content), len(items) // len(flatten(kind.parts[0]))]
        if self.huge or rng.random() < 0.04:  # at the limit, beyond it, or beyond any buffer of the host
            limit = min(kind.limit, 20 << 20)
            size = rng.choice([limit - 1, limit, limit + 1, limit + 2, 2 * limit + 1, 20 << 20])
            size = min(20 << 20 if self.huge else size, 20 << 20 if kind.kind == "string" else 300_000)
            if SPARE + size > PAGES * PAGE:
                script.add(GROW, size // PAGE)
            script.add(FILL, SPARE, rng.choice(b"a/.x0"), size)
            return [SPARE, size]
        if kind.kind == "list":
            size = rng.choice([0, 1, 10, 300])
            content = rng.choice([rng.randbytes(size), b"1" * size])  # the second is a valid header value
        elif kind.form == "encoded":
            content = rng.choice(
                [b"text.", b".", b"00ffx", b"x", b"a\n" * 100 + b"."] * 20 + [b"", b"zzx", b"0x", b"text"]
            )
        elif kind.form != "text":
            content = rng.choice(
                ["", "text", "é\0ÿ", "\0" * 8, "\0\0\0\0\1\0\0\0" + "\0" * 8] * 20 + ["€"]
            ).encode()
        elif kind.limit == SIGNATURES["ww:guest/host"]["code"].parameters[0].limit and rng.random() < 0.25:
            content = (
                rng.choice(["", "", "", "", "file/", "tmp/a/"]) + COMMAND_PREFIX + rng.choice(COMMANDS)
            ).encode()
        else:
            content = rng.choice(rng.choice([LIKELY_PATHS, [*PATHS, "localhost"]])).encode()
        return [script.put(content), len(content)]


ALLOCATOR = f"""(func (export "realloc") (param i32 i32 i32 i32) (result i32) (local $at i32)
    (if (i32.eq (i32.load (i32.const {ALLOCATOR_MODE})) (i32.const 1))
      (then (drop (memory.grow (i32.const 130)))))
    (if (i32.eq (i32.load (i32.const {ALLOCATOR_MODE})) (i32.const 2))
      (then (return (i32.load (i32.const {FORCED_ALLOCATION})))))
    (local.set $at (i32.load (i32.const {NEXT_ALLOCATION})))
    (if (i32.eqz (local.get $at)) (then (local.set $at (i32.const {HEAP}))))
    (i32.store (i32.const {NEXT_ALLOCATION})
      (i32.and (i32.const -8) (i32.add (i32.const 7) (i32.add (local.get $at) (local.get 3)))))
    (local.get $at))"""
"""A bump allocator. A script can make it grow the memory during a host call, or return any address."""

INTERPRETER_FUNCTIONS = f"""
    (func (export "load") (param i32 i32 i32 i32 i32 i32) (i32.store (i32.const {NEXT_ALLOCATION}) (i32.const
    0))) (func (export "run") (param i32 i32 i32 i32 i32 i32 i32 i32) (result i32)
      (i32.store (i32.const {NEXT_ALLOCATION}) (i32.const 0))
      (i32.store8 (i32.const {RESULT + 128}) (i32.const 0))
      (drop (call $main))
      (i32.const {RESULT + 128}))
    (func (export "go-on") (result i32)
      (call $execute (i32.const {SCRIPT}))
      (i32.store (i32.const {RESULT + 128}) (i32.const 1))
      (i32.const {RESULT + 128}))
    (func (export "run-thread") (param i32) (call $execute (local.get 0)))"""


def interpreter_image(rng):
    """Return a memory image in which the host finds what it looks for in CPython's."""
    image = bytearray(PAGES * PAGE)
    runtime = 0x90000
    table = [0] * 94
    table[0], table[2], table[4], table[8] = 0x030E << 16, 4096, 1024, 0
    table[88] = rng.choice([0, 0, PAGES * PAGE - runtime - 1032 - 4])
    image[runtime : runtime + 760] = b"xdebugpy" + struct.pack("<94Q", *table)
    image[runtime + 1024 : runtime + 1032] = struct.pack("<II", runtime + 1028, runtime + 1032)
    image[runtime + 3000 : runtime + 3012] = struct.pack("<iii", -1, 1, 0)
    printed = rng.choice([0xA0000, PAGES * PAGE - 16384, SPARE, HEAP + 16, SCRIPT + 16])
    image[printed : printed + 24] = b"wetware's printed bytes\n"
    return bytes(image)
