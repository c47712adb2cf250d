"""The small machine inside every generated guest, and an assembler for its scripts.

Compiling a guest takes a hundred times as long as running it. So a guest only imports host functions, reads a
script from standard input, and does what that says. One guest then runs many scripts.

A script is loaded at `SCRIPT`, followed by its data. Each instruction is an operation and `OPERANDS` words.
"""

import struct

OPERANDS = 17
INSTRUCTION_BYTES = 8 * (1 + OPERANDS)
END, COPY, FILL, GROW, SKIP_UNLESS, REPEAT, FIRST_CALL = range(7)

# The layout of the memory, in which the guest has written nothing below `SCRIPT` when it starts.
RESULT, NEXT_ALLOCATION, ALLOCATOR_MODE, FORCED_ALLOCATION, SLOTS = 2048, 2304, 2308, 2312, 2560
CHECKED_BYTES = 8192
SCRIPT, DATA, SCRIPT_BYTES = 0x4000, 0xC000, 0xC000
HEAP = 0x10000
SPARE = 0x100000
"""The start of the zeros from which long strings and lists are taken."""
PAGE = 65536
DIRTY_MEMORY_TRAP = "integer division by zero"
"""The trap of a guest whose memory has another process's content."""


def machine(calls, *, wide=False):
    """Return the functions `$check_memory` and `$execute`. `calls` has the body of each call operation.

    A body finds its operands at `$at`. With `wide`, the memory has 64-bit addresses.
    """

    def address(value):
        return f"(i64.extend_i32_u {value})" if wide else value

    def operand(index):
        return f"(i32.load offset={8 + 8 * index} {address('(local.get $at)')})"

    a, b, c, d = map(operand, range(4))
    bodies = [
        "(return (i32.const -1))",
        f"(memory.copy {address(a)} {address(b)} {address(c)})",
        (
            f"(if (i64.le_u (i64.add (i64.extend_i32_u {a}) (i64.extend_i32_u {c})) (call $size))"
            f" (then (memory.fill {address(a)} {b} {address(c)})))"
        ),
        f"(drop (memory.grow {address(a)}))",
        f"(if (i32.ne (i32.eqz (i32.and (i32.load {address(a)}) {b})) {c}) (then (return {d})))",
        (
            f"(if {a} (then (i32.store offset=8 {address('(local.get $at)')} (i32.sub {a} (i32.const 1)))"
            f" (return {b})))"
        ),
        *calls,
    ]
    pages = "(memory.size)" if wide else "(i64.extend_i32_u (memory.size))"
    at = address("(local.get $at)")
    operations = [
        f"(func $o{n} (param $at i32) (result i32) {body} (i32.const 0))" for n, body in enumerate(bodies)
    ]
    return f"""
    (type $operation (func (param i32) (result i32)))
    {" ".join(operations)}
    (table $operations funcref (elem {" ".join(f"$o{n}" for n in range(len(bodies)))}))
    (func $size (result i64) (i64.shl {pages} (i64.const 16)))
    (func $check_memory (local $at i32)
      (loop $next
        (drop (i32.div_u (i32.const 1) (i64.eqz (i64.load {at}))))
        (local.set $at (i32.add (local.get $at) (i32.const 8)))
        (br_if $next (i32.lt_u (local.get $at) (i32.const {CHECKED_BYTES})))))
    (func $execute (param $at i32) (local $skipped i32)
      (loop $next
        (i32.store {address(f"(i32.const {NEXT_ALLOCATION})")} (i32.const {HEAP}))
        (local.set $skipped (call_indirect $operations (type $operation) (local.get $at) (i32.load {at})))
        (local.set $at (i32.add (local.get $at)
          (i32.mul (i32.add (local.get $skipped) (i32.const 1)) (i32.const {INSTRUCTION_BYTES}))))
        (br_if $next (i32.ne (local.get $skipped) (i32.const -1)))))"""


