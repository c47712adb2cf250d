"""Generated from peering.capnp by `python -m wetware.capnp.generate`; do not edit.

The interfaces that a node exposes only to other nodes of its cluster.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xc5b6a29bd6b1b0e3

class Peering_Found(_rt.StructReader, size=(1, 1), id=0xdf6cb2d42cd10a2d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_Found_Builder"
    which: _rt.Which[_rt.Literal["unknown", "capability", "ended", "unknown_"]] = _rt.at(0)
    unknown: _rt.VoidMember = _rt.at(0, 0)
    capability: _rt.Capability = _rt.at(0, 1)
    ended: _rt.VoidMember = _rt.at(0, 2, doc="""The program that exported the capability has ended.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_Found_Fields]) -> Peering_Found_Builder:
        return _rt.new_message(Peering_Found_Builder, fields)
class Peering_Found_Builder(Peering_Found, _rt.StructBuilder): __slots__ = ()
class Peering_Found_Pipeline(_rt.Pipeline):
    __slots__ = ()
    capability: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
class Peering_Found_Promise(Peering_Found_Pipeline, _rt.PendingCall[Peering_Found]): __slots__ = ()

class Peering_SessionForParams(_rt.StructReader, size=(1, 1), id=0xf23d98b11c3dd214):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_SessionForParams_Builder"
    account: _rt.Data = _rt.at(0)
    for_program: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_SessionForParams_Fields]) -> Peering_SessionForParams_Builder:
        return _rt.new_message(Peering_SessionForParams_Builder, fields)
class Peering_SessionForParams_Builder(Peering_SessionForParams, _rt.StructBuilder): __slots__ = ()

class Peering_SessionForResults(_rt.StructReader, size=(0, 1), id=0xa881d5d9ff21e881):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_SessionForResults_Builder"
    session: _rt.Struct[core_capnp.Session, core_capnp.Session_Builder, core_capnp.Session_Fields] = _rt.at(0)
    has_session = _rt.has("session")
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_SessionForResults_Fields]) -> Peering_SessionForResults_Builder:
        return _rt.new_message(Peering_SessionForResults_Builder, fields)
class Peering_SessionForResults_Builder(Peering_SessionForResults, _rt.StructBuilder):
    __slots__ = ()
    init_session: _rt.InitStruct[core_capnp.Session_Builder] = _rt.init("session")
class Peering_SessionForResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    session: _rt.Pipelined[core_capnp.Session_Pipeline] = _rt.pipelined(0)
class Peering_SessionForResults_Promise(Peering_SessionForResults_Pipeline, _rt.PendingCall[Peering_SessionForResults]): __slots__ = ()

class Peering_BytecodeResults(_rt.StructReader, size=(0, 1), id=0xfbc83520b417f734):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_BytecodeResults_Builder"
    cache: _rt.Interface[process_capnp.BytecodeCache, process_capnp.BytecodeCache_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_BytecodeResults_Fields]) -> Peering_BytecodeResults_Builder:
        return _rt.new_message(Peering_BytecodeResults_Builder, fields)
class Peering_BytecodeResults_Builder(Peering_BytecodeResults, _rt.StructBuilder): __slots__ = ()
class Peering_BytecodeResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    cache: _rt.Pipelined[process_capnp.BytecodeCache] = _rt.pipelined(0)
class Peering_BytecodeResults_Promise(Peering_BytecodeResults_Pipeline, _rt.PendingCall[Peering_BytecodeResults]): __slots__ = ()

class Peering_ProcessParams(_rt.StructReader, size=(0, 1), id=0xcb019985a90da5fd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_ProcessParams_Builder"
    reference: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_ProcessParams_Fields]) -> Peering_ProcessParams_Builder:
        return _rt.new_message(Peering_ProcessParams_Builder, fields)
class Peering_ProcessParams_Builder(Peering_ProcessParams, _rt.StructBuilder): __slots__ = ()

class Peering_ProcessResults(_rt.StructReader, size=(2, 2), id=0xe15640a73bef8208):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_ProcessResults_Builder"
    id: _rt.Int64 = _rt.at(0)
    pid: _rt.UInt32 = _rt.at(2)
    end: _rt.Interface[LinkEnd, LinkEnd_Server] = _rt.at(0)
    account: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_ProcessResults_Fields]) -> Peering_ProcessResults_Builder:
        return _rt.new_message(Peering_ProcessResults_Builder, fields)
class Peering_ProcessResults_Builder(Peering_ProcessResults, _rt.StructBuilder): __slots__ = ()
class Peering_ProcessResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    end: _rt.Pipelined[LinkEnd] = _rt.pipelined(0)
class Peering_ProcessResults_Promise(Peering_ProcessResults_Pipeline, _rt.PendingCall[Peering_ProcessResults]): __slots__ = ()

