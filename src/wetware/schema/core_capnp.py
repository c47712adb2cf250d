"""Generated from core.capnp by `python -m wetware.capnp.generate`; do not edit.

The session that a guest or a client receives, and its executor.

Wire-compatible with core.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics are
the same. Additions come last in each interface and struct.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xe82706a772b0927b

class SpawnRequest_Input(_rt.CapnpEnum):
    CLOSED = 0
    CONTENT = 1
    PIPE = 2

class SpawnRequest_Output(_rt.CapnpEnum):
    NULL = 0
    CAPTURE = 1
    """Retain the last megabyte."""
    INHERIT = 2
    """Use the caller's stream or, if the caller is not a process, that of `parent`."""
    PIPE = 3
    """Drop nothing: the program blocks while a megabyte is unread."""

class SpawnRequest_Channel(_rt.CapnpEnum):
    AUTOMATIC = 0
    STREAM = 1
    LISTENER = 2
    NONE = 3

class Terminal_LoginParams(_rt.StructReader, size=(0, 1), id=0xf7531ef46740370e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Terminal_LoginParams_Builder"
    account: _rt.Interface[cluster_capnp.Signer, cluster_capnp.Signer_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Terminal_LoginParams_Fields]) -> Terminal_LoginParams_Builder:
        return _rt.new_message(Terminal_LoginParams_Builder, fields)
class Terminal_LoginParams_Builder(Terminal_LoginParams, _rt.StructBuilder): __slots__ = ()

class Terminal_LoginResults(_rt.StructReader, size=(0, 1), id=0x9baeae5a95f57921):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Terminal_LoginResults_Builder"
    session: _rt.Struct[Session, Session_Builder, Session_Fields] = _rt.at(0)
    has_session = _rt.has("session")
    @staticmethod
    def new(**fields: _rt.Unpack[Terminal_LoginResults_Fields]) -> Terminal_LoginResults_Builder:
        return _rt.new_message(Terminal_LoginResults_Builder, fields)
class Terminal_LoginResults_Builder(Terminal_LoginResults, _rt.StructBuilder):
    __slots__ = ()
    init_session: _rt.InitStruct[Session_Builder] = _rt.init("session")
class Terminal_LoginResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    session: _rt.Pipelined[Session_Pipeline] = _rt.pipelined(0)
class Terminal_LoginResults_Promise(Terminal_LoginResults_Pipeline, _rt.PendingCall[Terminal_LoginResults]): __slots__ = ()

class Terminal(_rt.Client, id=0xc0c1a3f1fdbabdfd):
    __slots__ = ()
    LoginParams: _rt.TypeAlias = "Terminal_LoginParams"
    LoginResults: _rt.TypeAlias = "Terminal_LoginResults"
    Server: _rt.TypeAlias = "Terminal_Server"
    @_rt.method(0)
    def login(self, **params: _rt.Unpack[Terminal_LoginParams_Fields]) -> Terminal_LoginResults_Promise:
        """Return the capabilities granted to the account. A guest needs no account to log in to its own host."""
        ...
class Terminal_Server(_rt.Server, client=Terminal):
    __slots__ = ()
    @_rt.abstractmethod
    async def login(
        self, *, account: cluster_capnp.Signer, context: _rt.CallContext,
    ) -> _rt.Returns[Terminal_LoginResults, Terminal_LoginResults_Fields]: ...

class PeerLister_PeersResults(_rt.StructReader, size=(0, 1), id=0xe6dd1edc1453a4c3):
    __slots__ = ()
    Builder: _rt.TypeAlias = "PeerLister_PeersResults_Builder"
    session: _rt.Struct[Session, Session_Builder, Session_Fields] = _rt.at(0)
    has_session = _rt.has("session")
    @staticmethod
    def new(**fields: _rt.Unpack[PeerLister_PeersResults_Fields]) -> PeerLister_PeersResults_Builder:
        return _rt.new_message(PeerLister_PeersResults_Builder, fields)
class PeerLister_PeersResults_Builder(PeerLister_PeersResults, _rt.StructBuilder):
    __slots__ = ()
    init_session: _rt.InitStruct[Session_Builder] = _rt.init("session")
class PeerLister_PeersResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    session: _rt.Pipelined[Session_Pipeline] = _rt.pipelined(0)
class PeerLister_PeersResults_Promise(PeerLister_PeersResults_Pipeline, _rt.PendingCall[PeerLister_PeersResults]): __slots__ = ()

class PeerLister(_rt.Client, id=0x8e73ddc10aabd76d):
    __slots__ = ()
    PeersParams: _rt.TypeAlias = "_rt.Empty"
    PeersResults: _rt.TypeAlias = "PeerLister_PeersResults"
    Server: _rt.TypeAlias = "PeerLister_Server"
    @_rt.method(0)
    def peers(self) -> PeerLister_PeersResults_Promise: ...
class PeerLister_Server(_rt.Server, client=PeerLister):
    __slots__ = ()
    @_rt.abstractmethod
    async def peers(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[PeerLister_PeersResults, PeerLister_PeersResults_Fields]: ...

class Session_Extra(_rt.StructReader, size=(0, 2), id=0xb6ead80127ea2fdd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Session_Extra_Builder"
    name: _rt.Text = _rt.at(0)
    client: _rt.Capability = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Session_Extra_Fields]) -> Session_Extra_Builder:
        return _rt.new_message(Session_Extra_Builder, fields)
class Session_Extra_Builder(Session_Extra, _rt.StructBuilder): __slots__ = ()
class Session_Extra_Pipeline(_rt.Pipeline):
    __slots__ = ()
    client: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(1)
class Session_Extra_Promise(Session_Extra_Pipeline, _rt.PendingCall[Session_Extra]): __slots__ = ()

class Session_Local(_rt.StructReader, size=(4, 11), id=0xbce33359b4dd6c02):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Session_Local_Builder"
    peer: _rt.Text = _rt.at(0, doc="""The peer id of the node.""")
    server: _rt.UInt64 = _rt.at(0, doc="""The random number that the node chose when it started.""")
    host: _rt.Text = _rt.at(1, doc="""The host name, as reported by the operating system.""")
    revision: _rt.UInt16 = _rt.at(4, doc="""Always 6. Clients of 0.5.0 refuse a node with a lower number.""")
    core_only: _rt.Bool = _rt.at(80, doc="""True if the node runs without the built-in features, such as the key-value store and jobs.""")
    max_output: _rt.UInt64 = _rt.at(2)
    max_deadline: _rt.Float64 = _rt.at(3, doc="""The policy's limits for each process of the logged-in account. 0 for none.""")
    restricts_nodes: _rt.Bool = _rt.at(81, doc="""True if the policy accepts only the nodes that it lists. A client then fails over only to those.""")
    max_limits: _rt.Struct[Limits, Limits_Builder, Limits_Fields] = _rt.at(8, doc="""The highest `memory`, `descriptors` and `files` that the account may ask for.""")
    has_max_limits = _rt.has("max_limits")
    release: _rt.Text = _rt.at(9, doc="""The node's version, such as "0.6".""")
    store_origin: _rt.Text = _rt.at(10, doc="""Describes the extra `store` for `Store.remake`. Empty if that is leashed.""")
class Session_Local_Builder(Session_Local, _rt.StructBuilder):
    __slots__ = ()
    init_max_limits: _rt.InitStruct[Limits_Builder] = _rt.init("max_limits")

