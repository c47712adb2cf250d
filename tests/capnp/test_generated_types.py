"""Type checkers infer the field types of generated classes."""

import re

import pytest
from test_wire_generator import run_mypy

from wetware.capnp.generate.__main__ import main

SCHEMA = """@0xd8a2c5a2b7e3f2a1;
enum State { starting @0; running @1; }
struct Reason {
  union { exited @0 :UInt32; shutdown @1 :Void; linked :group { origin @2 :Text; lost @3 :Bool; } }
}
struct Info {
  pid @0 :UInt32; name @1 :Text; cid @2 :Data; state @3 :State; argv @4 :List(Text); reason @5 :Reason;
  children @6 :List(Info); from @7 :Text;
}
interface Process {
  info @0 (deep :Bool, limit :UInt32) -> (info :Info, parent :Process);
  write @1 (content :Data) -> stream;
}
"""
RIGHT = """
from wetware.capnp.hooks import Context
from typed_capnp import Info, Process, Process_InfoResults, Process_Server, Reason, State
from typed_capnp import Process_InfoResults_Fields as Results

class Given(Process_Server):
    async def info(self, *, deep: bool, limit: int, context: Context) -> Results:
        return {"info": {"pid": limit, "reason": {"exited": 3}}, "parent": self}
    async def write(self, *, content: memoryview, context: Context) -> None: ...

class Built(Given):
    pass

async def use(process: Process) -> None:
    info = Info.new(pid=3, name="a", cid=b"x", state=State.RUNNING, argv=["a"], from_="b")
    info.pid, info.cid, info.reason = info.pid + 1, b"y", Reason.new(exited=1)
    text: str = info.name.upper() + "".join(argument for argument in info.argv)
    reason: Reason = info.reason
    code: int = reason.exited if reason.which == "exited" else len(reason.linked.origin)
    number: int = (await process.info(deep=True, limit=2)).info.pid
    parent: Process = process.info().parent
    await process.write(content=None)
    info.init_argv(3)[0] = text
    info.init_reason().init_linked().lost = code == number and info.has_reason and bool(parent)
    results: Process_InfoResults.Builder = Process_InfoResults.new(info=info, parent=Built())
"""
WRONG = """
from wetware.capnp.hooks import Context
from typed_capnp import Info, Info_Builder, Process, Process_Server
from typed_capnp import Process_InfoResults_Fields as Results

class Mine(Process_Server):
    async def info(self, *, deep: str, limit: int, context: Context) -> Results:  # override
        return {"info": {"pid": "x"}}  # typeddict-item
    async def write(self, *, contents: memoryview, context: Context) -> None: ...  # override

class Half(Process_Server):
    async def write(self, *, content: memoryview, context: Context) -> None: ...

async def use(process: Process, reader: Info, builder: Info_Builder) -> None:
    Info.new(pidd=3)  # call-arg
    Info.new(pid="3")  # arg-type
    Info(pid=3)  # call-arg
    reader.pid = 3  # arg-type
    builder.name = 3  # assignment
    builder.name = None  # assignment
    builder.reason.linked = {"origin": "x"}  # assignment
    reader.name + 3  # operator
    reader.init_reason()  # attr-defined
    print(reader.reason.which == "exitd")  # comparison-overlap
    await process.info(depth=True)  # call-arg
    await process.write(content="abc")  # arg-type
    process.info().info_  # attr-defined
    (await process.info()).info.pidd  # attr-defined
    process.info().parent.wait()  # attr-defined
    Half()  # abstract
    builder.reason = {"exited": "3"}  # assignment
    builder.children = [reader, 3]  # list-item
    process.info(True)  # call-arg
    builder.init_argv("3")  # arg-type
"""


@pytest.mark.slow
def test_type_checker_accepts_correct_uses_and_rejects_wrong_ones(tmp_path):
    schema, right, wrong = (tmp_path / name for name in ("typed.capnp", "right.py", "wrong.py"))
    schema.write_text(SCHEMA)
    right.write_text(RIGHT)
    wrong.write_text(WRONG)
    assert main([str(schema)]) == 0
    said, _, _ = run_mypy([tmp_path / "typed_capnp.py", right, wrong])
    found = re.findall(r"(\w+)\.py:(\d+): error: .*\[([\w-]+)\]", said)
    expected = [
        ("wrong", str(number), line.rpartition("  # ")[2])
        for number, line in enumerate(WRONG.splitlines(), 1)
        if "  # " in line
    ]
    assert found == expected, said