class Peering_DecideParams(_rt.StructReader, size=(2, 3), id=0x98fab548e8ae4206):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_DecideParams_Builder"
    reference: _rt.Data = _rt.at(0)
    linked: _rt.Bool = _rt.at(0)
    id: _rt.Int64 = _rt.at(1)
    pid: _rt.UInt32 = _rt.at(1)
    end: _rt.Interface[LinkEnd, LinkEnd_Server] = _rt.at(1)
    account: _rt.Text = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_DecideParams_Fields]) -> Peering_DecideParams_Builder:
        return _rt.new_message(Peering_DecideParams_Builder, fields)
class Peering_DecideParams_Builder(Peering_DecideParams, _rt.StructBuilder): __slots__ = ()

class Peering_OfferedParams(_rt.StructReader, size=(0, 1), id=0xce61a4cde7fb59ec):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_OfferedParams_Builder"
    reference: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_OfferedParams_Fields]) -> Peering_OfferedParams_Builder:
        return _rt.new_message(Peering_OfferedParams_Builder, fields)
class Peering_OfferedParams_Builder(Peering_OfferedParams, _rt.StructBuilder): __slots__ = ()

class Peering_OfferedResults(_rt.StructReader, size=(0, 1), id=0xeaeb25740c74506b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_OfferedResults_Builder"
    capability: _rt.Capability = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_OfferedResults_Fields]) -> Peering_OfferedResults_Builder:
        return _rt.new_message(Peering_OfferedResults_Builder, fields)
class Peering_OfferedResults_Builder(Peering_OfferedResults, _rt.StructBuilder): __slots__ = ()
class Peering_OfferedResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    capability: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
class Peering_OfferedResults_Promise(Peering_OfferedResults_Pipeline, _rt.PendingCall[Peering_OfferedResults]): __slots__ = ()

class Peering_BlobsResults(_rt.StructReader, size=(0, 1), id=0xc2688981b1d66c62):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_BlobsResults_Builder"
    source: _rt.Interface[blobs_capnp.BlobSource, blobs_capnp.BlobSource_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_BlobsResults_Fields]) -> Peering_BlobsResults_Builder:
        return _rt.new_message(Peering_BlobsResults_Builder, fields)
class Peering_BlobsResults_Builder(Peering_BlobsResults, _rt.StructBuilder): __slots__ = ()
class Peering_BlobsResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    source: _rt.Pipelined[blobs_capnp.BlobSource] = _rt.pipelined(0)
class Peering_BlobsResults_Promise(Peering_BlobsResults_Pipeline, _rt.PendingCall[Peering_BlobsResults]): __slots__ = ()

class Peering_ResumeParams(_rt.StructReader, size=(0, 2), id=0x9597c13a9bc11ace):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_ResumeParams_Builder"
    connection: _rt.Data = _rt.at(0)
    held: _rt.UInt32List = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_ResumeParams_Fields]) -> Peering_ResumeParams_Builder:
        return _rt.new_message(Peering_ResumeParams_Builder, fields)
class Peering_ResumeParams_Builder(Peering_ResumeParams, _rt.StructBuilder):
    __slots__ = ()
    init_held: _rt.InitList[int] = _rt.init("held")

class Peering_ResumeResults(_rt.StructReader, size=(0, 1), id=0x923fdba3c44a5b0e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_ResumeResults_Builder"
    found: _rt.StructList[Peering_Found, Peering_Found_Builder, Peering_Found_Fields] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_ResumeResults_Fields]) -> Peering_ResumeResults_Builder:
        return _rt.new_message(Peering_ResumeResults_Builder, fields)
class Peering_ResumeResults_Builder(Peering_ResumeResults, _rt.StructBuilder):
    __slots__ = ()
    init_found: _rt.InitList[Peering_Found_Builder] = _rt.init("found")
class Peering_ResumeResults_Promise(_rt.PendingCall[Peering_ResumeResults]): __slots__ = ()

class Peering_StoreResults(_rt.StructReader, size=(0, 1), id=0xf8aca2873cc3da1c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_StoreResults_Builder"
    member: _rt.Interface[store_capnp.Member, store_capnp.Member_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_StoreResults_Fields]) -> Peering_StoreResults_Builder:
        return _rt.new_message(Peering_StoreResults_Builder, fields)
class Peering_StoreResults_Builder(Peering_StoreResults, _rt.StructBuilder): __slots__ = ()
class Peering_StoreResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    member: _rt.Pipelined[store_capnp.Member] = _rt.pipelined(0)
class Peering_StoreResults_Promise(Peering_StoreResults_Pipeline, _rt.PendingCall[Peering_StoreResults]): __slots__ = ()

class Peering_QuestionsParams(_rt.StructReader, size=(0, 1), id=0xd650bad473d97da2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_QuestionsParams_Builder"
    account: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_QuestionsParams_Fields]) -> Peering_QuestionsParams_Builder:
        return _rt.new_message(Peering_QuestionsParams_Builder, fields)
class Peering_QuestionsParams_Builder(Peering_QuestionsParams, _rt.StructBuilder): __slots__ = ()

class Peering_QuestionsResults(_rt.StructReader, size=(0, 1), id=0xe0b68bdf80e4a2e5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_QuestionsResults_Builder"
    questions: _rt.Interface[questions_capnp.Questions, questions_capnp.Questions_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_QuestionsResults_Fields]) -> Peering_QuestionsResults_Builder:
        return _rt.new_message(Peering_QuestionsResults_Builder, fields)
