"""Generated from replica.capnp by `python -m wetware.capnp.generate`; do not edit.

The interface that a replica provides to its operator, the holder of its process.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xb7d7ad26a3c0f8d1

class Replica_OperateResults(_rt.StructReader, size=(0, 1), id=0xd73af36246fb76fe):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Replica_OperateResults_Builder"
    raft: _rt.Interface[raft_capnp.Raft, raft_capnp.Raft_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Replica_OperateResults_Fields]) -> Replica_OperateResults_Builder:
        return _rt.new_message(Replica_OperateResults_Builder, fields)
class Replica_OperateResults_Builder(Replica_OperateResults, _rt.StructBuilder): __slots__ = ()
class Replica_OperateResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    raft: _rt.Pipelined[raft_capnp.Raft] = _rt.pipelined(0)
class Replica_OperateResults_Promise(Replica_OperateResults_Pipeline, _rt.PendingCall[Replica_OperateResults]): __slots__ = ()

class Replica_PeerParams(_rt.StructReader, size=(1, 0), id=0xe1f9a4acac587697):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Replica_PeerParams_Builder"
    member: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Replica_PeerParams_Fields]) -> Replica_PeerParams_Builder:
        return _rt.new_message(Replica_PeerParams_Builder, fields)
class Replica_PeerParams_Builder(Replica_PeerParams, _rt.StructBuilder): __slots__ = ()

class Replica_PeerResults(_rt.StructReader, size=(0, 1), id=0xe2a0cd62df85d54d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Replica_PeerResults_Builder"
    raft: _rt.Interface[raft_capnp.Raft, raft_capnp.Raft_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Replica_PeerResults_Fields]) -> Replica_PeerResults_Builder:
        return _rt.new_message(Replica_PeerResults_Builder, fields)
class Replica_PeerResults_Builder(Replica_PeerResults, _rt.StructBuilder): __slots__ = ()
class Replica_PeerResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    raft: _rt.Pipelined[raft_capnp.Raft] = _rt.pipelined(0)
class Replica_PeerResults_Promise(Replica_PeerResults_Pipeline, _rt.PendingCall[Replica_PeerResults]): __slots__ = ()

class Replica_MeetParams(_rt.StructReader, size=(1, 1), id=0x83c23d622290d03b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Replica_MeetParams_Builder"
    member: _rt.UInt64 = _rt.at(0)
    raft: _rt.Interface[raft_capnp.Raft, raft_capnp.Raft_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Replica_MeetParams_Fields]) -> Replica_MeetParams_Builder:
        return _rt.new_message(Replica_MeetParams_Builder, fields)
class Replica_MeetParams_Builder(Replica_MeetParams, _rt.StructBuilder): __slots__ = ()

class Replica(_rt.Client, id=0x98484052c7181c0d):
    __slots__ = ()
    OperateParams: _rt.TypeAlias = "_rt.Empty"
    OperateResults: _rt.TypeAlias = "Replica_OperateResults"
    PeerParams: _rt.TypeAlias = "Replica_PeerParams"
    PeerResults: _rt.TypeAlias = "Replica_PeerResults"
    MeetParams: _rt.TypeAlias = "Replica_MeetParams"
    MeetResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Replica_Server"
    @_rt.method(0)
    def operate(self) -> Replica_OperateResults_Promise:
        """Return the Raft member with full access: to read, write and change the membership."""
        ...
    @_rt.method(1)
    def peer(self, **params: _rt.Unpack[Replica_PeerParams_Fields]) -> Replica_PeerResults_Promise:
        """Return the capability to give to another member. It accepts Raft messages from that member only."""
        ...
    @_rt.method(2)
    def meet(self, **params: _rt.Unpack[Replica_MeetParams_Fields]) -> _rt.Empty_Promise:
        """Set the capability through which another member is reached."""
        ...
class Replica_Server(_rt.Server, client=Replica):
    __slots__ = ()
    @_rt.abstractmethod
    async def operate(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Replica_OperateResults, Replica_OperateResults_Fields]: ...
    @_rt.abstractmethod
    async def peer(
        self, *, member: int, context: _rt.CallContext,
    ) -> _rt.Returns[Replica_PeerResults, Replica_PeerResults_Fields]: ...
    @_rt.abstractmethod
    async def meet(
        self, *, member: int, raft: raft_capnp.Raft, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

from wetware.schema import raft_capnp

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Replica_OperateResults_Fields = _rt.TypedDict("Replica_OperateResults_Fields", {
        "raft": "raft_capnp.Raft | raft_capnp.Raft_Server | None",
    }, total=False)
    Replica_PeerParams_Fields = _rt.TypedDict("Replica_PeerParams_Fields", {"member": "int"}, total=False)
    Replica_PeerResults_Fields = _rt.TypedDict("Replica_PeerResults_Fields", {
        "raft": "raft_capnp.Raft | raft_capnp.Raft_Server | None",
    }, total=False)
    Replica_MeetParams_Fields = _rt.TypedDict("Replica_MeetParams_Fields", {
        "member": "int", "raft": "raft_capnp.Raft | raft_capnp.Raft_Server | None",
    }, total=False)
