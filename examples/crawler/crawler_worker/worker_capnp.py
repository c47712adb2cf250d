"""Generated from worker.capnp by `python -m wetware.capnp.generate`; do not edit.

The interfaces that a crawler worker provides to the holder of its process and to other workers.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd1c5a3f07be94e26

class Worker_Progress(_rt.StructReader, size=(2, 1), id=0xdd8c5d3ba5a1d71d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Worker_Progress_Builder"
    number: _rt.UInt32 = _rt.at(0)
    place: _rt.Text = _rt.at(0)
    fetched: _rt.UInt32 = _rt.at(1)
    lost: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[Worker_Progress_Fields]) -> Worker_Progress_Builder:
        return _rt.new_message(Worker_Progress_Builder, fields)
class Worker_Progress_Builder(Worker_Progress, _rt.StructBuilder): __slots__ = ()
class Worker_Progress_Promise(_rt.PendingCall[Worker_Progress]): __slots__ = ()

class Worker_PeerParams(_rt.StructReader, size=(1, 0), id=0xf6db12bf3cfac748):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Worker_PeerParams_Builder"
    number: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Worker_PeerParams_Fields]) -> Worker_PeerParams_Builder:
        return _rt.new_message(Worker_PeerParams_Builder, fields)
class Worker_PeerParams_Builder(Worker_PeerParams, _rt.StructBuilder): __slots__ = ()

class Worker_PeerResults(_rt.StructReader, size=(0, 1), id=0xbc87146f08696d86):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Worker_PeerResults_Builder"
    peer: _rt.Interface[Peer, Peer_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Worker_PeerResults_Fields]) -> Worker_PeerResults_Builder:
        return _rt.new_message(Worker_PeerResults_Builder, fields)
class Worker_PeerResults_Builder(Worker_PeerResults, _rt.StructBuilder): __slots__ = ()
class Worker_PeerResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    peer: _rt.Pipelined[Peer] = _rt.pipelined(0)
class Worker_PeerResults_Promise(Worker_PeerResults_Pipeline, _rt.PendingCall[Worker_PeerResults]): __slots__ = ()

class Worker_MeetParams(_rt.StructReader, size=(1, 1), id=0x9284d90352831243):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Worker_MeetParams_Builder"
    number: _rt.UInt32 = _rt.at(0)
    peer: _rt.Interface[Peer, Peer_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Worker_MeetParams_Fields]) -> Worker_MeetParams_Builder:
        return _rt.new_message(Worker_MeetParams_Builder, fields)
class Worker_MeetParams_Builder(Worker_MeetParams, _rt.StructBuilder): __slots__ = ()

class Worker_ProgressResults(_rt.StructReader, size=(1, 1), id=0xeba952d20d538d43):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Worker_ProgressResults_Builder"
    known: _rt.UInt32 = _rt.at(0)
    left: _rt.UInt32 = _rt.at(1)
    workers: _rt.StructList[Worker_Progress, Worker_Progress_Builder, Worker_Progress_Fields] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Worker_ProgressResults_Fields]) -> Worker_ProgressResults_Builder:
        return _rt.new_message(Worker_ProgressResults_Builder, fields)
class Worker_ProgressResults_Builder(Worker_ProgressResults, _rt.StructBuilder):
    __slots__ = ()
    init_workers: _rt.InitList[Worker_Progress_Builder] = _rt.init("workers")
class Worker_ProgressResults_Promise(_rt.PendingCall[Worker_ProgressResults]): __slots__ = ()

class Worker(_rt.Client, id=0xfd635006434a39c9):
    __slots__ = ()
    Progress: _rt.TypeAlias = "Worker_Progress"
    PeerParams: _rt.TypeAlias = "Worker_PeerParams"
    PeerResults: _rt.TypeAlias = "Worker_PeerResults"
    MeetParams: _rt.TypeAlias = "Worker_MeetParams"
    MeetResults: _rt.TypeAlias = "_rt.Empty"
    ProgressParams: _rt.TypeAlias = "_rt.Empty"
    ProgressResults: _rt.TypeAlias = "Worker_ProgressResults"
    Server: _rt.TypeAlias = "Worker_Server"
    @_rt.method(0)
    def peer(self, **params: _rt.Unpack[Worker_PeerParams_Fields]) -> Worker_PeerResults_Promise:
        """Return the capability to give to the worker with this number."""
        ...
    @_rt.method(1)
    def meet(self, **params: _rt.Unpack[Worker_MeetParams_Fields]) -> _rt.Empty_Promise:
        """Set the capability through which another worker is reached."""
        ...
    @_rt.method(2)
    def progress(self) -> Worker_ProgressResults_Promise:
        """Return the numbers of known and pending pages, and how many each worker has fetched."""
        ...
class Worker_Server(_rt.Server, client=Worker):
    __slots__ = ()
    @_rt.abstractmethod
    async def peer(
        self, *, number: int, context: _rt.CallContext,
    ) -> _rt.Returns[Worker_PeerResults, Worker_PeerResults_Fields]: ...
    @_rt.abstractmethod
    async def meet(
        self, *, number: int, peer: Peer, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def progress(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Worker_ProgressResults, Worker_ProgressResults_Fields]: ...

class Peer_RaftResults(_rt.StructReader, size=(0, 1), id=0xc2321d1f6917f37a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peer_RaftResults_Builder"
    raft: _rt.Interface[raft_capnp.Raft, raft_capnp.Raft_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peer_RaftResults_Fields]) -> Peer_RaftResults_Builder:
        return _rt.new_message(Peer_RaftResults_Builder, fields)
class Peer_RaftResults_Builder(Peer_RaftResults, _rt.StructBuilder): __slots__ = ()
class Peer_RaftResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    raft: _rt.Pipelined[raft_capnp.Raft] = _rt.pipelined(0)
class Peer_RaftResults_Promise(Peer_RaftResults_Pipeline, _rt.PendingCall[Peer_RaftResults]): __slots__ = ()

class Peer_KeepParams(_rt.StructReader, size=(1, 1), id=0x8c16b6b634e21448):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peer_KeepParams_Builder"
    begun: _rt.UInt32 = _rt.at(0)
    report: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peer_KeepParams_Fields]) -> Peer_KeepParams_Builder:
        return _rt.new_message(Peer_KeepParams_Builder, fields)
class Peer_KeepParams_Builder(Peer_KeepParams, _rt.StructBuilder): __slots__ = ()

class Peer(_rt.Client, id=0xf9c307f0d39094f4):
    __slots__ = ()
    RaftParams: _rt.TypeAlias = "_rt.Empty"
    RaftResults: _rt.TypeAlias = "Peer_RaftResults"
    FinishedParams: _rt.TypeAlias = "_rt.Empty"
    FinishedResults: _rt.TypeAlias = "_rt.Empty"
    KeepParams: _rt.TypeAlias = "Peer_KeepParams"
    KeepResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Peer_Server"
    @_rt.method(0)
    def raft(self) -> Peer_RaftResults_Promise:
        """Return this worker's Raft member. It accepts messages from one specific worker only."""
        ...
    @_rt.method(1)
    def finished(self) -> _rt.Empty_Promise:
        """Returns when this worker knows that the crawl is complete. A pending call detects the worker's death
        immediately.
        """
        ...
    @_rt.method(2)
    def keep(self, **params: _rt.Unpack[Peer_KeepParams_Fields]) -> _rt.Empty_Promise:
        """Store the caller's results, to be reported if it dies. It has started `begun` reports, and all but the
        last are committed.
        """
        ...