class Peering_QuestionsResults_Builder(Peering_QuestionsResults, _rt.StructBuilder): __slots__ = ()
class Peering_QuestionsResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    questions: _rt.Pipelined[questions_capnp.Questions] = _rt.pipelined(0)
class Peering_QuestionsResults_Promise(Peering_QuestionsResults_Pipeline, _rt.PendingCall[Peering_QuestionsResults]): __slots__ = ()

class Peering_SandboxesParams(_rt.StructReader, size=(0, 1), id=0x84771b3f71eab5d4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_SandboxesParams_Builder"
    account: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_SandboxesParams_Fields]) -> Peering_SandboxesParams_Builder:
        return _rt.new_message(Peering_SandboxesParams_Builder, fields)
class Peering_SandboxesParams_Builder(Peering_SandboxesParams, _rt.StructBuilder): __slots__ = ()

class Peering_SandboxesResults(_rt.StructReader, size=(0, 1), id=0x8e03e389a70e479a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_SandboxesResults_Builder"
    sandboxes: _rt.Interface[kept_capnp.Sandboxes, kept_capnp.Sandboxes_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_SandboxesResults_Fields]) -> Peering_SandboxesResults_Builder:
        return _rt.new_message(Peering_SandboxesResults_Builder, fields)
class Peering_SandboxesResults_Builder(Peering_SandboxesResults, _rt.StructBuilder): __slots__ = ()
class Peering_SandboxesResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    sandboxes: _rt.Pipelined[kept_capnp.Sandboxes] = _rt.pipelined(0)
class Peering_SandboxesResults_Promise(Peering_SandboxesResults_Pipeline, _rt.PendingCall[Peering_SandboxesResults]): __slots__ = ()

class Peering_SavingResults(_rt.StructReader, size=(1, 0), id=0xd756714e1886efe4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_SavingResults_Builder"
    saving: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_SavingResults_Fields]) -> Peering_SavingResults_Builder:
        return _rt.new_message(Peering_SavingResults_Builder, fields)
class Peering_SavingResults_Builder(Peering_SavingResults, _rt.StructBuilder): __slots__ = ()
class Peering_SavingResults_Promise(_rt.PendingCall[Peering_SavingResults]): __slots__ = ()

class Peering_RelayLinkParams(_rt.StructReader, size=(0, 1), id=0xcdfb7e5ee6900ba5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_RelayLinkParams_Builder"
    caller: _rt.Interface[RelayLink, RelayLink_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_RelayLinkParams_Fields]) -> Peering_RelayLinkParams_Builder:
        return _rt.new_message(Peering_RelayLinkParams_Builder, fields)
class Peering_RelayLinkParams_Builder(Peering_RelayLinkParams, _rt.StructBuilder): __slots__ = ()

class Peering_RelayLinkResults(_rt.StructReader, size=(0, 1), id=0xc42311d6905813a0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_RelayLinkResults_Builder"
    callee: _rt.Interface[RelayLink, RelayLink_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_RelayLinkResults_Fields]) -> Peering_RelayLinkResults_Builder:
        return _rt.new_message(Peering_RelayLinkResults_Builder, fields)
class Peering_RelayLinkResults_Builder(Peering_RelayLinkResults, _rt.StructBuilder): __slots__ = ()
class Peering_RelayLinkResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    callee: _rt.Pipelined[RelayLink] = _rt.pipelined(0)
class Peering_RelayLinkResults_Promise(Peering_RelayLinkResults_Pipeline, _rt.PendingCall[Peering_RelayLinkResults]): __slots__ = ()

class Peering_ActorsParams(_rt.StructReader, size=(0, 1), id=0xdf14999027d02efd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_ActorsParams_Builder"
    account: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_ActorsParams_Fields]) -> Peering_ActorsParams_Builder:
        return _rt.new_message(Peering_ActorsParams_Builder, fields)
class Peering_ActorsParams_Builder(Peering_ActorsParams, _rt.StructBuilder): __slots__ = ()

class Peering_ActorsResults(_rt.StructReader, size=(0, 1), id=0xcd260d847279468a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Peering_ActorsResults_Builder"
    host: _rt.Interface[actors_capnp.ActorHost, actors_capnp.ActorHost_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Peering_ActorsResults_Fields]) -> Peering_ActorsResults_Builder:
        return _rt.new_message(Peering_ActorsResults_Builder, fields)
class Peering_ActorsResults_Builder(Peering_ActorsResults, _rt.StructBuilder): __slots__ = ()
class Peering_ActorsResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    host: _rt.Pipelined[actors_capnp.ActorHost] = _rt.pipelined(0)
class Peering_ActorsResults_Promise(Peering_ActorsResults_Pipeline, _rt.PendingCall[Peering_ActorsResults]): __slots__ = ()