class Session(_rt.StructReader, size=(4, 11), id=0xc65521f186b6e059):
    """All capabilities of a guest or a client. A capability that was not granted is null."""
    __slots__ = ()
    Extra: _rt.TypeAlias = "Session_Extra"
    Local: _rt.TypeAlias = "Session_Local"
    Builder: _rt.TypeAlias = "Session_Builder"
    local: _rt.Group[Session_Local, Session_Local_Builder] = _rt.at()
    view: _rt.Interface[cluster_capnp.View, cluster_capnp.View_Server] = _rt.at(2)
    exec: _rt.Interface[Executor, Executor_Server] = _rt.at(3)
    cap_store: _rt.Interface[capstore_capnp.CapStore, capstore_capnp.CapStore_Server] = _rt.at(4)
    extra: _rt.StructList[Session_Extra, Session_Extra_Builder, Session_Extra_Fields] = _rt.at(5, doc="""Additional named capabilities of any type.""")
    accounts: _rt.Capability = _rt.at(6, doc="""An `accounts.capnp:Accounts` for the logged-in account. Null for guests.""")
    dial_key: _rt.Data = _rt.at(7, doc="""A secret for `Executor.dialPeer` and `describe`. Only a client's session has it; never give it to a program.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Session_Fields]) -> Session_Builder:
        return _rt.new_message(Session_Builder, fields)
class Session_Builder(Session, _rt.StructBuilder):
    __slots__ = ()
    init_extra: _rt.InitList[Session_Extra_Builder] = _rt.init("extra")
class Session_Pipeline(_rt.Pipeline):
    __slots__ = ()
    view: _rt.Pipelined[cluster_capnp.View] = _rt.pipelined(2)
    exec: _rt.Pipelined[Executor] = _rt.pipelined(3)
    cap_store: _rt.Pipelined[capstore_capnp.CapStore] = _rt.pipelined(4)
    accounts: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(6)
class Session_Promise(Session_Pipeline, _rt.PendingCall[Session]): __slots__ = ()

class Executor_ExecParams(_rt.StructReader, size=(1, 3), id=0x969e88e97ed79d94):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_ExecParams_Builder"
    session: _rt.Struct[Session, Session_Builder, Session_Fields] = _rt.at(0)
    has_session = _rt.has("session")
    bytecode: _rt.Data = _rt.at(1)
    ppid: _rt.UInt32 = _rt.at(0)
    args: _rt.TextList = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_ExecParams_Fields]) -> Executor_ExecParams_Builder:
        return _rt.new_message(Executor_ExecParams_Builder, fields)
class Executor_ExecParams_Builder(Executor_ExecParams, _rt.StructBuilder):
    __slots__ = ()
    init_session: _rt.InitStruct[Session_Builder] = _rt.init("session")
    init_args: _rt.InitList[str] = _rt.init("args")

class Executor_ExecResults(_rt.StructReader, size=(0, 1), id=0xd698fc716f499b07):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_ExecResults_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_ExecResults_Fields]) -> Executor_ExecResults_Builder:
        return _rt.new_message(Executor_ExecResults_Builder, fields)
class Executor_ExecResults_Builder(Executor_ExecResults, _rt.StructBuilder): __slots__ = ()
class Executor_ExecResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    process: _rt.Pipelined[process_capnp.Process] = _rt.pipelined(0)
class Executor_ExecResults_Promise(Executor_ExecResults_Pipeline, _rt.PendingCall[Executor_ExecResults]): __slots__ = ()

class Executor_ExecCachedParams(_rt.StructReader, size=(1, 3), id=0xb52aad0122df1319):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_ExecCachedParams_Builder"
    session: _rt.Struct[Session, Session_Builder, Session_Fields] = _rt.at(0)
    has_session = _rt.has("session")
    cid: _rt.Data = _rt.at(1)
    ppid: _rt.UInt32 = _rt.at(0)
    args: _rt.TextList = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_ExecCachedParams_Fields]) -> Executor_ExecCachedParams_Builder:
        return _rt.new_message(Executor_ExecCachedParams_Builder, fields)
class Executor_ExecCachedParams_Builder(Executor_ExecCachedParams, _rt.StructBuilder):
    __slots__ = ()
    init_session: _rt.InitStruct[Session_Builder] = _rt.init("session")
    init_args: _rt.InitList[str] = _rt.init("args")

class Executor_ExecCachedResults(_rt.StructReader, size=(0, 1), id=0x81914daea9a63e6e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_ExecCachedResults_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_ExecCachedResults_Fields]) -> Executor_ExecCachedResults_Builder:
        return _rt.new_message(Executor_ExecCachedResults_Builder, fields)
class Executor_ExecCachedResults_Builder(Executor_ExecCachedResults, _rt.StructBuilder): __slots__ = ()
class Executor_ExecCachedResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    process: _rt.Pipelined[process_capnp.Process] = _rt.pipelined(0)
class Executor_ExecCachedResults_Promise(Executor_ExecCachedResults_Pipeline, _rt.PendingCall[Executor_ExecCachedResults]): __slots__ = ()

class Executor_PsResults(_rt.StructReader, size=(0, 1), id=0xd13bb87cc9defbdd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_PsResults_Builder"
    procs: _rt.StructList[process_capnp.Info, process_capnp.Info_Builder, process_capnp.Info_Fields] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_PsResults_Fields]) -> Executor_PsResults_Builder:
        return _rt.new_message(Executor_PsResults_Builder, fields)
class Executor_PsResults_Builder(Executor_PsResults, _rt.StructBuilder):
    __slots__ = ()
    init_procs: _rt.InitList[process_capnp.Info_Builder] = _rt.init("procs")
class Executor_PsResults_Promise(_rt.PendingCall[Executor_PsResults]): __slots__ = ()

class Executor_BytecodeCacheResults(_rt.StructReader, size=(0, 1), id=0x9315a840d2a15700):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_BytecodeCacheResults_Builder"
    cache: _rt.Interface[process_capnp.BytecodeCache, process_capnp.BytecodeCache_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_BytecodeCacheResults_Fields]) -> Executor_BytecodeCacheResults_Builder:
        return _rt.new_message(Executor_BytecodeCacheResults_Builder, fields)
class Executor_BytecodeCacheResults_Builder(Executor_BytecodeCacheResults, _rt.StructBuilder): __slots__ = ()
class Executor_BytecodeCacheResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    cache: _rt.Pipelined[process_capnp.BytecodeCache] = _rt.pipelined(0)
class Executor_BytecodeCacheResults_Promise(Executor_BytecodeCacheResults_Pipeline, _rt.PendingCall[Executor_BytecodeCacheResults]): __slots__ = ()

class Executor_DialPeerParams(_rt.StructReader, size=(0, 2), id=0xbe2475e52b796657):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_DialPeerParams_Builder"
    peer_id: _rt.Data = _rt.at(0)
    dial_key: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_DialPeerParams_Fields]) -> Executor_DialPeerParams_Builder:
        return _rt.new_message(Executor_DialPeerParams_Builder, fields)
class Executor_DialPeerParams_Builder(Executor_DialPeerParams, _rt.StructBuilder): __slots__ = ()

class Executor_DialPeerResults(_rt.StructReader, size=(1, 1), id=0x9dbddd0e637e25ac):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_DialPeerResults_Builder"
    session: _rt.Struct[Session, Session_Builder, Session_Fields] = _rt.at(0)
    has_session = _rt.has("session")
    self_: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_DialPeerResults_Fields]) -> Executor_DialPeerResults_Builder:
        return _rt.new_message(Executor_DialPeerResults_Builder, fields)
class Executor_DialPeerResults_Builder(Executor_DialPeerResults, _rt.StructBuilder):
    __slots__ = ()
    init_session: _rt.InitStruct[Session_Builder] = _rt.init("session")
class Executor_DialPeerResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    session: _rt.Pipelined[Session_Pipeline] = _rt.pipelined(0)
class Executor_DialPeerResults_Promise(Executor_DialPeerResults_Pipeline, _rt.PendingCall[Executor_DialPeerResults]): __slots__ = ()

class Executor_SpawnParams(_rt.StructReader, size=(0, 1), id=0xa30f8d4b539ce176):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_SpawnParams_Builder"
    request: _rt.Struct[SpawnRequest, SpawnRequest_Builder, SpawnRequest_Fields] = _rt.at(0)
    has_request = _rt.has("request")
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_SpawnParams_Fields]) -> Executor_SpawnParams_Builder:
        return _rt.new_message(Executor_SpawnParams_Builder, fields)
class Executor_SpawnParams_Builder(Executor_SpawnParams, _rt.StructBuilder):
    __slots__ = ()
    init_request: _rt.InitStruct[SpawnRequest_Builder] = _rt.init("request")

class Executor_SpawnResults(_rt.StructReader, size=(1, 4), id=0xe07113a66bea48db):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_SpawnResults_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    isolated: _rt.Bool = _rt.at(0)
    end: _rt.Struct[End, End_Builder, End_Fields] = _rt.at(1)
    has_end = _rt.has("end")
    started: _rt.Struct[Started, Started_Builder, Started_Fields] = _rt.at(2)
    has_started = _rt.has("started")
    sandbox: _rt.Capability = _rt.at(3)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_SpawnResults_Fields]) -> Executor_SpawnResults_Builder:
        return _rt.new_message(Executor_SpawnResults_Builder, fields)
class Executor_SpawnResults_Builder(Executor_SpawnResults, _rt.StructBuilder):
    __slots__ = ()
    init_end: _rt.InitStruct[End_Builder] = _rt.init("end")
    init_started: _rt.InitStruct[Started_Builder] = _rt.init("started")
class Executor_SpawnResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    process: _rt.Pipelined[process_capnp.Process] = _rt.pipelined(0)
    sandbox: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(3)
class Executor_SpawnResults_Promise(Executor_SpawnResults_Pipeline, _rt.PendingCall[Executor_SpawnResults]): __slots__ = ()

class Executor_FindParams(_rt.StructReader, size=(1, 0), id=0xcad0ff76692b378f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_FindParams_Builder"
    pid: _rt.UInt32 = _rt.at(0)
    ended: _rt.Bool = _rt.at(32)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_FindParams_Fields]) -> Executor_FindParams_Builder:
        return _rt.new_message(Executor_FindParams_Builder, fields)
class Executor_FindParams_Builder(Executor_FindParams, _rt.StructBuilder): __slots__ = ()

class Executor_FindResults(_rt.StructReader, size=(0, 1), id=0x9f9e3edf227eb7f0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_FindResults_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_FindResults_Fields]) -> Executor_FindResults_Builder:
        return _rt.new_message(Executor_FindResults_Builder, fields)
class Executor_FindResults_Builder(Executor_FindResults, _rt.StructBuilder): __slots__ = ()
class Executor_FindResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    process: _rt.Pipelined[process_capnp.Process] = _rt.pipelined(0)
class Executor_FindResults_Promise(Executor_FindResults_Pipeline, _rt.PendingCall[Executor_FindResults]): __slots__ = ()

class Executor_NarrowedParams(_rt.StructReader, size=(1, 0), id=0xf2a3c8faea551b0e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_NarrowedParams_Builder"
    cluster: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_NarrowedParams_Fields]) -> Executor_NarrowedParams_Builder:
        return _rt.new_message(Executor_NarrowedParams_Builder, fields)
class Executor_NarrowedParams_Builder(Executor_NarrowedParams, _rt.StructBuilder): __slots__ = ()

class Executor_NarrowedResults(_rt.StructReader, size=(0, 1), id=0xddd83a30c333f22b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_NarrowedResults_Builder"
    executor: _rt.Interface[Executor, Executor_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_NarrowedResults_Fields]) -> Executor_NarrowedResults_Builder:
        return _rt.new_message(Executor_NarrowedResults_Builder, fields)
class Executor_NarrowedResults_Builder(Executor_NarrowedResults, _rt.StructBuilder): __slots__ = ()
class Executor_NarrowedResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    executor: _rt.Pipelined[Executor] = _rt.pipelined(0)
class Executor_NarrowedResults_Promise(Executor_NarrowedResults_Pipeline, _rt.PendingCall[Executor_NarrowedResults]): __slots__ = ()

class Executor_IntroduceParams(_rt.StructReader, size=(0, 1), id=0xda1a29a023ca710c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_IntroduceParams_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_IntroduceParams_Fields]) -> Executor_IntroduceParams_Builder:
        return _rt.new_message(Executor_IntroduceParams_Builder, fields)
class Executor_IntroduceParams_Builder(Executor_IntroduceParams, _rt.StructBuilder): __slots__ = ()

class Executor_IntroduceResults(_rt.StructReader, size=(0, 1), id=0xdf940c1c6a40e0e6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_IntroduceResults_Builder"
    capability: _rt.Capability = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_IntroduceResults_Fields]) -> Executor_IntroduceResults_Builder:
        return _rt.new_message(Executor_IntroduceResults_Builder, fields)
class Executor_IntroduceResults_Builder(Executor_IntroduceResults, _rt.StructBuilder): __slots__ = ()
class Executor_IntroduceResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    capability: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
class Executor_IntroduceResults_Promise(Executor_IntroduceResults_Pipeline, _rt.PendingCall[Executor_IntroduceResults]): __slots__ = ()

class Executor_PrepareParams(_rt.StructReader, size=(0, 2), id=0xb5137625327116d9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_PrepareParams_Builder"
    cid: _rt.Data = _rt.at(0)
    source: _rt.Interface[process_capnp.BytecodeCache, process_capnp.BytecodeCache_Server] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_PrepareParams_Fields]) -> Executor_PrepareParams_Builder:
        return _rt.new_message(Executor_PrepareParams_Builder, fields)
class Executor_PrepareParams_Builder(Executor_PrepareParams, _rt.StructBuilder): __slots__ = ()

class Executor_PrepareResults(_rt.StructReader, size=(0, 1), id=0x878ff6d06475e050):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_PrepareResults_Builder"
    problem: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_PrepareResults_Fields]) -> Executor_PrepareResults_Builder:
        return _rt.new_message(Executor_PrepareResults_Builder, fields)
class Executor_PrepareResults_Builder(Executor_PrepareResults, _rt.StructBuilder): __slots__ = ()
class Executor_PrepareResults_Promise(_rt.PendingCall[Executor_PrepareResults]): __slots__ = ()

class Executor_EndedResults(_rt.StructReader, size=(0, 1), id=0xb66ad370935a6442):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_EndedResults_Builder"
    procs: _rt.StructList[process_capnp.Info, process_capnp.Info_Builder, process_capnp.Info_Fields] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_EndedResults_Fields]) -> Executor_EndedResults_Builder:
        return _rt.new_message(Executor_EndedResults_Builder, fields)
class Executor_EndedResults_Builder(Executor_EndedResults, _rt.StructBuilder):
    __slots__ = ()
    init_procs: _rt.InitList[process_capnp.Info_Builder] = _rt.init("procs")
class Executor_EndedResults_Promise(_rt.PendingCall[Executor_EndedResults]): __slots__ = ()

class Executor_RestParams(_rt.StructReader, size=(0, 2), id=0xb7a3e964ca6b952f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_RestParams_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    limits: _rt.Struct[Limits, Limits_Builder, Limits_Fields] = _rt.at(1)
    has_limits = _rt.has("limits")
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_RestParams_Fields]) -> Executor_RestParams_Builder:
        return _rt.new_message(Executor_RestParams_Builder, fields)
class Executor_RestParams_Builder(Executor_RestParams, _rt.StructBuilder):
    __slots__ = ()
    init_limits: _rt.InitStruct[Limits_Builder] = _rt.init("limits")

class Executor_RestResults(_rt.StructReader, size=(0, 1), id=0x98573c9dd1f018a5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_RestResults_Builder"
    state: _rt.Interface[State, State_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_RestResults_Fields]) -> Executor_RestResults_Builder:
        return _rt.new_message(Executor_RestResults_Builder, fields)
class Executor_RestResults_Builder(Executor_RestResults, _rt.StructBuilder): __slots__ = ()
class Executor_RestResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    state: _rt.Pipelined[State] = _rt.pipelined(0)
class Executor_RestResults_Promise(Executor_RestResults_Pipeline, _rt.PendingCall[Executor_RestResults]): __slots__ = ()

class Executor_SavedParams(_rt.StructReader, size=(0, 1), id=0xbab24a72097127b3):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_SavedParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_SavedParams_Fields]) -> Executor_SavedParams_Builder:
        return _rt.new_message(Executor_SavedParams_Builder, fields)
class Executor_SavedParams_Builder(Executor_SavedParams, _rt.StructBuilder): __slots__ = ()

class Executor_SavedResults(_rt.StructReader, size=(0, 1), id=0x8f02d363025e7856):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_SavedResults_Builder"
    state: _rt.Interface[State, State_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_SavedResults_Fields]) -> Executor_SavedResults_Builder:
        return _rt.new_message(Executor_SavedResults_Builder, fields)
class Executor_SavedResults_Builder(Executor_SavedResults, _rt.StructBuilder): __slots__ = ()
class Executor_SavedResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    state: _rt.Pipelined[State] = _rt.pipelined(0)
class Executor_SavedResults_Promise(Executor_SavedResults_Pipeline, _rt.PendingCall[Executor_SavedResults]): __slots__ = ()

class Executor_LinkModulesParams(_rt.StructReader, size=(0, 2), id=0xb602916004d1f5ee):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_LinkModulesParams_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    state: _rt.Interface[State, State_Server] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_LinkModulesParams_Fields]) -> Executor_LinkModulesParams_Builder:
        return _rt.new_message(Executor_LinkModulesParams_Builder, fields)
class Executor_LinkModulesParams_Builder(Executor_LinkModulesParams, _rt.StructBuilder): __slots__ = ()

class Executor_LinkModulesResults(_rt.StructReader, size=(0, 1), id=0xc17362be2e864443):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_LinkModulesResults_Builder"
    state: _rt.Interface[State, State_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_LinkModulesResults_Fields]) -> Executor_LinkModulesResults_Builder:
        return _rt.new_message(Executor_LinkModulesResults_Builder, fields)
class Executor_LinkModulesResults_Builder(Executor_LinkModulesResults, _rt.StructBuilder): __slots__ = ()
class Executor_LinkModulesResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    state: _rt.Pipelined[State] = _rt.pipelined(0)
class Executor_LinkModulesResults_Promise(Executor_LinkModulesResults_Pipeline, _rt.PendingCall[Executor_LinkModulesResults]): __slots__ = ()

class Executor_DescribeParams(_rt.StructReader, size=(2, 1), id=0xba295ab9d884e59d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_DescribeParams_Builder"
    pid: _rt.UInt32 = _rt.at(0)
    time: _rt.Int64 = _rt.at(1)
    dial_key: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_DescribeParams_Fields]) -> Executor_DescribeParams_Builder:
        return _rt.new_message(Executor_DescribeParams_Builder, fields)
class Executor_DescribeParams_Builder(Executor_DescribeParams, _rt.StructBuilder): __slots__ = ()

class Executor_DescribeResults(_rt.StructReader, size=(0, 1), id=0xbe02b57b354fee1d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Executor_DescribeResults_Builder"
    json: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Executor_DescribeResults_Fields]) -> Executor_DescribeResults_Builder:
        return _rt.new_message(Executor_DescribeResults_Builder, fields)
class Executor_DescribeResults_Builder(Executor_DescribeResults, _rt.StructBuilder): __slots__ = ()
class Executor_DescribeResults_Promise(_rt.PendingCall[Executor_DescribeResults]): __slots__ = ()

class Executor(_rt.Client, id=0x804fe3440f678ff3):
    """Runs programs as processes. Only the holder's own process and its descendants are visible through an
    executor, unless access to all processes was granted.
    """
    __slots__ = ()
    ExecParams: _rt.TypeAlias = "Executor_ExecParams"
    ExecResults: _rt.TypeAlias = "Executor_ExecResults"
    ExecCachedParams: _rt.TypeAlias = "Executor_ExecCachedParams"
    ExecCachedResults: _rt.TypeAlias = "Executor_ExecCachedResults"
    PsParams: _rt.TypeAlias = "_rt.Empty"
    PsResults: _rt.TypeAlias = "Executor_PsResults"
    BytecodeCacheParams: _rt.TypeAlias = "_rt.Empty"
    BytecodeCacheResults: _rt.TypeAlias = "Executor_BytecodeCacheResults"
    DialPeerParams: _rt.TypeAlias = "Executor_DialPeerParams"
    DialPeerResults: _rt.TypeAlias = "Executor_DialPeerResults"
    SpawnParams: _rt.TypeAlias = "Executor_SpawnParams"
    SpawnResults: _rt.TypeAlias = "Executor_SpawnResults"
    FindParams: _rt.TypeAlias = "Executor_FindParams"
    FindResults: _rt.TypeAlias = "Executor_FindResults"
    NarrowedParams: _rt.TypeAlias = "Executor_NarrowedParams"
    NarrowedResults: _rt.TypeAlias = "Executor_NarrowedResults"
    IntroduceParams: _rt.TypeAlias = "Executor_IntroduceParams"
    IntroduceResults: _rt.TypeAlias = "Executor_IntroduceResults"
    PrepareParams: _rt.TypeAlias = "Executor_PrepareParams"
    PrepareResults: _rt.TypeAlias = "Executor_PrepareResults"
    EndedParams: _rt.TypeAlias = "_rt.Empty"
    EndedResults: _rt.TypeAlias = "Executor_EndedResults"
    RestParams: _rt.TypeAlias = "Executor_RestParams"
    RestResults: _rt.TypeAlias = "Executor_RestResults"
    SavedParams: _rt.TypeAlias = "Executor_SavedParams"
    SavedResults: _rt.TypeAlias = "Executor_SavedResults"
    LinkModulesParams: _rt.TypeAlias = "Executor_LinkModulesParams"
    LinkModulesResults: _rt.TypeAlias = "Executor_LinkModulesResults"
    DescribeParams: _rt.TypeAlias = "Executor_DescribeParams"
    DescribeResults: _rt.TypeAlias = "Executor_DescribeResults"
    Server: _rt.TypeAlias = "Executor_Server"
    @_rt.method(0)
    def exec(self, **params: _rt.Unpack[Executor_ExecParams_Fields]) -> Executor_ExecResults_Promise:
        """Run a program with only the capabilities in `session`. Its arguments are its pid, its parent's pid, its
        CID, then `args`. If `ppid` is 0 or not visible to the caller, the caller is the parent. The program
        starts even if the call is cancelled; it then ends when the caller releases the executor.
        """
        ...
    @_rt.method(1)
    def exec_cached(self, **params: _rt.Unpack[Executor_ExecCachedParams_Fields]) -> Executor_ExecCachedResults_Promise:
        """Like `exec`, for a program in the bytecode cache."""
        ...
    @_rt.method(2)
    def ps(self) -> Executor_PsResults_Promise:
        """List the live processes visible to the caller, sorted by pid."""
        ...
    @_rt.method(3)
    def bytecode_cache(self) -> Executor_BytecodeCacheResults_Promise: ...
    @_rt.method(4)
    def dial_peer(self, **params: _rt.Unpack[Executor_DialPeerParams_Fields]) -> Executor_DialPeerResults_Promise:
        """Return the caller's session on another node. If the peer is this node, `self` is true and `session` is
        null. `peerId` is either the 38-byte binary id or the text in `View.Record.peer`. Without the account's
        `Session.dialKey`, the caller counts as a program, and gets only the capabilities meant for programs.
        """
        ...
    @_rt.method(5)
    def spawn(self, **params: _rt.Unpack[Executor_SpawnParams_Fields]) -> Executor_SpawnResults_Promise:
        """Run a program with POSIX-style arguments and only the resources that the request lists. `isolated` is true
        if it runs in its own operating-system process; nodes without that feature return false. If `request.soon`
        is set and the process ends quickly, `end` is returned instead of `process`. `started` accompanies
        `process`, and saves a call of `Process.info`.
        """
        ...
    @_rt.method(6)
    def find(self, **params: _rt.Unpack[Executor_FindParams_Fields]) -> Executor_FindResults_Promise:
        """Return a live or detached process that is visible to the caller; with `ended`, also any other that the
        method `ended` lists.
        """
        ...
    @_rt.method(7)
    def narrowed(self, **params: _rt.Unpack[Executor_NarrowedParams_Fields]) -> Executor_NarrowedResults_Promise:
        """Return an executor that can access only the processes spawned through it. With `cluster`, it keeps the
        right to use `SpawnRequest.node`; the call fails if this executor lacks that right.
        """
        ...
    @_rt.method(8)
    def introduce(self, **params: _rt.Unpack[Executor_IntroduceParams_Fields]) -> Executor_IntroduceResults_Promise:
        """Wait for the capability that a process provides (`Process.bootstrap`). If the process is on another node
        of the cluster, this node connects to the capability directly, so that local holders need no intermediary.
        The capability does not keep the process alive.
        """
        ...
    @_rt.method(9)
    def prepare(self, **params: _rt.Unpack[Executor_PrepareParams_Fields]) -> Executor_PrepareResults_Promise:
        """Fetch and compile a program in advance, so that a later spawn is fast. `problem` explains why the program
        cannot run on this node, and is empty if it can.
        """
        ...
    @_rt.method(10)
    def ended(self) -> Executor_EndedResults_Promise:
        """List the ended processes that the node still has records of and the caller may see, sorted by pid."""
        ...
    @_rt.method(11)
    def rest(self, **params: _rt.Unpack[Executor_RestParams_Fields]) -> Executor_RestResults_Promise:
        """Capture the state of a persistent Python interpreter when it next becomes idle. After this call returns,
        the caller must make the interpreter call `prepare-rest` (`guest/runner/guest.wit`). The state has the
        process's limits, lowered to `limits`: the caller enforces a session's `output` limit itself.
        """
        ...
    @_rt.method(12)
    def saved(self, **params: _rt.Unpack[Executor_SavedParams_Fields]) -> Executor_SavedResults_Promise:
        """Return a saved session of the caller's account, from any node of the cluster."""
        ...
    @_rt.method(13)
    def link_modules(self, **params: _rt.Unpack[Executor_LinkModulesParams_Fields]) -> Executor_LinkModulesResults_Promise:
        """Return a state whose interpreter also has the native modules that pip has installed among its files, or
        null if it lacks none. `state` is from `rest` of the running `process`, which has the limits and pays.
        """
        ...
    @_rt.method(14)
    def describe(self, **params: _rt.Unpack[Executor_DescribeParams_Fields]) -> Executor_DescribeResults_Promise:
        """Return the relatives, limits, grants and open calls of the live process with this pid and `Info.time`, as
        in `ww describe --json`. Only for clients of its account, and operators, who prove with `Session.dialKey`
        that they are not programs.
        """
        ...
class Executor_Server(_rt.Server, client=Executor):
    __slots__ = ()
    @_rt.abstractmethod
    async def exec(
        self, *, session: Session, bytecode: memoryview, ppid: int, args: _rt.ListReader[str],
        context: _rt.CallContext,
    ) -> _rt.Returns[Executor_ExecResults, Executor_ExecResults_Fields]: ...
    @_rt.abstractmethod
    async def exec_cached(
        self, *, session: Session, cid: memoryview, ppid: int, args: _rt.ListReader[str],
        context: _rt.CallContext,
    ) -> _rt.Returns[Executor_ExecCachedResults, Executor_ExecCachedResults_Fields]: ...
    @_rt.abstractmethod
    async def ps(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_PsResults, Executor_PsResults_Fields]: ...
    @_rt.abstractmethod
    async def bytecode_cache(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_BytecodeCacheResults, Executor_BytecodeCacheResults_Fields]: ...
    @_rt.abstractmethod
    async def dial_peer(
        self, *, peer_id: memoryview, dial_key: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_DialPeerResults, Executor_DialPeerResults_Fields]: ...
    @_rt.abstractmethod
    async def spawn(
        self, *, request: SpawnRequest, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_SpawnResults, Executor_SpawnResults_Fields]: ...
    @_rt.abstractmethod
    async def find(
        self, *, pid: int, ended: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_FindResults, Executor_FindResults_Fields]: ...
    @_rt.abstractmethod
    async def narrowed(
        self, *, cluster: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_NarrowedResults, Executor_NarrowedResults_Fields]: ...
    @_rt.abstractmethod
    async def introduce(
        self, *, process: process_capnp.Process, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_IntroduceResults, Executor_IntroduceResults_Fields]: ...
    @_rt.abstractmethod
    async def prepare(
        self, *, cid: memoryview, source: process_capnp.BytecodeCache, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_PrepareResults, Executor_PrepareResults_Fields]: ...
    @_rt.abstractmethod
    async def ended(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_EndedResults, Executor_EndedResults_Fields]: ...
    @_rt.abstractmethod
    async def rest(
        self, *, process: process_capnp.Process, limits: Limits, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_RestResults, Executor_RestResults_Fields]: ...
    @_rt.abstractmethod
    async def saved(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_SavedResults, Executor_SavedResults_Fields]: ...
    @_rt.abstractmethod
    async def link_modules(
        self, *, process: process_capnp.Process, state: State, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_LinkModulesResults, Executor_LinkModulesResults_Fields]: ...
    @_rt.abstractmethod
    async def describe(
        self, *, pid: int, time: int, dial_key: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Executor_DescribeResults, Executor_DescribeResults_Fields]: ...

class State_InfoResults(_rt.StructReader, size=(2, 1), id=0xfc6ee86f71c38b37):
    __slots__ = ()
    Builder: _rt.TypeAlias = "State_InfoResults_Builder"
    memory: _rt.UInt64 = _rt.at(0)
    limits: _rt.Struct[Limits, Limits_Builder, Limits_Fields] = _rt.at(0)
    has_limits = _rt.has("limits")
    files_are_newer: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[State_InfoResults_Fields]) -> State_InfoResults_Builder:
        return _rt.new_message(State_InfoResults_Builder, fields)
