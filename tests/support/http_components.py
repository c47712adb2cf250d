"""Small components in text form that use wasi:http. Their imports are generated from the host's table."""

import importlib.util
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from wetware.wasm.wasi2.http.signatures import ERROR_CODE
from wetware.wasm.wasi2.signatures import RESOURCES, SIGNATURES

if importlib.util.find_spec("component_guests") is None:
    sys.path.append(str(Path(__file__).parents[1] / "fuzz"))

from component_guests import InstanceType, flatten

ISOLATIONS = ["shared", *(pytest.param(mode, marks=pytest.mark.slow) for mode in ("process", "account"))]
FIRST_ERROR = 100
"""The exit code for the first case of `error-code`."""
FILLER = 0x10000
"""The address of 64 KiB of the letter x."""
_FUNCTIONS = {
    name.rpartition("]")[2]: (interface, name)
    for interface, functions in SIGNATURES.items()
    for name in functions
}


def error_of(code):
    """Return the case of `error-code` that an exit code stands for, or the code itself."""
    return ERROR_CODE.names[code - FIRST_ERROR] if code >= FIRST_ERROR else code


class Area(int):
    """The address of a result in memory."""

    def word(self, offset):
        return f"(i32.load (i32.const {self + offset}))"

    def byte(self, offset=0):
        return f"(i32.load8_u (i32.const {self + offset}))"

    @property
    def handle(self):
        return self.word(4)

    def text(self, offset):
        return self.word(offset), self.word(offset + 4)