class Peering(_rt.Client, id=0x85c191f63af930c8):
    """Issued to one peer node, which is identified by its key."""
    __slots__ = ()
    Found: _rt.TypeAlias = "Peering_Found"
    SessionForParams: _rt.TypeAlias = "Peering_SessionForParams"
    SessionForResults: _rt.TypeAlias = "Peering_SessionForResults"
    BytecodeParams: _rt.TypeAlias = "_rt.Empty"
    BytecodeResults: _rt.TypeAlias = "Peering_BytecodeResults"
    ProcessParams: _rt.TypeAlias = "Peering_ProcessParams"
    ProcessResults: _rt.TypeAlias = "Peering_ProcessResults"
    DecideParams: _rt.TypeAlias = "Peering_DecideParams"
    DecideResults: _rt.TypeAlias = "_rt.Empty"
    OfferedParams: _rt.TypeAlias = "Peering_OfferedParams"
    OfferedResults: _rt.TypeAlias = "Peering_OfferedResults"
    BlobsParams: _rt.TypeAlias = "_rt.Empty"
    BlobsResults: _rt.TypeAlias = "Peering_BlobsResults"
    ResumeParams: _rt.TypeAlias = "Peering_ResumeParams"
    ResumeResults: _rt.TypeAlias = "Peering_ResumeResults"
    StoreParams: _rt.TypeAlias = "_rt.Empty"
    StoreResults: _rt.TypeAlias = "Peering_StoreResults"
    QuestionsParams: _rt.TypeAlias = "Peering_QuestionsParams"
    QuestionsResults: _rt.TypeAlias = "Peering_QuestionsResults"
    SandboxesParams: _rt.TypeAlias = "Peering_SandboxesParams"
    SandboxesResults: _rt.TypeAlias = "Peering_SandboxesResults"
    SavingParams: _rt.TypeAlias = "_rt.Empty"
    SavingResults: _rt.TypeAlias = "Peering_SavingResults"
    RelayLinkParams: _rt.TypeAlias = "Peering_RelayLinkParams"
    RelayLinkResults: _rt.TypeAlias = "Peering_RelayLinkResults"
    ActorsParams: _rt.TypeAlias = "Peering_ActorsParams"
    ActorsResults: _rt.TypeAlias = "Peering_ActorsResults"
    Server: _rt.TypeAlias = "Peering_Server"
    @_rt.method(0)
    def session_for(self, **params: _rt.Unpack[Peering_SessionForParams_Fields]) -> Peering_SessionForResults_Promise:
        """Return the session that this node's policy grants to an account that the calling node vouches for.
        With `forProgram`, it has only the capabilities that a sandboxed program may hold.
        """
        ...
    @_rt.method(1)
    def bytecode(self) -> Peering_BytecodeResults_Promise:
        """Return this node's program cache."""
        ...
    @_rt.method(2)
    def process(self, **params: _rt.Unpack[Peering_ProcessParams_Fields]) -> Peering_ProcessResults_Promise:
        """Look up a local process by the reference from `Process.address`, to link it to a process of the calling
        node. Called by the node that coordinates links between the two: the one with the bytewise smaller key.
        """
        ...
    @_rt.method(3)
    def decide(self, **params: _rt.Unpack[Peering_DecideParams_Fields]) -> _rt.Empty_Promise:
        """Ask this node to link or unlink a local process and a process of the calling node. Called by the node that
        does not coordinate links.

        `reference` identifies the local process. The other parameters describe the calling node's process.
        Here, in `process` and in `LinkEnd.link`, `account` decides whose descriptions show the process's address.
        It is empty for the node itself.
        """
        ...
    @_rt.method(4)
    def offered(self, **params: _rt.Unpack[Peering_OfferedParams_Fields]) -> Peering_OfferedResults_Promise:
        """Return the capability that a local process provides (`Process.bootstrap`). `reference` is from
        `Process.address`.
        """
        ...
    @_rt.method(5)
    def blobs(self) -> Peering_BlobsResults_Promise:
        """Return a source from which this node's blobs can be fetched by CID."""
        ...
    @_rt.method(6)
    def resume(self, **params: _rt.Unpack[Peering_ResumeParams_Fields]) -> Peering_ResumeResults_Promise:
        """Recover the capabilities that local programs exported to the calling node over a lost connection, if this
        node still retains them. Other capabilities do not outlive their connection.

        `connection` is the id that the handshake derived. `held` lists the export ids that are still needed.
        `found` has one entry for each, in the same order.
        """
        ...
    @_rt.method(7)
    def store(self) -> Peering_StoreResults_Promise:
        """Return this node's member of the cluster's key-value store."""
        ...
    @_rt.method(8)
    def questions(self, **params: _rt.Unpack[Peering_QuestionsParams_Fields]) -> Peering_QuestionsResults_Promise:
        """Return this node's approval requests for an account that the calling node vouches for."""
        ...
    @_rt.method(9)
    def sandboxes(self, **params: _rt.Unpack[Peering_SandboxesParams_Fields]) -> Peering_SandboxesResults_Promise:
        """Return the kept sandboxes of an account that the calling node vouches for."""
        ...
    @_rt.method(10)
    def saving(self) -> Peering_SavingResults_Promise:
        """Return whether this node is stopping, and still needs the store to save its sandboxes."""
        ...
    @_rt.method(11)
    def relay_link(self, **params: _rt.Unpack[Peering_RelayLinkParams_Fields]) -> Peering_RelayLinkResults_Promise:
        """Make this connection a relay link. It replaces the link that the calling node has opened before."""
        ...
    @_rt.method(12)
    def actors(self, **params: _rt.Unpack[Peering_ActorsParams_Fields]) -> Peering_ActorsResults_Promise:
        """Return this node's durable actors of an account that the calling node vouches for."""
        ...
