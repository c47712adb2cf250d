"""Generates core modules, and scripts for them, from the tables of WASI 0.1 and `ww_posix`."""

import struct

from guest_machine import (
    COPY,
    FILL,
    FIRST_CALL,
    GROW,
    HEAP,
    PAGE,
    PATHS,
    RESULT,
    SCRIPT,
    SCRIPT_BYTES,
    SLOTS,
    Script,
    Slot,
    call_body,
    edge,
    machine,
)

from wetware.wasm.common import abi
from wetware.wasm.posix.calls import table

RESERVED_NAMES = ["ww:written", "ww:written", "ww:start", "ww:refused-descriptors", "t", "list"]
TAKE_RIGHTS = ("path_open", "fd_fdstat_set_rights")
OUTPUT = RESULT + 64
"""Where calls usually put their results."""
PARAMETERS = abi.PARAMETERS | table.PARAMETERS
ENDING = ("proc_exit", "proc_kill", "proc_exec", "sig_alarm")
OPENING = ("path_open", "sock_accept", "file_open", "fd_pipe", "fd_dup")
SANDBOX_PATHS = [
    "/tmp/guest",
    "/tmp/script",
    "/dev/fd/3",
    "/dev/stdout",
    "/dev/zero",
    "/data/link",
    "/bin",
    "/tmp",
]


