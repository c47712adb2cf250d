"""What code that has taken over the compiler process can do, and how the node reads its answers."""

import errno
import json
import os
import pickle
import random
import struct
from functools import partial
from types import SimpleNamespace

import pytest

from wetware.base.system.scratch import scratch_file
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.wasm.binary.module import ModuleTooLargeError
from wetware.wasm.compiling import processes as compiling
from wetware.wasm.compiling.child_results import decode_result, encode_result
from wetware.wasm.compiling.compiler import Compiler
from wetware.wasm.compiling.turns import on_behalf_of
from wetware.wasm.files.file_nodes import SavedFile
from wetware.wasm.limits import Limits
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.bundle import MAX_BUNDLE_BYTES
from wetware.wasm.python.session_format import PackList, SessionDescription
from wetware.wasm.python.unpacking import unpack
from wetware.wasm.system.file_rules import landlock_version
from wetware.wasm.system.system_calls import can_apply_seccomp

pytestmark = pytest.mark.usefixtures("real_processes")

DESCRIPTION = SessionDescription(
    *("é\udc80", 1, [(0, 1, 2, 3)], [SavedFile("a", 1, 2, b"text")], 3, 4, Limits(cpu=1.5)),
    packed=PackList([(1, b"\1")], 2, 3),
)
VALUES = [DESCRIPTION, {"a": slice(1, 2), "b": b"content", "": b""}, frozenset("ab"), (None, True)]


@pytest.fixture
async def compiler():
    compiler = Compiler(None, None)
    yield compiler
    await compiler.close()


def statement(source, **variables):
    return partial(exec, f"import os, resource, socket, sys\n{source}", variables)


def decode(content):
    with scratch_file() as file:
        file.write(content)
        file.seek(0)
        return decode_result(file)


def forged(text):
    return struct.pack("<I", len(text)) + text.encode()


@pytest.mark.guarantee("helper-processes")
@pytest.mark.skipif(not can_apply_seccomp() or not landlock_version(), reason="needs Landlock and seccomp")
async def test_compiler_reaches_no_file_network_or_process(compiler, tmp_path):
    (secret := tmp_path / "secret").write_text("key")
    for attempt in (
        "open(secret)",
        "os.listdir(secret.parent)",
        "open(secret.with_name('new'), 'w')",
        "os.chmod(secret, 0o777)",
        "os.unlink(secret)",
        "open(sys.modules['wetware'].__file__, 'a')",
        "os.execv(sys.executable, ['python', '-V'])",
        "__import__('mmap').mmap(-1, 1)",
        "open('/proc/self/fd/2', 'a')",  # a file in memory, to which Landlock does not apply
        "open(f'/proc/{node}/environ')",
        "socket.socket()",
        "os.fork() or os._exit(0)",
        "os.kill(node, 0)",
        "resource.prlimit(0, resource.RLIMIT_CPU, resource.getrlimit(resource.RLIMIT_CPU))",
    ):
        with pytest.raises(PermissionError):
            await compiler.call(statement(attempt, secret=secret, node=os.getpid()))
    assert await compiler.call(partial(OwnedFile.read, OwnedFile(secret))) == b"key"


@pytest.mark.guarantee("helper-processes")
async def test_compiler_process_serves_one_account(compiler, monkeypatch):
    monkeypatch.setattr(compiling, "CHILD_IDLE_TIMEOUT_SECONDS", 1000)
    monkeypatch.setattr(compiling, "MAX_IDLE_CHILDREN", 2)
    pids = [await on_behalf_of(name, compiler.call(partial(os.getpid))) for name in "ababca"]
    assert [pids.index(each) for each in pids] == [0, 1, 0, 1, 4, 5]


@pytest.mark.slow
async def test_compiler_process_that_got_a_file_is_not_reused(compiler):
    pid = await compiler.call(partial(eval, "__import__('os').getpid()", {"file": OwnedFile(__file__)}))
    assert await compiler.call(partial(os.getpid)) != pid


@pytest.mark.guarantee("helper-processes")
@pytest.mark.slow
@pytest.mark.parametrize(("code", "error"), [(0, LimitError), (1, BrokenError)])
async def test_oversized_reply_is_refused_before_it_is_read(compiler, code, error):
    header = compiling.REPLY_HEADER.pack(code, 1 << 30)
    with pytest.raises(error):
        await compiler.call(statement("os.write(int(sys.argv[1]), header)", header=header))


async def test_forged_index_cannot_multiply_an_archive():
    async def call(*_call, **_options):
        return {str(number): slice(1, 1 << 30) for number in range(MAX_BUNDLE_BYTES // (4 << 20))}

    with pytest.raises(LocalError, match="unpacks to more than"):
        await unpack(SimpleNamespace(call=call), None, bytes(5 << 20))


def test_results_keep_their_values_and_types():
    assert repr(decode(encode_result(VALUES[:2]))) == repr(VALUES[:2])
    assert decode(encode_result(VALUES)) == VALUES
    errors = [ModuleTooLargeError("big", limit="size", used=2, allowed=1), OSError(errno.ENOENT, "gone", "a")]
    large, missing = decode(encode_result(errors))
    assert (repr(large), large.limit, large.used, large.allowed) == (repr(errors[0]), "size", 2, 1)
    assert (type(missing), str(missing)) == (FileNotFoundError, str(errors[1]))


@pytest.mark.guarantee("helper-processes")
@pytest.mark.parametrize(
    "content",
    [
        forged(pickle.dumps(partial(os.getpid), protocol=0).decode()),
        b"",
        b"\xff\xff\xff\xff",
        forged("[" * 100_000),
        *(
            forged(json.dumps(each))
            for each in (
                {"OwnedFile": [0]},
                {"bytes": [1 << 40]},
                {"bytes": [-1]},
                {"dict": [[1], [2]]},
                {"frozenset": [1]},
                {"MemoryType": []},
                {"tuple": 1},
                {},
            )
        ),
    ],
    ids=lambda content: repr(content[4:24]),
)
def test_node_builds_only_listed_types_from_a_result(content):
    with pytest.raises(BrokenError, match="invalid result"):
        decode(content)


def test_error_of_an_unknown_class_becomes_its_known_base():
    error = decode(
        forged(json.dumps({"error": [["SystemExit", "NotRunnableError", "LocalError"], "no", ""]}))
    )
    assert (type(error), str(error)) == (LocalError, "no")


@pytest.mark.seeds(range(100), quick=1)
def test_damaged_result_is_decoded_or_refused(seed):
    chance, refused = random.Random(seed), 0
    whole = encode_result([*VALUES, LimitError("big", used=1), OSError(2, "gone")])
    for _ in range(500):
        damaged, size = bytearray(whole), chance.randint(1, 8)
        source, target = (chance.randrange(4, len(whole) - size) for _ in range(2))
        damaged[target : target + size] = whole[source : source + size]
        try:
            decode(damaged)
        except BrokenError:
            refused += 1
    assert 0 < refused < 500