class Peering_Server(_rt.Server, client=Peering):
    __slots__ = ()
    @_rt.abstractmethod
    async def session_for(
        self, *, account: memoryview, for_program: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_SessionForResults, Peering_SessionForResults_Fields]: ...
    @_rt.abstractmethod
    async def bytecode(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_BytecodeResults, Peering_BytecodeResults_Fields]: ...
    @_rt.abstractmethod
    async def process(
        self, *, reference: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_ProcessResults, Peering_ProcessResults_Fields]: ...
    @_rt.abstractmethod
    async def decide(
        self, *, reference: memoryview, linked: bool, id: int, pid: int, end: LinkEnd, account: str,
        context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def offered(
        self, *, reference: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_OfferedResults, Peering_OfferedResults_Fields]: ...
    @_rt.abstractmethod
    async def blobs(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_BlobsResults, Peering_BlobsResults_Fields]: ...
    @_rt.abstractmethod
    async def resume(
        self, *, connection: memoryview, held: _rt.ListReader[int], context: _rt.CallContext,
    ) -> _rt.Returns[Peering_ResumeResults, Peering_ResumeResults_Fields]: ...
    @_rt.abstractmethod
    async def store(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_StoreResults, Peering_StoreResults_Fields]: ...
    @_rt.abstractmethod
    async def questions(
        self, *, account: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_QuestionsResults, Peering_QuestionsResults_Fields]: ...
    @_rt.abstractmethod
    async def sandboxes(
        self, *, account: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_SandboxesResults, Peering_SandboxesResults_Fields]: ...
    @_rt.abstractmethod
    async def saving(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_SavingResults, Peering_SavingResults_Fields]: ...
    @_rt.abstractmethod
    async def relay_link(
        self, *, caller: RelayLink, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_RelayLinkResults, Peering_RelayLinkResults_Fields]: ...
    @_rt.abstractmethod
    async def actors(
        self, *, account: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Peering_ActorsResults, Peering_ActorsResults_Fields]: ...

class RelayLink_DialBackResults(_rt.StructReader, size=(1, 0), id=0x94b24b0bcbecf4b4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "RelayLink_DialBackResults_Builder"
    reached: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[RelayLink_DialBackResults_Fields]) -> RelayLink_DialBackResults_Builder:
        return _rt.new_message(RelayLink_DialBackResults_Builder, fields)
class RelayLink_DialBackResults_Builder(RelayLink_DialBackResults, _rt.StructBuilder): __slots__ = ()
class RelayLink_DialBackResults_Promise(_rt.PendingCall[RelayLink_DialBackResults]): __slots__ = ()

class RelayLink_ForwardParams(_rt.StructReader, size=(0, 2), id=0xfb402254bf15361f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "RelayLink_ForwardParams_Builder"
    to: _rt.Data = _rt.at(0)
    datagram: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[RelayLink_ForwardParams_Fields]) -> RelayLink_ForwardParams_Builder:
        return _rt.new_message(RelayLink_ForwardParams_Builder, fields)
class RelayLink_ForwardParams_Builder(RelayLink_ForwardParams, _rt.StructBuilder): __slots__ = ()

class RelayLink_ConnectParams(_rt.StructReader, size=(0, 1), id=0xb5d9db7be982913f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "RelayLink_ConnectParams_Builder"
    to: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[RelayLink_ConnectParams_Fields]) -> RelayLink_ConnectParams_Builder:
        return _rt.new_message(RelayLink_ConnectParams_Builder, fields)
class RelayLink_ConnectParams_Builder(RelayLink_ConnectParams, _rt.StructBuilder): __slots__ = ()

class RelayLink_ConnectResults(_rt.StructReader, size=(0, 1), id=0xefe360380b0efbb6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "RelayLink_ConnectResults_Builder"
    ticket: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[RelayLink_ConnectResults_Fields]) -> RelayLink_ConnectResults_Builder:
        return _rt.new_message(RelayLink_ConnectResults_Builder, fields)
class RelayLink_ConnectResults_Builder(RelayLink_ConnectResults, _rt.StructBuilder): __slots__ = ()
class RelayLink_ConnectResults_Promise(_rt.PendingCall[RelayLink_ConnectResults]): __slots__ = ()

class RelayLink_CallBackParams(_rt.StructReader, size=(1, 1), id=0xd0f57aea5469fc64):
    __slots__ = ()
    Builder: _rt.TypeAlias = "RelayLink_CallBackParams_Builder"
    ticket: _rt.Data = _rt.at(0)
    relayed: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[RelayLink_CallBackParams_Fields]) -> RelayLink_CallBackParams_Builder:
        return _rt.new_message(RelayLink_CallBackParams_Builder, fields)
