"""Generated from inheritance.capnp by `python -m wetware.capnp.generate`; do not edit.

How a node puts a child's executor behind the same proxies as the executor that its spawner has passed.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd3a97c41e6b8205f

class Inheritable_InheritParams(_rt.StructReader, size=(0, 1), id=0x8fbd9c96dd477add):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Inheritable_InheritParams_Builder"
    token: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Inheritable_InheritParams_Fields]) -> Inheritable_InheritParams_Builder:
        return _rt.new_message(Inheritable_InheritParams_Builder, fields)
class Inheritable_InheritParams_Builder(Inheritable_InheritParams, _rt.StructBuilder): __slots__ = ()

class Inheritable_InheritResults(_rt.StructReader, size=(0, 1), id=0x88e18cbe1acc91c8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Inheritable_InheritResults_Builder"
    source: _rt.Interface[Inheritance, Inheritance_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Inheritable_InheritResults_Fields]) -> Inheritable_InheritResults_Builder:
        return _rt.new_message(Inheritable_InheritResults_Builder, fields)
class Inheritable_InheritResults_Builder(Inheritable_InheritResults, _rt.StructBuilder): __slots__ = ()
class Inheritable_InheritResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    source: _rt.Pipelined[Inheritance] = _rt.pipelined(0)
class Inheritable_InheritResults_Promise(Inheritable_InheritResults_Pipeline, _rt.PendingCall[Inheritable_InheritResults]): __slots__ = ()

class Inheritable(_rt.Client, id=0xabc1f8f3e2621608):
    """Implemented by a node's executors. The node calls it through the proxies, which wrap the results."""
    __slots__ = ()
    InheritParams: _rt.TypeAlias = "Inheritable_InheritParams"
    InheritResults: _rt.TypeAlias = "Inheritable_InheritResults"
    Server: _rt.TypeAlias = "Inheritable_Server"
    @_rt.method(0)
    def inherit(self, **params: _rt.Unpack[Inheritable_InheritParams_Fields]) -> Inheritable_InheritResults_Promise:
        """Fails unless this node has issued `token` for a pending spawn of the executor's account."""
        ...
class Inheritable_Server(_rt.Server, client=Inheritable):
    __slots__ = ()
    @_rt.abstractmethod
    async def inherit(
        self, *, token: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Inheritable_InheritResults, Inheritable_InheritResults_Fields]: ...

class Inheritance_ExecutorOfParams(_rt.StructReader, size=(1, 0), id=0xc19da744a07eb629):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Inheritance_ExecutorOfParams_Builder"
    pid: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Inheritance_ExecutorOfParams_Fields]) -> Inheritance_ExecutorOfParams_Builder:
        return _rt.new_message(Inheritance_ExecutorOfParams_Builder, fields)
class Inheritance_ExecutorOfParams_Builder(Inheritance_ExecutorOfParams, _rt.StructBuilder): __slots__ = ()

class Inheritance_ExecutorOfResults(_rt.StructReader, size=(0, 1), id=0xd34aae3f9c07a9d9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Inheritance_ExecutorOfResults_Builder"
    executor: _rt.Interface[core_capnp.Executor, core_capnp.Executor_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Inheritance_ExecutorOfResults_Fields]) -> Inheritance_ExecutorOfResults_Builder:
        return _rt.new_message(Inheritance_ExecutorOfResults_Builder, fields)
class Inheritance_ExecutorOfResults_Builder(Inheritance_ExecutorOfResults, _rt.StructBuilder): __slots__ = ()
class Inheritance_ExecutorOfResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    executor: _rt.Pipelined[core_capnp.Executor] = _rt.pipelined(0)
class Inheritance_ExecutorOfResults_Promise(Inheritance_ExecutorOfResults_Pipeline, _rt.PendingCall[Inheritance_ExecutorOfResults]): __slots__ = ()

class Inheritance(_rt.Client, id=0xb2f3b64e02b7fc55):
    __slots__ = ()
    ExecutorOfParams: _rt.TypeAlias = "Inheritance_ExecutorOfParams"
    ExecutorOfResults: _rt.TypeAlias = "Inheritance_ExecutorOfResults"
    Server: _rt.TypeAlias = "Inheritance_Server"
    @_rt.method(0)
    def executor_of(self, **params: _rt.Unpack[Inheritance_ExecutorOfParams_Fields]) -> Inheritance_ExecutorOfResults_Promise:
        """Return the executor for a process that this spawn has started. Succeeds once per process."""
        ...
class Inheritance_Server(_rt.Server, client=Inheritance):
    __slots__ = ()
    @_rt.abstractmethod
    async def executor_of(
        self, *, pid: int, context: _rt.CallContext,
    ) -> _rt.Returns[Inheritance_ExecutorOfResults, Inheritance_ExecutorOfResults_Fields]: ...

if _rt.TYPE_CHECKING:
    from . import core_capnp
else:
    core_capnp = _rt.schema_module(globals(), 'core.capnp', 'core_capnp', 0xe82706a772b0927b)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Inheritable_InheritParams_Fields = _rt.TypedDict("Inheritable_InheritParams_Fields", {
        "token": "_rt.Bytes | None",
    }, total=False)
    Inheritable_InheritResults_Fields = _rt.TypedDict("Inheritable_InheritResults_Fields", {
        "source": "Inheritance | Inheritance_Server | None",
    }, total=False)
    Inheritance_ExecutorOfParams_Fields = _rt.TypedDict("Inheritance_ExecutorOfParams_Fields", {
        "pid": "int",
    }, total=False)
    Inheritance_ExecutorOfResults_Fields = _rt.TypedDict("Inheritance_ExecutorOfResults_Fields", {
        "executor": "core_capnp.Executor | core_capnp.Executor_Server | None",
    }, total=False)