class ModuleGuest:
    """A core module that imports some of the host's functions; with `posix`, those of a subprocess.

    Attributes:
        wrong: The import that has the wrong type, or None.
    """

    def __init__(self, rng, *, posix=False):
        self.posix = posix
        share = rng.choice([0.2, 0.6, 1])
        self.names = [
            name
            for name in (PARAMETERS if posix else abi.PARAMETERS)
            if name in ("fd_read", "fd_write") or rng.random() < share
        ]
        self.pages = rng.choice([2, 2, 17, 40])
        self.wide = rng.random() < 0.15
        self.wrong = rng.choice(sorted(set(self.names) - {"fd_read"})) if rng.random() < 0.04 else None
        imports, calls = [], []
        for name in self.names:
            kinds = ["i64" if letter == "l" else "i32" for letter in abi.signature(PARAMETERS[name])]
            returns = "" if name == "proc_exit" else "i32"
            if name == self.wrong:
                kinds, returns = rng.choice(
                    [([*kinds, "i64"], returns), (["f64", *kinds[1:]], returns), (kinds, "i64")]
                )
            declared = f"(param {' '.join(kinds)}) {returns and f'(result {returns})'}"
            module = abi.MODULE_NAME if name in abi.PARAMETERS else table.MODULE_NAME
            imports.append(f'(import "{module}" "{name}" (func ${name} {declared}))')
            calls.append(call_body(f"${name}", kinds, returns=returns, wide=self.wide))
        exports = ""
        if rng.random() < 0.35:
            item = rng.choice(
                ["memory 0", "memory 0", "memory 0", "func $check_memory", "global 0", "table 0"]
            )
            exports = f'(export "{rng.choice(RESERVED_NAMES)}" ({item}))'
        index, maximum = "i64" if self.wide else "i32", rng.choice(["", "", "", self.pages, 1000])
        entry = rng.choice(
            ['(start $main) (func (export "_start"))', *['(export "_start" (func $main))'] * 9]
        )
        if posix:  # a forked child repeats the script, and so forks again
            child = f"(call $execute (i32.const {SCRIPT}))"
            entry += f'(func (export "{table.CHILD_EXPORT}") {rng.choice(["(param i32)", *[child] * 9])})'
        self.text = f"""(module {" ".join(imports)}
          (memory (export "memory") {index} {self.pages} {maximum}) (global (mut i32) (i32.const 1))
          {rng.choice(["", "", "", "(memory 1)"])} {exports} {machine(calls, wide=self.wide)}
          (func $main
            (call $check_memory)
            (i64.store ({index}.const 0) (i64.const {SCRIPT | SCRIPT_BYTES << 32}))
            (drop (call $fd_read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))
            (call $execute (i32.const {SCRIPT})))
          {entry})"""

    def script(self, rng, _port):
        script, wildness = Script(), rng.choice([0, 0.003, 0.03, 0.2])
        favourites = rng.sample(self.names, min(len(self.names), rng.choice([3, 8, 50])))
        while not script.is_full and rng.random() < 0.995:
            choice = rng.random()
            if choice < 0.04:
                script.add(GROW, rng.choice([0, 1, 1, 17, 260, 300, 70_000 if self.wide else 2]))
            elif choice < 0.06:
                script.add(FILL, rng.choice([0, OUTPUT, HEAP]), rng.randrange(256), rng.choice([8, 64, 1000]))
            elif choice < 0.12:  # enough short lines to start output buffering
                line = script.put(struct.pack("<II", script.put(b"line\n"), 5))
                for _ in range(rng.randrange(1, 7)):
                    script.add(
                        FIRST_CALL + self.names.index("fd_write"), rng.choice([1, 1, 2]), line, 1, OUTPUT
                    )
            else:
                self._call(rng, script, rng.choice(favourites), wildness)
        return script.assemble()

    def hoard(self, rng, _port):
        """Return a script that repeats a few calls, and then waits until its output is read."""
        script, names = Script(), [name for name in self.names if name not in ENDING]
        chosen = [rng.choice([name for name in names if name in OPENING] or names), *rng.choices(names, k=2)]
        script.repeat(3000, lambda: [self._call(rng, script, name, 0) for name in chosen])
        page = script.put(struct.pack("<II", 0, PAGE))
        script.repeat(100, lambda: script.add(FIRST_CALL + self.names.index("fd_write"), 1, page, 1, OUTPUT))
        return script.assemble()

    def _call(self, rng, script, name, wildness):
        if name == "proc_exit" and rng.random() < 0.9:
            return
        operands, count = [], 0
        for kind in PARAMETERS[name]:
            match kind:
                case "fd" if self.posix and rng.random() < (0.7 if "path" in PARAMETERS[name] else 0.2):
                    value = (
                        table.WORKING_DIRECTORY
                        if "path" in PARAMETERS[name]
                        else rng.choice([0, 1, 1023, 1024])
                    )
                case "strings":
                    strings = rng.choice([b"", b"guest\0", b"A=1\0=\0\0\xff\0", b"unterminated"])
                    value, count = script.put(strings), len(strings)
                case "pid" | "signal" | "mode" | "open_flags":
                    value = _posix_number(rng, kind)
                case "fd":
                    value = rng.choice(
                        [Slot(SLOTS + 4 * rng.randrange(3)), 3, 3, 4, rng.randrange(8), 1 << 20]
                    )
                case "path":
                    path = rng.choice(SANDBOX_PATHS if self.posix and rng.random() < 0.3 else PATHS).encode()
                    value, count = script.put(path), len(path)
                case "vectors":
                    count = rng.choice([0, 1, 1, 2, 5])
                    vectors = [(self._pointer(rng, wildness), edge(rng, 32) if rng.random() < 0.2 else 50)]
                    value = script.put(b"".join(struct.pack("<II", *each) for each in vectors * count))
                case "subscriptions":
                    count = rng.choice([1, 2, 5])
                    value = script.put(b"".join(_subscription(rng) for _ in range(count)))
                case "pointer":
                    value, count = self._pointer(rng, wildness), rng.choice([0, 24, 100, 1000])
                case "length" | "vector_count" | "subscription_count":
                    value = count
                case "wide":
                    value = (
                        rng.choice([0, 2, 66])
                        if name in TAKE_RIGHTS
                        else rng.choice([0, 0, 100, edge(rng, 64)])
                    )
                case "number":
                    value = rng.randrange(16 if name == "path_open" and len(operands) == 4 else 2)
                case _:
                    raise AssertionError(f"the fuzzer does not know parameters of the kind {kind}")
            operands.append(edge(rng, 64) if rng.random() < wildness else value)
        script.add(FIRST_CALL + self.names.index(name), *operands)
        if name in OPENING:
            script.only_if(
                [(RESULT, 0xFFFF, True)], lambda: script.add(COPY, SLOTS + 4 * rng.randrange(3), OUTPUT, 4)
            )

    def _pointer(self, rng, wildness):
        if rng.random() < wildness:
            return (
                (self.pages + rng.choice([0, 0, 1, 17, 260])) * PAGE - rng.choice([0, 1, 3, 4, 8, 63])
            ) % 2**32
        return rng.choice([OUTPUT, OUTPUT, OUTPUT, HEAP]) + (rng.random() < wildness)


def _posix_number(rng, kind):
    if kind == "open_flags":
        flags = (0o100, 0o100, 0o100, 0o200, 0o1000, 0o2000, 0o4000, 0o200000, 0o400000, 0o2000000)
        return rng.randrange(4) + sum({flag for flag in flags if rng.random() < 0.2})
    choices = {
        "pid": [0, -1, 1, 42, 43, 44, 45, -43, -44],
        "signal": [0, 0, 9, 13, 15, 17, 17, 19, 64, 65],
        "mode": [0, 0o644, 0o755, 0o177777],
    }
    return rng.choice(choices[kind])


def _subscription(rng):
    tag, target = rng.choice([0, 0, 0, 1, 2, 3, 255]), rng.choice([0, 1, 1, 2, 3, 4, edge(rng, 32)])
    timeout = rng.choice([0, 0, 1000, 1000, edge(rng, 64)])
    return struct.pack("<QB7xI4xQQH6x", edge(rng, 64), tag, target, timeout, edge(rng, 64), rng.randrange(3))