class RelayLink_CallBackParams_Builder(RelayLink_CallBackParams, _rt.StructBuilder): __slots__ = ()

class RelayLink(_rt.Client, id=0xc0986841b6ca430b):
    """One end of a control connection between two nodes. Each of them can act as a relay for the other."""
    __slots__ = ()
    DialBackParams: _rt.TypeAlias = "_rt.Empty"
    DialBackResults: _rt.TypeAlias = "RelayLink_DialBackResults"
    ForwardParams: _rt.TypeAlias = "RelayLink_ForwardParams"
    ForwardResults: _rt.TypeAlias = "_rt.Empty"
    ConnectParams: _rt.TypeAlias = "RelayLink_ConnectParams"
    ConnectResults: _rt.TypeAlias = "RelayLink_ConnectResults"
    CallBackParams: _rt.TypeAlias = "RelayLink_CallBackParams"
    CallBackResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "RelayLink_Server"
    @_rt.method(0)
    def dial_back(self) -> RelayLink_DialBackResults_Promise:
        """Test whether this node can open a direct connection to the calling member."""
        ...
    @_rt.method(1)
    def forward(self, **params: _rt.Unpack[RelayLink_ForwardParams_Fields]) -> _rt.Empty_Promise:
        """Pass a sealed membership datagram to a member, or to this node itself if `to` is empty. It may be dropped."""
        ...
    @_rt.method(2)
    def connect(self, **params: _rt.Unpack[RelayLink_ConnectParams_Fields]) -> RelayLink_ConnectResults_Promise:
        """Prepare a stream to a member. To use it, open a TCP connection to this node, and send a hello that has the
        ticket as its challenge. All further bytes are exchanged with the member.
        """
        ...
    @_rt.method(3)
    def call_back(self, **params: _rt.Unpack[RelayLink_CallBackParams_Fields]) -> _rt.Empty_Promise:
        """Open a TCP connection to the calling node, present the ticket, and treat the connection as an incoming
        one. `relayed` is false if the stream ends at the calling node.
        """
        ...