class State_InfoResults_Builder(State_InfoResults, _rt.StructBuilder):
    __slots__ = ()
    init_limits: _rt.InitStruct[Limits_Builder] = _rt.init("limits")
class State_InfoResults_Promise(_rt.PendingCall[State_InfoResults]): __slots__ = ()

class State_KeepParams(_rt.StructReader, size=(3, 0), id=0xbb1089116f9113ff):
    __slots__ = ()
    Builder: _rt.TypeAlias = "State_KeepParams_Builder"
    copies: _rt.UInt32 = _rt.at(0)
    until: _rt.Int64 = _rt.at(1)
    now: _rt.Int64 = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[State_KeepParams_Fields]) -> State_KeepParams_Builder:
        return _rt.new_message(State_KeepParams_Builder, fields)
class State_KeepParams_Builder(State_KeepParams, _rt.StructBuilder): __slots__ = ()

class State_KeepResults(_rt.StructReader, size=(0, 1), id=0x95c9806cf9b15adb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "State_KeepResults_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[State_KeepResults_Fields]) -> State_KeepResults_Builder:
        return _rt.new_message(State_KeepResults_Builder, fields)
class State_KeepResults_Builder(State_KeepResults, _rt.StructBuilder): __slots__ = ()
class State_KeepResults_Promise(_rt.PendingCall[State_KeepResults]): __slots__ = ()

class State(_rt.Client, id=0xcf772c368d7b2587):
    """A snapshot of a Python interpreter. To resume a process from it, set `SpawnRequest.state`."""
    __slots__ = ()
    InfoParams: _rt.TypeAlias = "_rt.Empty"
    InfoResults: _rt.TypeAlias = "State_InfoResults"
    KeepParams: _rt.TypeAlias = "State_KeepParams"
    KeepResults: _rt.TypeAlias = "State_KeepResults"
    ForgetParams: _rt.TypeAlias = "_rt.Empty"
    ForgetResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "State_Server"
    @_rt.method(0)
    def info(self) -> State_InfoResults_Promise:
        """Return its memory size in bytes, and its limits. Without memory it has only files; see `Sandbox.keepFiles`."""
        ...
    @_rt.method(1)
    def keep(self, **params: _rt.Unpack[State_KeepParams_Fields]) -> State_KeepResults_Promise:
        """Save the snapshot for the requesting account on `copies` nodes, and return its CID. `until` is the expiry
        time in seconds since the epoch, or 0 for no expiry. `now` is the caller's time, or 0 to use the node's.
        """
        ...
    @_rt.method(2)
    def forget(self) -> _rt.Empty_Promise:
        """Delete the saved snapshot. Processes that were resumed from it keep running."""
        ...
class State_Server(_rt.Server, client=State):
    __slots__ = ()
    @_rt.abstractmethod
    async def info(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[State_InfoResults, State_InfoResults_Fields]: ...
    @_rt.abstractmethod
    async def keep(
        self, *, copies: int, until: int, now: int, context: _rt.CallContext,
    ) -> _rt.Returns[State_KeepResults, State_KeepResults_Fields]: ...
    @_rt.abstractmethod
    async def forget(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class SpawnRequest_Directory(_rt.StructReader, size=(0, 2), id=0xab278241866bcfed):
    __slots__ = ()
    Builder: _rt.TypeAlias = "SpawnRequest_Directory_Builder"
    path: _rt.Text = _rt.at(0, doc="""The mount point inside the guest.""")
    volume: _rt.Interface[Volume, Volume_Server] = _rt.at(1, doc="""A volume of the node on which the program runs.""")
    @staticmethod
    def new(**fields: _rt.Unpack[SpawnRequest_Directory_Fields]) -> SpawnRequest_Directory_Builder:
        return _rt.new_message(SpawnRequest_Directory_Builder, fields)
class SpawnRequest_Directory_Builder(SpawnRequest_Directory, _rt.StructBuilder): __slots__ = ()
class SpawnRequest_Directory_Pipeline(_rt.Pipeline):
    __slots__ = ()
    volume: _rt.Pipelined[Volume] = _rt.pipelined(1)
class SpawnRequest_Directory_Promise(SpawnRequest_Directory_Pipeline, _rt.PendingCall[SpawnRequest_Directory]): __slots__ = ()

class SpawnRequest_Variable(_rt.StructReader, size=(0, 2), id=0x805d88f074c5aad7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "SpawnRequest_Variable_Builder"
    name: _rt.Text = _rt.at(0)
    value: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[SpawnRequest_Variable_Fields]) -> SpawnRequest_Variable_Builder:
        return _rt.new_message(SpawnRequest_Variable_Builder, fields)
class SpawnRequest_Variable_Builder(SpawnRequest_Variable, _rt.StructBuilder): __slots__ = ()
class SpawnRequest_Variable_Promise(_rt.PendingCall[SpawnRequest_Variable]): __slots__ = ()

class SpawnRequest_Program(_rt.StructReader, size=(2, 16), id=0x966b0a5bb14ae084):
    __slots__ = ()
    Builder: _rt.TypeAlias = "SpawnRequest_Program_Builder"
    which: _rt.Which[_rt.Literal["bytecode", "cid", "unknown"]] = _rt.at(0)
    bytecode: _rt.Data = _rt.at(0, 0)
    cid: _rt.Data = _rt.at(0, 1)
class SpawnRequest_Program_Builder(SpawnRequest_Program, _rt.StructBuilder): __slots__ = ()

class SpawnRequest(_rt.StructReader, size=(2, 16), id=0xf69d33cffa6b4459):
    __slots__ = ()
    Directory: _rt.TypeAlias = "SpawnRequest_Directory"
    Variable: _rt.TypeAlias = "SpawnRequest_Variable"
    Input: _rt.TypeAlias = "SpawnRequest_Input"
    Output: _rt.TypeAlias = "SpawnRequest_Output"
    Channel: _rt.TypeAlias = "SpawnRequest_Channel"
    Program: _rt.TypeAlias = "SpawnRequest_Program"
    Builder: _rt.TypeAlias = "SpawnRequest_Builder"
    program: _rt.Group[SpawnRequest_Program, SpawnRequest_Program_Builder] = _rt.at()
    name: _rt.Text = _rt.at(1, doc="""The program's argv[0]. Defaults to its CID.""")
    args: _rt.TextList = _rt.at(2)
    env: _rt.StructList[SpawnRequest_Variable, SpawnRequest_Variable_Builder, SpawnRequest_Variable_Fields] = _rt.at(3)
    session: _rt.Struct[Session, Session_Builder, Session_Fields] = _rt.at(4, doc="""The capabilities to grant; null grants none.""")
    has_session = _rt.has("session")
    stdin: _rt.Enum[SpawnRequest_Input] = _rt.at(1)
    stdin_content: _rt.Data = _rt.at(5, doc="""The input, if `stdin` is `content`.""")
    stdout: _rt.Enum[SpawnRequest_Output] = _rt.at(2)
    stderr: _rt.Enum[SpawnRequest_Output] = _rt.at(3)
    limits: _rt.Struct[Limits, Limits_Builder, Limits_Fields] = _rt.at(6)
    has_limits = _rt.has("limits")
    link: _rt.Bool = _rt.at(64, doc="""Link the process to the caller before it executes its first instruction.""")
    monitor: _rt.Interface[MonitorHandler, MonitorHandler_Server] = _rt.at(7, doc="""Notified when the process ends.""")
    channel: _rt.Enum[SpawnRequest_Channel] = _rt.at(5, doc="""How the host connection is presented to the program. By default, this is inferred from its imports.""")
    detached: _rt.Bool = _rt.at(65, doc="""Keep the process running after the caller releases it. By default, a process spawned by a client or from
    another node ends once both its `Process` and the `Executor` are released, for example when the connection
    is lost.
    """)
    parent: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(8, doc="""The parent, which must be on the same node. Defaults to the caller, or to no parent if the caller is
    remote.
    """)
    source: _rt.Interface[process_capnp.BytecodeCache, process_capnp.BytecodeCache_Server] = _rt.at(9, doc="""Where to fetch the program `cid` if the node does not have it.""")
    dirs: _rt.StructList[SpawnRequest_Directory, SpawnRequest_Directory_Builder, SpawnRequest_Directory_Fields] = _rt.at(10, doc="""The only directories that the program can access.""")
    numbered: _rt.Bool = _rt.at(66, doc="""Pass the pid, the parent's pid and the CID before `args`, as `exec` does. `name` is then for display only.""")
    isolated: _rt.Bool = _rt.at(67, doc="""Run it in a confined operating-system process, as a second isolation layer. Without this and `shared`, a
    process's child is isolated if its parent is, and any other program gets the node's default.
    """)
    soon: _rt.Bool = _rt.at(68, doc="""Wait briefly for the process to end and return its result, so that a short run needs only one call.""")
    state: _rt.Interface[State, State_Server] = _rt.at(11, doc="""Resume from this snapshot instead of starting a program.""")
    sandbox: _rt.Bool = _rt.at(69, doc="""Also return the `sandbox.capnp:Sandbox` of a Python program. It is null if the caller is a program.""")
    retain_stdout: _rt.Bool = _rt.at(70)
    retain_stderr: _rt.Bool = _rt.at(71, doc="""If the stream is `null` or `inherit`, retain its last bytes for `Process.log`. Nothing is retained of a
    stream that is inherited from a process which discards it.
    """)
    node: _rt.Text = _rt.at(12, doc="""The peer id of the node on which a process wants its child to run; by default its own. Another node needs
    an executor from `narrowed(cluster = true)` or a node-wide one, and excludes `detached`, `parent`, `state`
    and `dirs`. The child ends with the caller.
    """)
    lineage: _rt.Struct[process_capnp.Lineage, process_capnp.Lineage_Builder, process_capnp.Lineage_Fields] = _rt.at(13, doc="""With `lineage.parent`, the process ends when the `Executor` is released, even if its `Process` is held.""")
    has_lineage = _rt.has("lineage")
    reuse_label: _rt.Text = _rt.at(14, doc="""With `isolated`: the operating-system process may be one that the account has used, or will use, for the
    same program with the same label. The sender must give different labels to different grants.
    """)
    may_share: _rt.Bool = _rt.at(72, doc="""With `isolated`: the caller has chosen no mode, so the default applies. Nodes of 0.5.0, whose default is
    their own process, isolate the program if their system can.
    """)
    modules_of: _rt.Interface[State, State_Server] = _rt.at(15, doc="""Link the native modules that are installed in this snapshot's files into a Python `program`, which is about
    to get those files.
    """)
    needs_main: _rt.Bool = _rt.at(73, doc="""The caller will wait for the process to end, so refuse a component that would only wait for calls. `soon`
    implies this.
    """)
    log_pipes: _rt.Bool = _rt.at(74, doc="""Retain the last bytes of a `pipe` for `Process.log`, even after they were read.""")
    shared: _rt.Bool = _rt.at(75, doc="""Without `isolated`: run it in the node's own process, unless a policy or the caller's isolation forbids that.""")
    @staticmethod
    def new(**fields: _rt.Unpack[SpawnRequest_Fields]) -> SpawnRequest_Builder:
        return _rt.new_message(SpawnRequest_Builder, fields)
class SpawnRequest_Builder(SpawnRequest, _rt.StructBuilder):
    __slots__ = ()
    init_args: _rt.InitList[str] = _rt.init("args")
    init_env: _rt.InitList[SpawnRequest_Variable_Builder] = _rt.init("env")
    init_session: _rt.InitStruct[Session_Builder] = _rt.init("session")
    init_limits: _rt.InitStruct[Limits_Builder] = _rt.init("limits")
    init_dirs: _rt.InitList[SpawnRequest_Directory_Builder] = _rt.init("dirs")
    init_lineage: _rt.InitStruct[process_capnp.Lineage_Builder] = _rt.init("lineage")
class SpawnRequest_Pipeline(_rt.Pipeline):
    __slots__ = ()
    session: _rt.Pipelined[Session_Pipeline] = _rt.pipelined(4)
    monitor: _rt.Pipelined[MonitorHandler] = _rt.pipelined(7)
    parent: _rt.Pipelined[process_capnp.Process] = _rt.pipelined(8)
    source: _rt.Pipelined[process_capnp.BytecodeCache] = _rt.pipelined(9)
    state: _rt.Pipelined[State] = _rt.pipelined(11)
    modules_of: _rt.Pipelined[State] = _rt.pipelined(15)
class SpawnRequest_Promise(SpawnRequest_Pipeline, _rt.PendingCall[SpawnRequest]): __slots__ = ()

class Started(_rt.StructReader, size=(2, 2), id=0xea70e5eb35f41610):
    """The identity of a new process. The fields are those of `Process.Info`."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Started_Builder"
    pid: _rt.UInt32 = _rt.at(0)
    time: _rt.Int64 = _rt.at(1)
    cid: _rt.Data = _rt.at(0)
    reason: _rt.Struct[process_capnp.ExitReason, process_capnp.ExitReason_Builder, process_capnp.ExitReason_Fields] = _rt.at(1, doc="""Null unless the process has already exited and released its resources.""")
    has_reason = _rt.has("reason")
    fixed_code: _rt.Bool = _rt.at(32, doc="""True if it is isolated, and needs a new process to use the native modules that it installs.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Started_Fields]) -> Started_Builder:
        return _rt.new_message(Started_Builder, fields)
class Started_Builder(Started, _rt.StructBuilder):
    __slots__ = ()
    init_reason: _rt.InitStruct[process_capnp.ExitReason_Builder] = _rt.init("reason")
class Started_Promise(_rt.PendingCall[Started]): __slots__ = ()

class End(_rt.StructReader, size=(0, 3), id=0xfb569d6c3afde867):
    """The final state of a process, and its unread output."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "End_Builder"
    info: _rt.Struct[process_capnp.Info, process_capnp.Info_Builder, process_capnp.Info_Fields] = _rt.at(0)
    has_info = _rt.has("info")
    stdout: _rt.Data = _rt.at(1)
    stderr: _rt.Data = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[End_Fields]) -> End_Builder:
        return _rt.new_message(End_Builder, fields)
class End_Builder(End, _rt.StructBuilder):
    __slots__ = ()
    init_info: _rt.InitStruct[process_capnp.Info_Builder] = _rt.init("info")
class End_Promise(_rt.PendingCall[End]): __slots__ = ()

class Volume_DirectoryParams(_rt.StructReader, size=(0, 1), id=0x843c6b7cb6ce32c6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Volume_DirectoryParams_Builder"
    name: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Volume_DirectoryParams_Fields]) -> Volume_DirectoryParams_Builder:
        return _rt.new_message(Volume_DirectoryParams_Builder, fields)
class Volume_DirectoryParams_Builder(Volume_DirectoryParams, _rt.StructBuilder): __slots__ = ()

class Volume_DirectoryResults(_rt.StructReader, size=(0, 1), id=0xd934b78735b5105e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Volume_DirectoryResults_Builder"
    volume: _rt.Interface[Volume, Volume_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Volume_DirectoryResults_Fields]) -> Volume_DirectoryResults_Builder:
        return _rt.new_message(Volume_DirectoryResults_Builder, fields)
class Volume_DirectoryResults_Builder(Volume_DirectoryResults, _rt.StructBuilder): __slots__ = ()
class Volume_DirectoryResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    volume: _rt.Pipelined[Volume] = _rt.pipelined(0)
class Volume_DirectoryResults_Promise(Volume_DirectoryResults_Pipeline, _rt.PendingCall[Volume_DirectoryResults]): __slots__ = ()

class Volume_ReadOnlyResults(_rt.StructReader, size=(0, 1), id=0x9334357de1ea7eac):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Volume_ReadOnlyResults_Builder"
    volume: _rt.Interface[Volume, Volume_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Volume_ReadOnlyResults_Fields]) -> Volume_ReadOnlyResults_Builder:
        return _rt.new_message(Volume_ReadOnlyResults_Builder, fields)
class Volume_ReadOnlyResults_Builder(Volume_ReadOnlyResults, _rt.StructBuilder): __slots__ = ()
class Volume_ReadOnlyResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    volume: _rt.Pipelined[Volume] = _rt.pipelined(0)
class Volume_ReadOnlyResults_Promise(Volume_ReadOnlyResults_Pipeline, _rt.PendingCall[Volume_ReadOnlyResults]): __slots__ = ()

class Volume_WritableResults(_rt.StructReader, size=(1, 0), id=0x8ee0b87ae329b88b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Volume_WritableResults_Builder"
    writable: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Volume_WritableResults_Fields]) -> Volume_WritableResults_Builder:
        return _rt.new_message(Volume_WritableResults_Builder, fields)
class Volume_WritableResults_Builder(Volume_WritableResults, _rt.StructBuilder): __slots__ = ()
class Volume_WritableResults_Promise(_rt.PendingCall[Volume_WritableResults]): __slots__ = ()

class Volume(_rt.Client, id=0xa44b1f1d1385dce8):
    """A directory on a node, which the holder can mount in programs on that node. While a process has write
    access, no other process can mount the directory, its ancestors or its descendants.
    """
    __slots__ = ()
    DirectoryParams: _rt.TypeAlias = "Volume_DirectoryParams"
    DirectoryResults: _rt.TypeAlias = "Volume_DirectoryResults"
    ReadOnlyParams: _rt.TypeAlias = "_rt.Empty"
    ReadOnlyResults: _rt.TypeAlias = "Volume_ReadOnlyResults"
    WritableParams: _rt.TypeAlias = "_rt.Empty"
    WritableResults: _rt.TypeAlias = "Volume_WritableResults"
    Server: _rt.TypeAlias = "Volume_Server"
    @_rt.method(0)
    def directory(self, **params: _rt.Unpack[Volume_DirectoryParams_Fields]) -> Volume_DirectoryResults_Promise:
        """Return a subdirectory. It is created when it is first mounted with write access."""
        ...
    @_rt.method(1)
    def read_only(self) -> Volume_ReadOnlyResults_Promise:
        """Return a read-only view of the volume."""
        ...
    @_rt.method(2)
    def writable(self) -> Volume_WritableResults_Promise:
        """Return whether programs may write to the volume."""
        ...
class Volume_Server(_rt.Server, client=Volume):
    __slots__ = ()
    @_rt.abstractmethod
    async def directory(
        self, *, name: str, context: _rt.CallContext,
    ) -> _rt.Returns[Volume_DirectoryResults, Volume_DirectoryResults_Fields]: ...
    @_rt.abstractmethod
    async def read_only(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Volume_ReadOnlyResults, Volume_ReadOnlyResults_Fields]: ...
    @_rt.abstractmethod
    async def writable(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Volume_WritableResults, Volume_WritableResults_Fields]: ...

class Limits(_rt.StructReader, size=(9, 2), id=0x9e2a19844d93b659):
    """The resource limits of a process. 0 selects the node's default, which is finite for memory, children and
    descriptors.
    """
    __slots__ = ()
    Builder: _rt.TypeAlias = "Limits_Builder"
    memory: _rt.UInt64 = _rt.at(0)
    deadline: _rt.Float64 = _rt.at(1)
    cpu: _rt.Float64 = _rt.at(2)
    output: _rt.UInt64 = _rt.at(3)
    children: _rt.UInt32 = _rt.at(8)
    descriptors: _rt.UInt32 = _rt.at(9)
    total_processes: _rt.UInt32 = _rt.at(10)
    total_memory: _rt.UInt64 = _rt.at(6)
    total_cpu: _rt.Float64 = _rt.at(7, doc="""The `total` limits apply to the process and its descendants together. With 0, only its ancestors' limits
    apply.
    """)
    files: _rt.UInt64 = _rt.at(8, doc="""The size of a sandbox's in-memory files.""")
    subprocesses: _rt.UInt32 = _rt.at(11, doc="""The number of a sandbox's live subprocesses plus one, so that 1 allows none.""")
    named: _rt.StructList[NamedLimit, NamedLimit_Builder, NamedLimit_Fields] = _rt.at(0, doc="""Limits of 0, and limits without a field. A node refuses a name that it does not know. Before revision 4,
    nodes ignore this list.
    """)
    step: _rt.Struct[Limits, Limits_Builder, Limits_Fields] = _rt.at(1, doc="""Only in the limits of a `State`: those of each snippet, which the session's client enforces.""")
    has_step = _rt.has("step")
    @staticmethod
    def new(**fields: _rt.Unpack[Limits_Fields]) -> Limits_Builder:
        return _rt.new_message(Limits_Builder, fields)
class Limits_Builder(Limits, _rt.StructBuilder):
    __slots__ = ()
    init_named: _rt.InitList[NamedLimit_Builder] = _rt.init("named")
    init_step: _rt.InitStruct[Limits_Builder] = _rt.init("step")
class Limits_Promise(_rt.PendingCall[Limits]): __slots__ = ()

class NamedLimit(_rt.StructReader, size=(1, 1), id=0xeaaa1597ac6c2e9c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "NamedLimit_Builder"
    name: _rt.Text = _rt.at(0, doc="""The name in the Python API, such as `total_cpu`.""")
    value: _rt.Float64 = _rt.at(0, doc="""Bytes, seconds or a count.""")
    @staticmethod
    def new(**fields: _rt.Unpack[NamedLimit_Fields]) -> NamedLimit_Builder:
        return _rt.new_message(NamedLimit_Builder, fields)
class NamedLimit_Builder(NamedLimit, _rt.StructBuilder): __slots__ = ()
class NamedLimit_Promise(_rt.PendingCall[NamedLimit]): __slots__ = ()

class MonitorHandler_EndedParams(_rt.StructReader, size=(0, 1), id=0x834bad3e6df30239):
    __slots__ = ()
    Builder: _rt.TypeAlias = "MonitorHandler_EndedParams_Builder"
    reason: _rt.Struct[process_capnp.ExitReason, process_capnp.ExitReason_Builder, process_capnp.ExitReason_Fields] = _rt.at(0)
    has_reason = _rt.has("reason")
    @staticmethod
    def new(**fields: _rt.Unpack[MonitorHandler_EndedParams_Fields]) -> MonitorHandler_EndedParams_Builder:
        return _rt.new_message(MonitorHandler_EndedParams_Builder, fields)
class MonitorHandler_EndedParams_Builder(MonitorHandler_EndedParams, _rt.StructBuilder):
    __slots__ = ()
    init_reason: _rt.InitStruct[process_capnp.ExitReason_Builder] = _rt.init("reason")

class MonitorHandler(_rt.Client, id=0xaedb4b874146400c):
    __slots__ = ()
    EndedParams: _rt.TypeAlias = "MonitorHandler_EndedParams"
    EndedResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "MonitorHandler_Server"
    @_rt.method(0)
    def ended(self, **params: _rt.Unpack[MonitorHandler_EndedParams_Fields]) -> _rt.Empty_Promise: ...
class MonitorHandler_Server(_rt.Server, client=MonitorHandler):
    __slots__ = ()
    @_rt.abstractmethod
    async def ended(
        self, *, reason: process_capnp.ExitReason, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class ProcessInit_TerminalResults(_rt.StructReader, size=(0, 1), id=0xb2239bbcb9521b14):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ProcessInit_TerminalResults_Builder"
    terminal: _rt.Interface[Terminal, Terminal_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[ProcessInit_TerminalResults_Fields]) -> ProcessInit_TerminalResults_Builder:
        return _rt.new_message(ProcessInit_TerminalResults_Builder, fields)
class ProcessInit_TerminalResults_Builder(ProcessInit_TerminalResults, _rt.StructBuilder): __slots__ = ()
class ProcessInit_TerminalResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    terminal: _rt.Pipelined[Terminal] = _rt.pipelined(0)
class ProcessInit_TerminalResults_Promise(ProcessInit_TerminalResults_Pipeline, _rt.PendingCall[ProcessInit_TerminalResults]): __slots__ = ()

class ProcessInit_EventsParams(_rt.StructReader, size=(0, 1), id=0xca85f2cfe432ed49):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ProcessInit_EventsParams_Builder"
    handler: _rt.Interface[process_capnp.Events, process_capnp.Events_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[ProcessInit_EventsParams_Fields]) -> ProcessInit_EventsParams_Builder:
        return _rt.new_message(ProcessInit_EventsParams_Builder, fields)
class ProcessInit_EventsParams_Builder(ProcessInit_EventsParams, _rt.StructBuilder): __slots__ = ()

class ProcessInit_ProvideParams(_rt.StructReader, size=(0, 1), id=0xc34325d2e572ee28):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ProcessInit_ProvideParams_Builder"
    capability: _rt.Capability = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[ProcessInit_ProvideParams_Fields]) -> ProcessInit_ProvideParams_Builder:
        return _rt.new_message(ProcessInit_ProvideParams_Builder, fields)
class ProcessInit_ProvideParams_Builder(ProcessInit_ProvideParams, _rt.StructBuilder): __slots__ = ()

class ProcessInit_ProcessResults(_rt.StructReader, size=(0, 1), id=0x8849bc8d93058180):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ProcessInit_ProcessResults_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[ProcessInit_ProcessResults_Fields]) -> ProcessInit_ProcessResults_Builder:
        return _rt.new_message(ProcessInit_ProcessResults_Builder, fields)
class ProcessInit_ProcessResults_Builder(ProcessInit_ProcessResults, _rt.StructBuilder): __slots__ = ()
class ProcessInit_ProcessResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    process: _rt.Pipelined[process_capnp.Process] = _rt.pipelined(0)
class ProcessInit_ProcessResults_Promise(ProcessInit_ProcessResults_Pipeline, _rt.PendingCall[ProcessInit_ProcessResults]): __slots__ = ()

class ProcessInit_ReportTreeParams(_rt.StructReader, size=(0, 1), id=0xa452cf53ec50a2b4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ProcessInit_ReportTreeParams_Builder"
    status: _rt.Struct[process_capnp.TreeStatus, process_capnp.TreeStatus_Builder, process_capnp.TreeStatus_Fields] = _rt.at(0)
    has_status = _rt.has("status")
    @staticmethod
    def new(**fields: _rt.Unpack[ProcessInit_ReportTreeParams_Fields]) -> ProcessInit_ReportTreeParams_Builder:
        return _rt.new_message(ProcessInit_ReportTreeParams_Builder, fields)
class ProcessInit_ReportTreeParams_Builder(ProcessInit_ReportTreeParams, _rt.StructBuilder):
    __slots__ = ()
    init_status: _rt.InitStruct[process_capnp.TreeStatus_Builder] = _rt.init("status")

class ProcessInit(_rt.Client, id=0x8efe6ee8e0e56459):
    """The bootstrap capability that a guest gets from its host. It also implements `Terminal`."""
    __slots__ = ()
    TerminalParams: _rt.TypeAlias = "_rt.Empty"
    TerminalResults: _rt.TypeAlias = "ProcessInit_TerminalResults"
    EventsParams: _rt.TypeAlias = "ProcessInit_EventsParams"
    EventsResults: _rt.TypeAlias = "_rt.Empty"
    ProvideParams: _rt.TypeAlias = "ProcessInit_ProvideParams"
    ProvideResults: _rt.TypeAlias = "_rt.Empty"
    ProcessParams: _rt.TypeAlias = "_rt.Empty"
    ProcessResults: _rt.TypeAlias = "ProcessInit_ProcessResults"
    ReportTreeParams: _rt.TypeAlias = "ProcessInit_ReportTreeParams"
    ReportTreeResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "ProcessInit_Server"
    @_rt.method(0)
    def terminal(self) -> ProcessInit_TerminalResults_Promise: ...
    @_rt.method(1)
    def events(self, **params: _rt.Unpack[ProcessInit_EventsParams_Fields]) -> _rt.Empty_Promise:
        """Register the guest's handler for pause and resume events."""
        ...
    @_rt.method(2)
    def provide(self, **params: _rt.Unpack[ProcessInit_ProvideParams_Fields]) -> _rt.Empty_Promise:
        """Set the capability that `Process.bootstrap` returns to holders of the process. Null withdraws it."""
        ...
    @_rt.method(3)
    def process(self) -> ProcessInit_ProcessResults_Promise:
        """Return the guest's own process, which it or another holder can link, monitor or pause. This does not grant
        an executor: pids passed to it can refer only to the process and its descendants.
        """
        ...
    @_rt.method(4)
    def report_tree(self, **params: _rt.Unpack[ProcessInit_ReportTreeParams_Fields]) -> _rt.Empty_Promise:
        """Report on the children that the guest supervises. This replaces its previous report."""
        ...
class ProcessInit_Server(_rt.Server, client=ProcessInit):
    __slots__ = ()
    @_rt.abstractmethod
    async def terminal(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[ProcessInit_TerminalResults, ProcessInit_TerminalResults_Fields]: ...
    @_rt.abstractmethod
    async def events(
        self, *, handler: process_capnp.Events, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def provide(
        self, *, capability: _rt.AnyClient, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def process(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[ProcessInit_ProcessResults, ProcessInit_ProcessResults_Fields]: ...
    @_rt.abstractmethod
    async def report_tree(
        self, *, status: process_capnp.TreeStatus, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:
    from . import capstore_capnp
else:
    capstore_capnp = _rt.schema_module(globals(), 'capstore.capnp', 'capstore_capnp', 0xbbe22aa2756d2943)
if _rt.TYPE_CHECKING:
    from . import cluster_capnp
else:
    cluster_capnp = _rt.schema_module(globals(), 'cluster.capnp', 'cluster_capnp', 0xfcf6ac08e448a6ac)
if _rt.TYPE_CHECKING:
    from . import process_capnp
else:
    process_capnp = _rt.schema_module(globals(), 'process.capnp', 'process_capnp', 0x9a51e53177277763)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Terminal_LoginParams_Fields = _rt.TypedDict("Terminal_LoginParams_Fields", {
        "account": "cluster_capnp.Signer | cluster_capnp.Signer_Server | None",
    }, total=False)
    Terminal_LoginResults_Fields = _rt.TypedDict("Terminal_LoginResults_Fields", {
        "session": "Session | Session_Fields",
    }, total=False)
    PeerLister_PeersResults_Fields = _rt.TypedDict("PeerLister_PeersResults_Fields", {
        "session": "Session | Session_Fields",
    }, total=False)
    Session_Extra_Fields = _rt.TypedDict("Session_Extra_Fields", {
        "name": "str", "client": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Session_Local_Fields = _rt.TypedDict("Session_Local_Fields", {
        "peer": "str", "server": "int", "host": "str", "revision": "int", "core_only": "bool",
        "max_output": "int", "max_deadline": "float", "restricts_nodes": "bool",
        "max_limits": "Limits | Limits_Fields", "release": "str", "store_origin": "str",
    }, total=False)
    Session_Fields = _rt.TypedDict("Session_Fields", {
        "local": "Session_Local_Fields", "view": "cluster_capnp.View | cluster_capnp.View_Server | None",
        "exec": "Executor | Executor_Server | None",
        "cap_store": "capstore_capnp.CapStore | capstore_capnp.CapStore_Server | None",
        "extra": "_rt.Iterable[Session_Extra | Session_Extra_Fields]",
        "accounts": "_rt.AnyClient | _rt.AnyServer | None", "dial_key": "_rt.Bytes",
    }, total=False)
    Executor_ExecParams_Fields = _rt.TypedDict("Executor_ExecParams_Fields", {
        "session": "Session | Session_Fields | None", "bytecode": "_rt.Bytes | None", "ppid": "int",
        "args": "_rt.Iterable[str] | None",
    }, total=False)
    Executor_ExecResults_Fields = _rt.TypedDict("Executor_ExecResults_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None",
    }, total=False)
    Executor_ExecCachedParams_Fields = _rt.TypedDict("Executor_ExecCachedParams_Fields", {
        "session": "Session | Session_Fields | None", "cid": "_rt.Bytes | None", "ppid": "int",
        "args": "_rt.Iterable[str] | None",
    }, total=False)
    Executor_ExecCachedResults_Fields = _rt.TypedDict("Executor_ExecCachedResults_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None",
    }, total=False)
    Executor_PsResults_Fields = _rt.TypedDict("Executor_PsResults_Fields", {
        "procs": "_rt.Iterable[process_capnp.Info | process_capnp.Info_Fields]",
    }, total=False)
    Executor_BytecodeCacheResults_Fields = _rt.TypedDict("Executor_BytecodeCacheResults_Fields", {
        "cache": "process_capnp.BytecodeCache | process_capnp.BytecodeCache_Server | None",
    }, total=False)
    Executor_DialPeerParams_Fields = _rt.TypedDict("Executor_DialPeerParams_Fields", {
        "peer_id": "_rt.Bytes | None", "dial_key": "_rt.Bytes | None",
    }, total=False)
    Executor_DialPeerResults_Fields = _rt.TypedDict("Executor_DialPeerResults_Fields", {
        "session": "Session | Session_Fields", "self_": "bool",
    }, total=False)
    Executor_SpawnParams_Fields = _rt.TypedDict("Executor_SpawnParams_Fields", {
        "request": "SpawnRequest | SpawnRequest_Fields | None",
    }, total=False)
    Executor_SpawnResults_Fields = _rt.TypedDict("Executor_SpawnResults_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None", "isolated": "bool",
        "end": "End | End_Fields", "started": "Started | Started_Fields",
        "sandbox": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Executor_FindParams_Fields = _rt.TypedDict("Executor_FindParams_Fields", {
        "pid": "int", "ended": "bool",
    }, total=False)
    Executor_FindResults_Fields = _rt.TypedDict("Executor_FindResults_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None",
    }, total=False)
    Executor_NarrowedParams_Fields = _rt.TypedDict("Executor_NarrowedParams_Fields", {
        "cluster": "bool",
    }, total=False)
    Executor_NarrowedResults_Fields = _rt.TypedDict("Executor_NarrowedResults_Fields", {
        "executor": "Executor | Executor_Server | None",
    }, total=False)
    Executor_IntroduceParams_Fields = _rt.TypedDict("Executor_IntroduceParams_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None",
    }, total=False)
    Executor_IntroduceResults_Fields = _rt.TypedDict("Executor_IntroduceResults_Fields", {
        "capability": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Executor_PrepareParams_Fields = _rt.TypedDict("Executor_PrepareParams_Fields", {
        "cid": "_rt.Bytes | None",
        "source": "process_capnp.BytecodeCache | process_capnp.BytecodeCache_Server | None",
    }, total=False)
    Executor_PrepareResults_Fields = _rt.TypedDict("Executor_PrepareResults_Fields", {
        "problem": "str",
    }, total=False)
    Executor_EndedResults_Fields = _rt.TypedDict("Executor_EndedResults_Fields", {
        "procs": "_rt.Iterable[process_capnp.Info | process_capnp.Info_Fields]",
    }, total=False)
    Executor_RestParams_Fields = _rt.TypedDict("Executor_RestParams_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None",
        "limits": "Limits | Limits_Fields | None",
    }, total=False)
    Executor_RestResults_Fields = _rt.TypedDict("Executor_RestResults_Fields", {
        "state": "State | State_Server | None",
    }, total=False)
    Executor_SavedParams_Fields = _rt.TypedDict("Executor_SavedParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    Executor_SavedResults_Fields = _rt.TypedDict("Executor_SavedResults_Fields", {
        "state": "State | State_Server | None",
    }, total=False)
    Executor_LinkModulesParams_Fields = _rt.TypedDict("Executor_LinkModulesParams_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None",
        "state": "State | State_Server | None",
    }, total=False)
    Executor_LinkModulesResults_Fields = _rt.TypedDict("Executor_LinkModulesResults_Fields", {
        "state": "State | State_Server | None",
    }, total=False)
    Executor_DescribeParams_Fields = _rt.TypedDict("Executor_DescribeParams_Fields", {
        "pid": "int", "time": "int", "dial_key": "_rt.Bytes | None",
    }, total=False)
    Executor_DescribeResults_Fields = _rt.TypedDict("Executor_DescribeResults_Fields", {
        "json": "str",
    }, total=False)
    State_InfoResults_Fields = _rt.TypedDict("State_InfoResults_Fields", {
        "memory": "int", "limits": "Limits | Limits_Fields", "files_are_newer": "bool",
    }, total=False)
    State_KeepParams_Fields = _rt.TypedDict("State_KeepParams_Fields", {
        "copies": "int", "until": "int", "now": "int",
    }, total=False)
    State_KeepResults_Fields = _rt.TypedDict("State_KeepResults_Fields", {"cid": "_rt.Bytes"}, total=False)
    SpawnRequest_Directory_Fields = _rt.TypedDict("SpawnRequest_Directory_Fields", {
        "path": "str", "volume": "Volume | Volume_Server | None",
    }, total=False)
    SpawnRequest_Variable_Fields = _rt.TypedDict("SpawnRequest_Variable_Fields", {
        "name": "str", "value": "str",
    }, total=False)
    SpawnRequest_Program_Fields = _rt.TypedDict("SpawnRequest_Program_Fields", {
        "bytecode": "_rt.Bytes", "cid": "_rt.Bytes",
    }, total=False)
    SpawnRequest_Fields = _rt.TypedDict("SpawnRequest_Fields", {
        "program": "SpawnRequest_Program_Fields", "name": "str", "args": "_rt.Iterable[str]",
        "env": "_rt.Iterable[SpawnRequest_Variable | SpawnRequest_Variable_Fields]",
        "session": "Session | Session_Fields", "stdin": "SpawnRequest_Input", "stdin_content": "_rt.Bytes",
        "stdout": "SpawnRequest_Output", "stderr": "SpawnRequest_Output", "limits": "Limits | Limits_Fields",
        "link": "bool", "monitor": "MonitorHandler | MonitorHandler_Server | None",
        "channel": "SpawnRequest_Channel", "detached": "bool",
        "parent": "process_capnp.Process | process_capnp.Process_Server | None",
        "source": "process_capnp.BytecodeCache | process_capnp.BytecodeCache_Server | None",
        "dirs": "_rt.Iterable[SpawnRequest_Directory | SpawnRequest_Directory_Fields]", "numbered": "bool",
        "isolated": "bool", "soon": "bool", "state": "State | State_Server | None", "sandbox": "bool",
        "retain_stdout": "bool", "retain_stderr": "bool", "node": "str",
        "lineage": "process_capnp.Lineage | process_capnp.Lineage_Fields", "reuse_label": "str",
        "may_share": "bool", "modules_of": "State | State_Server | None", "needs_main": "bool",
        "log_pipes": "bool", "shared": "bool",
    }, total=False)
    Started_Fields = _rt.TypedDict("Started_Fields", {
        "pid": "int", "time": "int", "cid": "_rt.Bytes",
        "reason": "process_capnp.ExitReason | process_capnp.ExitReason_Fields", "fixed_code": "bool",
    }, total=False)
    End_Fields = _rt.TypedDict("End_Fields", {
        "info": "process_capnp.Info | process_capnp.Info_Fields", "stdout": "_rt.Bytes",
        "stderr": "_rt.Bytes",
    }, total=False)
    Volume_DirectoryParams_Fields = _rt.TypedDict("Volume_DirectoryParams_Fields", {
        "name": "str | None",
    }, total=False)
    Volume_DirectoryResults_Fields = _rt.TypedDict("Volume_DirectoryResults_Fields", {
        "volume": "Volume | Volume_Server | None",
    }, total=False)
    Volume_ReadOnlyResults_Fields = _rt.TypedDict("Volume_ReadOnlyResults_Fields", {
        "volume": "Volume | Volume_Server | None",
    }, total=False)
    Volume_WritableResults_Fields = _rt.TypedDict("Volume_WritableResults_Fields", {
        "writable": "bool",
    }, total=False)
    Limits_Fields = _rt.TypedDict("Limits_Fields", {
        "memory": "int", "deadline": "float", "cpu": "float", "output": "int", "children": "int",
        "descriptors": "int", "total_processes": "int", "total_memory": "int", "total_cpu": "float",
        "files": "int", "subprocesses": "int", "named": "_rt.Iterable[NamedLimit | NamedLimit_Fields]",
        "step": "Limits | Limits_Fields",
    }, total=False)
    NamedLimit_Fields = _rt.TypedDict("NamedLimit_Fields", {"name": "str", "value": "float"}, total=False)
    MonitorHandler_EndedParams_Fields = _rt.TypedDict("MonitorHandler_EndedParams_Fields", {
        "reason": "process_capnp.ExitReason | process_capnp.ExitReason_Fields | None",
    }, total=False)
    ProcessInit_TerminalResults_Fields = _rt.TypedDict("ProcessInit_TerminalResults_Fields", {
        "terminal": "Terminal | Terminal_Server | None",
    }, total=False)
    ProcessInit_EventsParams_Fields = _rt.TypedDict("ProcessInit_EventsParams_Fields", {
        "handler": "process_capnp.Events | process_capnp.Events_Server | None",
    }, total=False)
    ProcessInit_ProvideParams_Fields = _rt.TypedDict("ProcessInit_ProvideParams_Fields", {
        "capability": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    ProcessInit_ProcessResults_Fields = _rt.TypedDict("ProcessInit_ProcessResults_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None",
    }, total=False)
    ProcessInit_ReportTreeParams_Fields = _rt.TypedDict("ProcessInit_ReportTreeParams_Fields", {
        "status": "process_capnp.TreeStatus | process_capnp.TreeStatus_Fields | None",
    }, total=False)