def call_body(function, parameters, *, returns, wide=False):
    """Return the body of an operation that calls an import, and stores any result at `RESULT`."""
    at = "(i64.extend_i32_u (local.get $at))" if wide else "(local.get $at)"
    loads = " ".join(f"({kind}.load offset={8 + 8 * index} {at})" for index, kind in enumerate(parameters))
    call = f"(call {function} {loads})"
    return f"({returns}.store ({'i64' if wide else 'i32'}.const {RESULT}) {call})" if returns else call


class Slot(int):
    """An operand that is taken from this address just before the call, such as a handle."""


class Script:
    """A script that is being assembled."""

    def __init__(self):
        self.instructions, self.data = [], bytearray()

    @property
    def is_full(self):
        return not self.has_space_for(0)

    def has_space_for(self, count):
        return len(self.instructions) + count <= (DATA - SCRIPT) // INSTRUCTION_BYTES - 30

    def next_address(self, ahead=0):
        return SCRIPT + (len(self.instructions) + ahead) * INSTRUCTION_BYTES

    def add(self, operation, *operands):
        slots = [(index, operand) for index, operand in enumerate(operands) if isinstance(operand, Slot)]
        target = self.next_address(len(slots))
        for index, slot in slots:
            self.instructions.append([COPY, target + 8 + 8 * index, int(slot), 4])
        self.instructions.append([operation, *(0 if isinstance(each, Slot) else each for each in operands)])

    def store(self, address, word):
        self.add(COPY, address, self.put(struct.pack("<I", word % 2**32)), 4)

    def only_if(self, conditions, emit):
        """Make what `emit` adds depend on conditions, each given as (address, mask, whether that is zero)."""
        first = len(self.instructions)
        for address, mask, is_zero in conditions:
            self.add(SKIP_UNLESS, address, mask, int(is_zero), 0)
        emit()
        for index in range(first, first + len(conditions)):
            self.instructions[index][4] = len(self.instructions) - index - 1

    def repeat(self, times, emit):
        """Run what `emit` adds a number of times."""
        first = len(self.instructions)
        emit()
        if count := len(self.instructions) - first:
            self.add(REPEAT, times - 1, -count - 1)

    def put(self, content):
        """Add data, and return its address. If there is no room, return an address with other data."""
        self.data += bytes(-len(self.data) % 8)
        if DATA + len(self.data) + len(content) > SCRIPT + SCRIPT_BYTES:
            return DATA
        self.data += content
        return DATA + len(self.data) - len(content)

    def assemble(self):
        words = [
            word % 2**64 for each in self.instructions for word in each + [0] * (1 + OPERANDS - len(each))
        ]
        code = struct.pack(f"<{len(words)}Q", *words)
        assert len(code) < DATA - SCRIPT
        return (code.ljust(DATA - SCRIPT, b"\0") + self.data).ljust(SCRIPT_BYTES, b"\0")


def edge(rng, bits):
    """Return a number that is small, or close to a boundary."""
    if rng.random() < 0.5:
        return rng.randrange(8) % 2**bits
    near = rng.choice([0, 255, 1024, 4096, PAGE, 256 << 10, 1 << 20, 2**31, 2**32, 2**62, 2**63, 2**bits])
    return (near + rng.choice([-2, -1, 0, 0, 1, rng.randrange(-4096, 4096)])) % 2**bits


PATHS = [
    *(
        ".",
        "",
        "/",
        "..",
        "../outside",
        "file",
        "file/",
        "folder",
        "folder/",
        "folder/inner",
        "folder/../file",
    ),
    *(
        "new",
        "new.lock",
        "folder/new",
        "folder/sub",
        "link",
        "link/",
        "loop",
        "escape",
        "escape/outside",
        "fifo",
    ),
    *(
        "tmp",
        "tmp/a",
        "tmp/a/b",
        "tmp/b",
        "dev/null",
        "dev/zero",
        "a",
        "b",
        "a/b",
        "./.",
        "é",
        "a\0b",
        "n" * 256,
    ),
    *("folder/" + "../folder/" * 50, "usr/share/zoneinfo/UTC", "__main__.py", "/__main__.py"),
]
"""The paths in `fuzz_worker.py`'s directory and in a Python process's own files, and their neighbours."""