class RelayLink_Server(_rt.Server, client=RelayLink):
    __slots__ = ()
    @_rt.abstractmethod
    async def dial_back(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[RelayLink_DialBackResults, RelayLink_DialBackResults_Fields]: ...
    @_rt.abstractmethod
    async def forward(
        self, *, to: memoryview, datagram: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def connect(
        self, *, to: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[RelayLink_ConnectResults, RelayLink_ConnectResults_Fields]: ...
    @_rt.abstractmethod
    async def call_back(
        self, *, ticket: memoryview, relayed: bool, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class LinkEnd_LinkParams(_rt.StructReader, size=(2, 2), id=0xb7197bbb0c9b2a92):
    __slots__ = ()
    Builder: _rt.TypeAlias = "LinkEnd_LinkParams_Builder"
    id: _rt.Int64 = _rt.at(0)
    pid: _rt.UInt32 = _rt.at(2)
    witness: _rt.Interface[Witness, Witness_Server] = _rt.at(0)
    account: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[LinkEnd_LinkParams_Fields]) -> LinkEnd_LinkParams_Builder:
        return _rt.new_message(LinkEnd_LinkParams_Builder, fields)
class LinkEnd_LinkParams_Builder(LinkEnd_LinkParams, _rt.StructBuilder): __slots__ = ()

class LinkEnd_LinkResults(_rt.StructReader, size=(0, 1), id=0xd5150ab1f27885d9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "LinkEnd_LinkResults_Builder"
    half: _rt.Interface[Half, Half_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[LinkEnd_LinkResults_Fields]) -> LinkEnd_LinkResults_Builder:
        return _rt.new_message(LinkEnd_LinkResults_Builder, fields)
class LinkEnd_LinkResults_Builder(LinkEnd_LinkResults, _rt.StructBuilder): __slots__ = ()
class LinkEnd_LinkResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    half: _rt.Pipelined[Half] = _rt.pipelined(0)
class LinkEnd_LinkResults_Promise(LinkEnd_LinkResults_Pipeline, _rt.PendingCall[LinkEnd_LinkResults]): __slots__ = ()

class LinkEnd(_rt.Client, id=0xf187648128edc7df):
    """A process, as an endpoint for links to processes on one other node."""
    __slots__ = ()
    LinkParams: _rt.TypeAlias = "LinkEnd_LinkParams"
    LinkResults: _rt.TypeAlias = "LinkEnd_LinkResults"
    Server: _rt.TypeAlias = "LinkEnd_Server"
    @_rt.method(0)
    def link(self, **params: _rt.Unpack[LinkEnd_LinkParams_Fields]) -> LinkEnd_LinkResults_Promise:
        """Create this node's half of a link to a remote process. Takes effect immediately, and replaces any existing
        half.
        """
        ...
class LinkEnd_Server(_rt.Server, client=LinkEnd):
    __slots__ = ()
    @_rt.abstractmethod
    async def link(
        self, *, id: int, pid: int, witness: Witness, account: str, context: _rt.CallContext,
    ) -> _rt.Returns[LinkEnd_LinkResults, LinkEnd_LinkResults_Fields]: ...

class Witness_EndedResults(_rt.StructReader, size=(0, 1), id=0x8dd56e813c29a634):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Witness_EndedResults_Builder"
    reason: _rt.Struct[process_capnp.ExitReason, process_capnp.ExitReason_Builder, process_capnp.ExitReason_Fields] = _rt.at(0)
    has_reason = _rt.has("reason")
    @staticmethod
    def new(**fields: _rt.Unpack[Witness_EndedResults_Fields]) -> Witness_EndedResults_Builder:
        return _rt.new_message(Witness_EndedResults_Builder, fields)
class Witness_EndedResults_Builder(Witness_EndedResults, _rt.StructBuilder):
    __slots__ = ()
    init_reason: _rt.InitStruct[process_capnp.ExitReason_Builder] = _rt.init("reason")
class Witness_EndedResults_Promise(_rt.PendingCall[Witness_EndedResults]): __slots__ = ()

class Witness(_rt.Client, id=0xc6a5b7a5a8f20a37):
    """Observes a process without granting control over it."""
    __slots__ = ()
    EndedParams: _rt.TypeAlias = "_rt.Empty"
    EndedResults: _rt.TypeAlias = "Witness_EndedResults"
    Server: _rt.TypeAlias = "Witness_Server"
    @_rt.method(0)
    def ended(self) -> Witness_EndedResults_Promise:
        """Returns when the process has ended."""
        ...
class Witness_Server(_rt.Server, client=Witness):
    __slots__ = ()
    @_rt.abstractmethod
    async def ended(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Witness_EndedResults, Witness_EndedResults_Fields]: ...

class Half(Witness, id=0xd6beb3e30a856ae3):
    """The half of a link that one `link` call created. It is also a witness of the process at that end."""
    __slots__ = ()
    UndoParams: _rt.TypeAlias = "_rt.Empty"
    UndoResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Half_Server"
    @_rt.method(0)
    def undo(self) -> _rt.Empty_Promise:
        """Remove this half immediately. Has no effect if it was already removed or replaced."""
        ...
class Half_Server(Witness_Server, client=Half):
    __slots__ = ()
    @_rt.abstractmethod
    async def undo(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:
    from . import actors_capnp
else:
    actors_capnp = _rt.schema_module(globals(), 'actors.capnp', 'actors_capnp', 0xd3a1f5c27be94c61)
if _rt.TYPE_CHECKING:
    from . import blobs_capnp
else:
    blobs_capnp = _rt.schema_module(globals(), 'blobs.capnp', 'blobs_capnp', 0xd1f0c53b7a2e9b46)
if _rt.TYPE_CHECKING:
    from . import core_capnp
else:
    core_capnp = _rt.schema_module(globals(), 'core.capnp', 'core_capnp', 0xe82706a772b0927b)
if _rt.TYPE_CHECKING:
    from . import kept_capnp
else:
    kept_capnp = _rt.schema_module(globals(), 'kept.capnp', 'kept_capnp', 0xe4a7c2d91b6f3a85)
if _rt.TYPE_CHECKING:
    from . import process_capnp
else:
    process_capnp = _rt.schema_module(globals(), 'process.capnp', 'process_capnp', 0x9a51e53177277763)
if _rt.TYPE_CHECKING:
    from . import questions_capnp
else:
    questions_capnp = _rt.schema_module(globals(), 'questions.capnp', 'questions_capnp', 0xc7b06ea1f2b0a3d9)
if _rt.TYPE_CHECKING:
    from . import store_capnp
else:
    store_capnp = _rt.schema_module(globals(), 'store.capnp', 'store_capnp', 0xd5f1c3a08e6b4927)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Peering_Found_Fields = _rt.TypedDict("Peering_Found_Fields", {
        "unknown": "bool", "capability": "_rt.AnyClient | _rt.AnyServer | None", "ended": "bool",
    }, total=False)
    Peering_SessionForParams_Fields = _rt.TypedDict("Peering_SessionForParams_Fields", {
        "account": "_rt.Bytes | None", "for_program": "bool",
    }, total=False)
    Peering_SessionForResults_Fields = _rt.TypedDict("Peering_SessionForResults_Fields", {
        "session": "core_capnp.Session | core_capnp.Session_Fields",
    }, total=False)
    Peering_BytecodeResults_Fields = _rt.TypedDict("Peering_BytecodeResults_Fields", {
        "cache": "process_capnp.BytecodeCache | process_capnp.BytecodeCache_Server | None",
    }, total=False)
    Peering_ProcessParams_Fields = _rt.TypedDict("Peering_ProcessParams_Fields", {
        "reference": "_rt.Bytes | None",
    }, total=False)
    Peering_ProcessResults_Fields = _rt.TypedDict("Peering_ProcessResults_Fields", {
        "id": "int", "pid": "int", "end": "LinkEnd | LinkEnd_Server | None", "account": "str",
    }, total=False)
    Peering_DecideParams_Fields = _rt.TypedDict("Peering_DecideParams_Fields", {
        "reference": "_rt.Bytes | None", "linked": "bool", "id": "int", "pid": "int",
        "end": "LinkEnd | LinkEnd_Server | None", "account": "str | None",
    }, total=False)
    Peering_OfferedParams_Fields = _rt.TypedDict("Peering_OfferedParams_Fields", {
        "reference": "_rt.Bytes | None",
    }, total=False)
    Peering_OfferedResults_Fields = _rt.TypedDict("Peering_OfferedResults_Fields", {
        "capability": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Peering_BlobsResults_Fields = _rt.TypedDict("Peering_BlobsResults_Fields", {
        "source": "blobs_capnp.BlobSource | blobs_capnp.BlobSource_Server | None",
    }, total=False)
    Peering_ResumeParams_Fields = _rt.TypedDict("Peering_ResumeParams_Fields", {
        "connection": "_rt.Bytes | None", "held": "_rt.Iterable[int] | None",
    }, total=False)
    Peering_ResumeResults_Fields = _rt.TypedDict("Peering_ResumeResults_Fields", {
        "found": "_rt.Iterable[Peering_Found | Peering_Found_Fields]",
    }, total=False)
    Peering_StoreResults_Fields = _rt.TypedDict("Peering_StoreResults_Fields", {
        "member": "store_capnp.Member | store_capnp.Member_Server | None",
    }, total=False)
    Peering_QuestionsParams_Fields = _rt.TypedDict("Peering_QuestionsParams_Fields", {
        "account": "_rt.Bytes | None",
    }, total=False)
    Peering_QuestionsResults_Fields = _rt.TypedDict("Peering_QuestionsResults_Fields", {
        "questions": "questions_capnp.Questions | questions_capnp.Questions_Server | None",
    }, total=False)
    Peering_SandboxesParams_Fields = _rt.TypedDict("Peering_SandboxesParams_Fields", {
        "account": "_rt.Bytes | None",
    }, total=False)
    Peering_SandboxesResults_Fields = _rt.TypedDict("Peering_SandboxesResults_Fields", {
        "sandboxes": "kept_capnp.Sandboxes | kept_capnp.Sandboxes_Server | None",
    }, total=False)
    Peering_SavingResults_Fields = _rt.TypedDict("Peering_SavingResults_Fields", {
        "saving": "bool",
    }, total=False)
    Peering_RelayLinkParams_Fields = _rt.TypedDict("Peering_RelayLinkParams_Fields", {
        "caller": "RelayLink | RelayLink_Server | None",
    }, total=False)
    Peering_RelayLinkResults_Fields = _rt.TypedDict("Peering_RelayLinkResults_Fields", {
        "callee": "RelayLink | RelayLink_Server | None",
    }, total=False)
    Peering_ActorsParams_Fields = _rt.TypedDict("Peering_ActorsParams_Fields", {
        "account": "_rt.Bytes | None",
    }, total=False)
    Peering_ActorsResults_Fields = _rt.TypedDict("Peering_ActorsResults_Fields", {
        "host": "actors_capnp.ActorHost | actors_capnp.ActorHost_Server | None",
    }, total=False)
    RelayLink_DialBackResults_Fields = _rt.TypedDict("RelayLink_DialBackResults_Fields", {
        "reached": "bool",
    }, total=False)
    RelayLink_ForwardParams_Fields = _rt.TypedDict("RelayLink_ForwardParams_Fields", {
        "to": "_rt.Bytes | None", "datagram": "_rt.Bytes | None",
    }, total=False)
    RelayLink_ConnectParams_Fields = _rt.TypedDict("RelayLink_ConnectParams_Fields", {
        "to": "_rt.Bytes | None",
    }, total=False)
    RelayLink_ConnectResults_Fields = _rt.TypedDict("RelayLink_ConnectResults_Fields", {
        "ticket": "_rt.Bytes",
    }, total=False)
    RelayLink_CallBackParams_Fields = _rt.TypedDict("RelayLink_CallBackParams_Fields", {
        "ticket": "_rt.Bytes | None", "relayed": "bool",
    }, total=False)
    LinkEnd_LinkParams_Fields = _rt.TypedDict("LinkEnd_LinkParams_Fields", {
        "id": "int", "pid": "int", "witness": "Witness | Witness_Server | None", "account": "str | None",
    }, total=False)
    LinkEnd_LinkResults_Fields = _rt.TypedDict("LinkEnd_LinkResults_Fields", {
        "half": "Half | Half_Server | None",
    }, total=False)
    Witness_EndedResults_Fields = _rt.TypedDict("Witness_EndedResults_Fields", {
        "reason": "process_capnp.ExitReason | process_capnp.ExitReason_Fields",
    }, total=False)