class Peer_Server(_rt.Server, client=Peer):
    __slots__ = ()
    @_rt.abstractmethod
    async def raft(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Peer_RaftResults, Peer_RaftResults_Fields]: ...
    @_rt.abstractmethod
    async def finished(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def keep(
        self, *, begun: int, report: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

from wetware.schema import raft_capnp

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Worker_Progress_Fields = _rt.TypedDict("Worker_Progress_Fields", {
        "number": "int", "place": "str", "fetched": "int", "lost": "bool",
    }, total=False)
    Worker_PeerParams_Fields = _rt.TypedDict("Worker_PeerParams_Fields", {"number": "int"}, total=False)
    Worker_PeerResults_Fields = _rt.TypedDict("Worker_PeerResults_Fields", {
        "peer": "Peer | Peer_Server | None",
    }, total=False)
    Worker_MeetParams_Fields = _rt.TypedDict("Worker_MeetParams_Fields", {
        "number": "int", "peer": "Peer | Peer_Server | None",
    }, total=False)
    Worker_ProgressResults_Fields = _rt.TypedDict("Worker_ProgressResults_Fields", {
        "known": "int", "left": "int", "workers": "_rt.Iterable[Worker_Progress | Worker_Progress_Fields]",
    }, total=False)
    Peer_RaftResults_Fields = _rt.TypedDict("Peer_RaftResults_Fields", {
        "raft": "raft_capnp.Raft | raft_capnp.Raft_Server | None",
    }, total=False)
    Peer_KeepParams_Fields = _rt.TypedDict("Peer_KeepParams_Fields", {
        "begun": "int", "report": "_rt.Bytes | None",
    }, total=False)