class Code:
    """The body of one function. In a handler, `REQUEST` and `OUTPARAM` are its parameters."""

    REQUEST, OUTPARAM = "(local.get 0)", "(local.get 1)"

    def __init__(self):
        self.lines, self._imports, self._data, self._next = [], {}, b"", 1024
        self._own_import = ""

    def __call__(self, name, *arguments):
        """Call a host function. Bytes become two operands, and missing operands are zero."""
        interface, full = _FUNCTIONS[name]
        signature = SIGNATURES[interface][full]
        takes = [each for kind in signature.parameters for each in flatten(kind)]
        gives = [] if signature.result is None else flatten(signature.result)
        given = [part for each in arguments for part in (self.put(each) if type(each) is bytes else [each])]
        operands = [
            each if type(each) is str else f"({kind}.const {each})"
            for kind, each in zip(takes, given + [0] * len(takes), strict=False)
        ]
        area, self._next = Area(self._next), self._next + 64
        if len(gives) > 1:
            takes, gives, operands = [*takes, "i32"], [], [*operands, f"(i32.const {area})"]
        self._imports[name] = f"(param {' '.join(takes)}) (result {' '.join(gives)})"
        call = f"(call ${name} {' '.join(operands)})"
        self.lines.append(f"({gives[0]}.store (i32.const {area}) {call})" if gives else call)
        return area.word(0) if gives else area

    def put(self, content):
        self._data += content
        return 0x8000 + len(self._data) - len(content), len(content)

    def drop(self, resource, handle):
        self._imports[f"drop-{resource}"] = "(param i32)"
        self.lines.append(f"(call $drop-{resource} {handle})")

    @contextmanager
    def when(self, condition):
        self.lines.append(f"(if {condition} (then")
        yield
        self.lines.append("))")

    @contextmanager
    def repeat(self, times=-1):
        """Repeat a block, by default until `(br $done)`."""
        counter, self._next = Area(self._next), self._next + 8
        self.lines.append(f"(i32.store (i32.const {counter}) (i32.const {times})) (block $done (loop $again")
        yield
        self.lines.append(f"(i32.store (i32.const {counter}) (i32.sub {counter.word(0)} (i32.const 1)))")
        self.lines.append(f"(br_if $again {counter.word(0)})))")

    # --- common steps
    def exit_with_error(self, case):
        self("exit-with-code", f"(i32.add {case} (i32.const {FIRST_ERROR}))")

    def write(self, stream, *content):
        return self("output-stream.blocking-write-and-flush", stream, *content)

    def copy(self, message, kind, stream):
        """Copy the body of a request or a response to a stream. Exit with its error code if it fails."""
        body = self(f"incoming-{kind}.consume", message).handle
        source = self("incoming-body.stream", body).handle
        with self.repeat():
            got = self("input-stream.blocking-read", source, 60_000)
            with self.when(got.byte()):
                self.lines.append(f"(br_if $done {got.byte(4)})")
                self.exit_with_error(self("http-error-code", got.word(8)).byte(8))
            self.write(stream, *got.text(4))

    def fields(self, headers):
        fields = self("fields")
        for name, value in headers:
            self("fields.append", fields, name, value)
        return fields

    def begin_response(self, headers=(), *, send=True):
        """Return the response, its body and its stream."""
        response = self("outgoing-response", self.fields(headers))
        body = self("outgoing-response.body", response).handle
        stream = self("outgoing-body.write", body).handle
        if send:
            self("response-outparam.set", self.OUTPARAM, 0, response)
        return response, body, stream

    def finish(self, body, stream):
        self.drop("output-stream", stream)
        return self("outgoing-body.finish", body)

    def request(self, path=b"/", *, https=False, host=b"api.test", headers=()):
        request = self("outgoing-request", self.fields(headers))
        self("outgoing-request.set-scheme", request, 1, int(https))
        self("outgoing-request.set-authority", request, 1, host)
        self("outgoing-request.set-path-with-query", request, 1, path)
        return request

    def send(self, request, **timeouts):
        """Send a request, and return its future. Exit with its error code if it fails."""
        options = self("request-options")
        for name, seconds in timeouts.items():
            self(f"request-options.set-{name.replace('_', '-')}-timeout", options, 1, int(seconds * 1e9))
        sent = self("handle", request, 1, options)
        with self.when(sent.byte()):
            self.exit_with_error(sent.byte(8))
        return sent.word(8)

    def response(self, future):
        """Wait for a response, and return it. Exit with its error code if it fails."""
        self("pollable.block", self("future-incoming-response.subscribe", future))
        got = self("future-incoming-response.get", future)
        with self.when(got.byte(16)):
            self.exit_with_error(got.byte(24))
        return got.word(24)

    # --- the component
    def command(self):
        return self._component("wasi:cli/run", "run", "(result (result))", "(result i32)", "(i32.const 0)")

    def plugin(self):
        return self._component("test:plugin/tasks", "run", "", "", "")

    def import_counter(self):
        """Return a call of the capability `counter`."""
        self._own_import = (
            '(import "counter" (func $counter (result u32))) (core func $count (canon lower (func $counter)))'
        )
        self._imports["count"] = "(result i32)"
        return "(call $count)"

    def handler(self):
        takes = '(param "request" (own $incoming-request)) (param "out" (own $response-outparam))'
        return self._component("wasi:http/incoming-handler", "handle", takes, "(param i32 i32)", "")

    def _component(self, exported, function, signature, core_signature, last):
        instances, lowered = {}, []
        for name in (each for each in self._imports if each != "count"):
            if name.startswith("drop-"):
                lowered.append(f"(core func ${name} (canon resource.drop ${name.removeprefix('drop-')}))")
                continue
            interface, full = _FUNCTIONS[name]
            instance = instances.setdefault(interface, InstanceType(numbered=False))
            instance.add_function(full, SIGNATURES[interface][full])
            options = "(memory $memory) (realloc $realloc)"
            lowered.append(f'(core func ${name} (canon lower (func ${interface} "{full}") {options}))')
        imports = [
            f'(import "{name}{"@0.2.0" * name.startswith("wasi")}" '
            f"(instance ${name} {' '.join(each.declarations)}))"
            for name, each in instances.items()
        ]
        kinds, data = sorted(RESOURCES), "".join(f"\\{byte:02x}" for byte in self._data)
        return f"""(component
          (import "wasi:io/error@0.2.99" (instance $all
            {" ".join(f'(export "{kind}" (type (sub resource)))' for kind in kinds)}))
          {" ".join(f'(alias export $all "{kind}" (type ${kind}))' for kind in kinds)}
          {" ".join(imports)} {self._own_import}
          (core module $heap (memory (export "memory") 4)
            (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 0x20000)))
          (core instance $heap (instantiate $heap))
          (alias core export $heap "memory" (core memory $memory))
          (alias core export $heap "realloc" (core func $realloc))
          {" ".join(lowered)}
          (core module $main (import "" "memory" (memory 0))
            {" ".join(f'(import "" "{name}" (func ${name} {kind}))' for name, kind in self._imports.items())}
            (data (i32.const 0x8000) "{data}")
            (func (export "main") {core_signature}
              (memory.fill (i32.const {FILLER}) (i32.const 120) (i32.const 0x10000))
              {" ".join(self.lines)} {last}))
          (core instance $main (instantiate $main (with "" (instance (export "memory" (memory $memory))
            {" ".join(f'(export "{name}" (func ${name}))' for name in self._imports)}))))
          (func $main {signature} (canon lift (core func $main "main")))
          (instance $exported (export "{function}" (func $main)))
          (export "{exported}@0.2.0" (instance $exported)))""".encode()
