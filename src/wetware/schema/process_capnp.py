"""Generated from process.capnp by `python -m wetware.capnp.generate`; do not edit.

Processes, and the bytecode that they run.

Wire-compatible with process.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
are the same. Additions come last in each interface and struct.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0x9a51e53177277763

class State(_rt.CapnpEnum):
    STARTING = 0
    RUNNABLE = 1
    RUNNING = 2
    WAITING = 3
    PAUSED = 4
    ENDING = 5
    EXITED = 6

class BytecodeCache_PutParams(_rt.StructReader, size=(0, 1), id=0x91b6120f2a2e3ebe):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BytecodeCache_PutParams_Builder"
    bytecode: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BytecodeCache_PutParams_Fields]) -> BytecodeCache_PutParams_Builder:
        return _rt.new_message(BytecodeCache_PutParams_Builder, fields)
class BytecodeCache_PutParams_Builder(BytecodeCache_PutParams, _rt.StructBuilder): __slots__ = ()

class BytecodeCache_PutResults(_rt.StructReader, size=(0, 1), id=0xf51e7dd3fc20b968):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BytecodeCache_PutResults_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BytecodeCache_PutResults_Fields]) -> BytecodeCache_PutResults_Builder:
        return _rt.new_message(BytecodeCache_PutResults_Builder, fields)
class BytecodeCache_PutResults_Builder(BytecodeCache_PutResults, _rt.StructBuilder): __slots__ = ()
class BytecodeCache_PutResults_Promise(_rt.PendingCall[BytecodeCache_PutResults]): __slots__ = ()

class BytecodeCache_GetParams(_rt.StructReader, size=(0, 1), id=0xf694129c75eba87c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BytecodeCache_GetParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BytecodeCache_GetParams_Fields]) -> BytecodeCache_GetParams_Builder:
        return _rt.new_message(BytecodeCache_GetParams_Builder, fields)
class BytecodeCache_GetParams_Builder(BytecodeCache_GetParams, _rt.StructBuilder): __slots__ = ()

class BytecodeCache_GetResults(_rt.StructReader, size=(0, 1), id=0xb2c6f1c55b7403f4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BytecodeCache_GetResults_Builder"
    bytecode: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BytecodeCache_GetResults_Fields]) -> BytecodeCache_GetResults_Builder:
        return _rt.new_message(BytecodeCache_GetResults_Builder, fields)
class BytecodeCache_GetResults_Builder(BytecodeCache_GetResults, _rt.StructBuilder): __slots__ = ()
class BytecodeCache_GetResults_Promise(_rt.PendingCall[BytecodeCache_GetResults]): __slots__ = ()

class BytecodeCache_HasParams(_rt.StructReader, size=(0, 1), id=0xc25a17a8499cfe55):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BytecodeCache_HasParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BytecodeCache_HasParams_Fields]) -> BytecodeCache_HasParams_Builder:
        return _rt.new_message(BytecodeCache_HasParams_Builder, fields)
class BytecodeCache_HasParams_Builder(BytecodeCache_HasParams, _rt.StructBuilder): __slots__ = ()

class BytecodeCache_HasResults(_rt.StructReader, size=(1, 0), id=0xf9602cd2c3f65e0f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BytecodeCache_HasResults_Builder"
    has: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BytecodeCache_HasResults_Fields]) -> BytecodeCache_HasResults_Builder:
        return _rt.new_message(BytecodeCache_HasResults_Builder, fields)
class BytecodeCache_HasResults_Builder(BytecodeCache_HasResults, _rt.StructBuilder): __slots__ = ()
class BytecodeCache_HasResults_Promise(_rt.PendingCall[BytecodeCache_HasResults]): __slots__ = ()

class BytecodeCache_PartParams(_rt.StructReader, size=(2, 1), id=0x82689be9923ca8c2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BytecodeCache_PartParams_Builder"
    cid: _rt.Data = _rt.at(0)
    offset: _rt.UInt64 = _rt.at(0)
    limit: _rt.UInt32 = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[BytecodeCache_PartParams_Fields]) -> BytecodeCache_PartParams_Builder:
        return _rt.new_message(BytecodeCache_PartParams_Builder, fields)
class BytecodeCache_PartParams_Builder(BytecodeCache_PartParams, _rt.StructBuilder): __slots__ = ()

class BytecodeCache_PartResults(_rt.StructReader, size=(1, 1), id=0xb90efd5613b58805):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BytecodeCache_PartResults_Builder"
    chunk: _rt.Data = _rt.at(0)
    size: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BytecodeCache_PartResults_Fields]) -> BytecodeCache_PartResults_Builder:
        return _rt.new_message(BytecodeCache_PartResults_Builder, fields)
class BytecodeCache_PartResults_Builder(BytecodeCache_PartResults, _rt.StructBuilder): __slots__ = ()
class BytecodeCache_PartResults_Promise(_rt.PendingCall[BytecodeCache_PartResults]): __slots__ = ()

class BytecodeCache(_rt.Client, id=0xe64ce403f6090174):
    """A cache of programs, indexed by CID (version 1, codec 0x7e4, BLAKE3-512)."""
    __slots__ = ()
    PutParams: _rt.TypeAlias = "BytecodeCache_PutParams"
    PutResults: _rt.TypeAlias = "BytecodeCache_PutResults"
    GetParams: _rt.TypeAlias = "BytecodeCache_GetParams"
    GetResults: _rt.TypeAlias = "BytecodeCache_GetResults"
    HasParams: _rt.TypeAlias = "BytecodeCache_HasParams"
    HasResults: _rt.TypeAlias = "BytecodeCache_HasResults"
    PartParams: _rt.TypeAlias = "BytecodeCache_PartParams"
    PartResults: _rt.TypeAlias = "BytecodeCache_PartResults"
    Server: _rt.TypeAlias = "BytecodeCache_Server"
    @_rt.method(0)
    def put(self, **params: _rt.Unpack[BytecodeCache_PutParams_Fields]) -> BytecodeCache_PutResults_Promise:
        """Store a program and return its CID."""
        ...
    @_rt.method(1)
    def get(self, **params: _rt.Unpack[BytecodeCache_GetParams_Fields]) -> BytecodeCache_GetResults_Promise:
        """Return a program, or null if it is not cached."""
        ...
    @_rt.method(2)
    def has(self, **params: _rt.Unpack[BytecodeCache_HasParams_Fields]) -> BytecodeCache_HasResults_Promise:
        """Return whether a program is cached, without transferring it."""
        ...
    @_rt.method(3)
    def part(self, **params: _rt.Unpack[BytecodeCache_PartParams_Fields]) -> BytecodeCache_PartResults_Promise:
        """Read at most `limit` bytes of a program, starting at `offset`. `size` is its total size, or 0 if it is not
        cached.
        """
        ...
class BytecodeCache_Server(_rt.Server, client=BytecodeCache):
    __slots__ = ()
    @_rt.abstractmethod
    async def put(
        self, *, bytecode: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[BytecodeCache_PutResults, BytecodeCache_PutResults_Fields]: ...
    @_rt.abstractmethod
    async def get(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[BytecodeCache_GetResults, BytecodeCache_GetResults_Fields]: ...
    @_rt.abstractmethod
    async def has(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[BytecodeCache_HasResults, BytecodeCache_HasResults_Fields]: ...
    @_rt.abstractmethod
    async def part(
        self, *, cid: memoryview, offset: int, limit: int, context: _rt.CallContext,
    ) -> _rt.Returns[BytecodeCache_PartResults, BytecodeCache_PartResults_Fields]: ...

class Process_WaitResults(_rt.StructReader, size=(1, 0), id=0xd72ab4a0243047ac):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_WaitResults_Builder"
    exit_code: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_WaitResults_Fields]) -> Process_WaitResults_Builder:
        return _rt.new_message(Process_WaitResults_Builder, fields)
class Process_WaitResults_Builder(Process_WaitResults, _rt.StructBuilder): __slots__ = ()
class Process_WaitResults_Promise(_rt.PendingCall[Process_WaitResults]): __slots__ = ()

class Process_LinkParams(_rt.StructReader, size=(1, 1), id=0xd22f75df06c187e8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_LinkParams_Builder"
    other: _rt.Interface[Process, Process_Server] = _rt.at(0)
    roundtrip: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_LinkParams_Fields]) -> Process_LinkParams_Builder:
        return _rt.new_message(Process_LinkParams_Builder, fields)
class Process_LinkParams_Builder(Process_LinkParams, _rt.StructBuilder): __slots__ = ()

class Process_UnlinkParams(_rt.StructReader, size=(1, 1), id=0x86e3410d1abd406b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_UnlinkParams_Builder"
    other: _rt.Interface[Process, Process_Server] = _rt.at(0)
    roundtrip: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_UnlinkParams_Fields]) -> Process_UnlinkParams_Builder:
        return _rt.new_message(Process_UnlinkParams_Builder, fields)
class Process_UnlinkParams_Builder(Process_UnlinkParams, _rt.StructBuilder): __slots__ = ()

class Process_LinkLocalParams(_rt.StructReader, size=(1, 0), id=0xb72541d950858a60):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_LinkLocalParams_Builder"
    other: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_LinkLocalParams_Fields]) -> Process_LinkLocalParams_Builder:
        return _rt.new_message(Process_LinkLocalParams_Builder, fields)
class Process_LinkLocalParams_Builder(Process_LinkLocalParams, _rt.StructBuilder): __slots__ = ()

class Process_UnlinkLocalParams(_rt.StructReader, size=(1, 0), id=0xf5c2d7ad2dde5570):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_UnlinkLocalParams_Builder"
    other: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_UnlinkLocalParams_Fields]) -> Process_UnlinkLocalParams_Builder:
        return _rt.new_message(Process_UnlinkLocalParams_Builder, fields)
class Process_UnlinkLocalParams_Builder(Process_UnlinkLocalParams, _rt.StructBuilder): __slots__ = ()

class Process_MonitorResults(_rt.StructReader, size=(0, 1), id=0xbb9ef870419ecb71):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_MonitorResults_Builder"
    event: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_MonitorResults_Fields]) -> Process_MonitorResults_Builder:
        return _rt.new_message(Process_MonitorResults_Builder, fields)
class Process_MonitorResults_Builder(Process_MonitorResults, _rt.StructBuilder): __slots__ = ()
class Process_MonitorResults_Promise(_rt.PendingCall[Process_MonitorResults]): __slots__ = ()

class Process_IdResults(_rt.StructReader, size=(1, 0), id=0xd7c1a6c2a1b42df0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_IdResults_Builder"
    id: _rt.Int64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_IdResults_Fields]) -> Process_IdResults_Builder:
        return _rt.new_message(Process_IdResults_Builder, fields)
class Process_IdResults_Builder(Process_IdResults, _rt.StructBuilder): __slots__ = ()
class Process_IdResults_Promise(_rt.PendingCall[Process_IdResults]): __slots__ = ()

class Process_InfoResults(_rt.StructReader, size=(0, 1), id=0xa3bd7f2ae0da590e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_InfoResults_Builder"
    info: _rt.Struct[Info, Info_Builder, Info_Fields] = _rt.at(0)
    has_info = _rt.has("info")
    @staticmethod
    def new(**fields: _rt.Unpack[Process_InfoResults_Fields]) -> Process_InfoResults_Builder:
        return _rt.new_message(Process_InfoResults_Builder, fields)
class Process_InfoResults_Builder(Process_InfoResults, _rt.StructBuilder):
    __slots__ = ()
    init_info: _rt.InitStruct[Info_Builder] = _rt.init("info")
class Process_InfoResults_Promise(_rt.PendingCall[Process_InfoResults]): __slots__ = ()

class Process_ReasonResults(_rt.StructReader, size=(0, 1), id=0x9bba244be9e80e3e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_ReasonResults_Builder"
    reason: _rt.Struct[ExitReason, ExitReason_Builder, ExitReason_Fields] = _rt.at(0)
    has_reason = _rt.has("reason")
    @staticmethod
    def new(**fields: _rt.Unpack[Process_ReasonResults_Fields]) -> Process_ReasonResults_Builder:
        return _rt.new_message(Process_ReasonResults_Builder, fields)
class Process_ReasonResults_Builder(Process_ReasonResults, _rt.StructBuilder):
    __slots__ = ()
    init_reason: _rt.InitStruct[ExitReason_Builder] = _rt.init("reason")
class Process_ReasonResults_Promise(_rt.PendingCall[Process_ReasonResults]): __slots__ = ()

class Process_WriteStdinParams(_rt.StructReader, size=(0, 1), id=0xa2c024ed1977301b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_WriteStdinParams_Builder"
    content: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_WriteStdinParams_Fields]) -> Process_WriteStdinParams_Builder:
        return _rt.new_message(Process_WriteStdinParams_Builder, fields)
class Process_WriteStdinParams_Builder(Process_WriteStdinParams, _rt.StructBuilder): __slots__ = ()

class Process_ReadStdoutParams(_rt.StructReader, size=(1, 0), id=0xd73c41b61d6f421a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_ReadStdoutParams_Builder"
    limit: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_ReadStdoutParams_Fields]) -> Process_ReadStdoutParams_Builder:
        return _rt.new_message(Process_ReadStdoutParams_Builder, fields)
class Process_ReadStdoutParams_Builder(Process_ReadStdoutParams, _rt.StructBuilder): __slots__ = ()

class Process_ReadStdoutResults(_rt.StructReader, size=(0, 1), id=0x91f257ffb1bfe91d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_ReadStdoutResults_Builder"
    content: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_ReadStdoutResults_Fields]) -> Process_ReadStdoutResults_Builder:
        return _rt.new_message(Process_ReadStdoutResults_Builder, fields)
class Process_ReadStdoutResults_Builder(Process_ReadStdoutResults, _rt.StructBuilder): __slots__ = ()
class Process_ReadStdoutResults_Promise(_rt.PendingCall[Process_ReadStdoutResults]): __slots__ = ()

class Process_ReadStderrParams(_rt.StructReader, size=(1, 0), id=0xff41d85011dfbf42):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_ReadStderrParams_Builder"
    limit: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_ReadStderrParams_Fields]) -> Process_ReadStderrParams_Builder:
        return _rt.new_message(Process_ReadStderrParams_Builder, fields)
class Process_ReadStderrParams_Builder(Process_ReadStderrParams, _rt.StructBuilder): __slots__ = ()

class Process_ReadStderrResults(_rt.StructReader, size=(0, 1), id=0xa36078bd5855abd0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_ReadStderrResults_Builder"
    content: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_ReadStderrResults_Fields]) -> Process_ReadStderrResults_Builder:
        return _rt.new_message(Process_ReadStderrResults_Builder, fields)
class Process_ReadStderrResults_Builder(Process_ReadStderrResults, _rt.StructBuilder): __slots__ = ()
class Process_ReadStderrResults_Promise(_rt.PendingCall[Process_ReadStderrResults]): __slots__ = ()

class Process_BootstrapResults(_rt.StructReader, size=(1, 1), id=0xc2a805060f933369):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_BootstrapResults_Builder"
    capability: _rt.Capability = _rt.at(0)
    is_exports: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_BootstrapResults_Fields]) -> Process_BootstrapResults_Builder:
        return _rt.new_message(Process_BootstrapResults_Builder, fields)
class Process_BootstrapResults_Builder(Process_BootstrapResults, _rt.StructBuilder): __slots__ = ()
class Process_BootstrapResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    capability: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
class Process_BootstrapResults_Promise(Process_BootstrapResults_Pipeline, _rt.PendingCall[Process_BootstrapResults]): __slots__ = ()

class Process_AddressResults(_rt.StructReader, size=(1, 3), id=0xd2847b7419083aed):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_AddressResults_Builder"
    node: _rt.Data = _rt.at(0)
    reference: _rt.Data = _rt.at(1)
    pid: _rt.UInt32 = _rt.at(0)
    lease: _rt.Interface[AddressLease, AddressLease_Server] = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_AddressResults_Fields]) -> Process_AddressResults_Builder:
        return _rt.new_message(Process_AddressResults_Builder, fields)
class Process_AddressResults_Builder(Process_AddressResults, _rt.StructBuilder): __slots__ = ()
class Process_AddressResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    lease: _rt.Pipelined[AddressLease] = _rt.pipelined(2)
class Process_AddressResults_Promise(Process_AddressResults_Pipeline, _rt.PendingCall[Process_AddressResults]): __slots__ = ()

class Process_LogParams(_rt.StructReader, size=(2, 0), id=0xef0c6b9b125a01e1):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_LogParams_Builder"
    stderr: _rt.Bool = _rt.at(0)
    offset: _rt.UInt64 = _rt.at(1)
    limit: _rt.UInt32 = _rt.at(1)
    wait: _rt.Bool = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_LogParams_Fields]) -> Process_LogParams_Builder:
        return _rt.new_message(Process_LogParams_Builder, fields)
class Process_LogParams_Builder(Process_LogParams, _rt.StructBuilder): __slots__ = ()

class Process_LogResults(_rt.StructReader, size=(2, 1), id=0x9c143764dc36086e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_LogResults_Builder"
    content: _rt.Data = _rt.at(0)
    offset: _rt.UInt64 = _rt.at(0)
    ended: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_LogResults_Fields]) -> Process_LogResults_Builder:
        return _rt.new_message(Process_LogResults_Builder, fields)
class Process_LogResults_Builder(Process_LogResults, _rt.StructBuilder): __slots__ = ()
class Process_LogResults_Promise(_rt.PendingCall[Process_LogResults]): __slots__ = ()

class Process_TreeStatusResults(_rt.StructReader, size=(0, 1), id=0xa2bda91ca4542f2e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_TreeStatusResults_Builder"
    status: _rt.Struct[TreeStatus, TreeStatus_Builder, TreeStatus_Fields] = _rt.at(0)
    has_status = _rt.has("status")
    @staticmethod
    def new(**fields: _rt.Unpack[Process_TreeStatusResults_Fields]) -> Process_TreeStatusResults_Builder:
        return _rt.new_message(Process_TreeStatusResults_Builder, fields)
class Process_TreeStatusResults_Builder(Process_TreeStatusResults, _rt.StructBuilder):
    __slots__ = ()
    init_status: _rt.InitStruct[TreeStatus_Builder] = _rt.init("status")
class Process_TreeStatusResults_Promise(_rt.PendingCall[Process_TreeStatusResults]): __slots__ = ()

class Process_StackResults(_rt.StructReader, size=(1, 2), id=0x8825f55358b5cc18):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Process_StackResults_Builder"
    threads: _rt.StructList[CallStack, CallStack_Builder, CallStack_Fields] = _rt.at(0)
    tasks: _rt.StructList[CallStack, CallStack_Builder, CallStack_Fields] = _rt.at(1)
    truncated: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Process_StackResults_Fields]) -> Process_StackResults_Builder:
        return _rt.new_message(Process_StackResults_Builder, fields)
class Process_StackResults_Builder(Process_StackResults, _rt.StructBuilder):
    __slots__ = ()
    init_threads: _rt.InitList[CallStack_Builder] = _rt.init("threads")
    init_tasks: _rt.InitList[CallStack_Builder] = _rt.init("tasks")
class Process_StackResults_Promise(_rt.PendingCall[Process_StackResults]): __slots__ = ()

class Process(_rt.Client, id=0xda23f0d3a8250633):
    """A running or ended process. Once it has ended, all calls return immediately."""
    __slots__ = ()
    WaitParams: _rt.TypeAlias = "_rt.Empty"
    WaitResults: _rt.TypeAlias = "Process_WaitResults"
    KillParams: _rt.TypeAlias = "_rt.Empty"
    KillResults: _rt.TypeAlias = "_rt.Empty"
    LinkParams: _rt.TypeAlias = "Process_LinkParams"
    LinkResults: _rt.TypeAlias = "_rt.Empty"
    UnlinkParams: _rt.TypeAlias = "Process_UnlinkParams"
    UnlinkResults: _rt.TypeAlias = "_rt.Empty"
    LinkLocalParams: _rt.TypeAlias = "Process_LinkLocalParams"
    LinkLocalResults: _rt.TypeAlias = "_rt.Empty"
    UnlinkLocalParams: _rt.TypeAlias = "Process_UnlinkLocalParams"
    UnlinkLocalResults: _rt.TypeAlias = "_rt.Empty"
    MonitorParams: _rt.TypeAlias = "_rt.Empty"
    MonitorResults: _rt.TypeAlias = "Process_MonitorResults"
    PauseParams: _rt.TypeAlias = "_rt.Empty"
    PauseResults: _rt.TypeAlias = "_rt.Empty"
    ResumeParams: _rt.TypeAlias = "_rt.Empty"
    ResumeResults: _rt.TypeAlias = "_rt.Empty"
    IdParams: _rt.TypeAlias = "_rt.Empty"
    IdResults: _rt.TypeAlias = "Process_IdResults"
    InfoParams: _rt.TypeAlias = "_rt.Empty"
    InfoResults: _rt.TypeAlias = "Process_InfoResults"
    ReasonParams: _rt.TypeAlias = "_rt.Empty"
    ReasonResults: _rt.TypeAlias = "Process_ReasonResults"
    SuspendParams: _rt.TypeAlias = "_rt.Empty"
    SuspendResults: _rt.TypeAlias = "_rt.Empty"
    WriteStdinParams: _rt.TypeAlias = "Process_WriteStdinParams"
    CloseStdinParams: _rt.TypeAlias = "_rt.Empty"
    CloseStdinResults: _rt.TypeAlias = "_rt.Empty"
    ReadStdoutParams: _rt.TypeAlias = "Process_ReadStdoutParams"
    ReadStdoutResults: _rt.TypeAlias = "Process_ReadStdoutResults"
    ReadStderrParams: _rt.TypeAlias = "Process_ReadStderrParams"
    ReadStderrResults: _rt.TypeAlias = "Process_ReadStderrResults"
    BootstrapParams: _rt.TypeAlias = "_rt.Empty"
    BootstrapResults: _rt.TypeAlias = "Process_BootstrapResults"
    AddressParams: _rt.TypeAlias = "_rt.Empty"
    AddressResults: _rt.TypeAlias = "Process_AddressResults"
    LogParams: _rt.TypeAlias = "Process_LogParams"
    LogResults: _rt.TypeAlias = "Process_LogResults"
    TreeStatusParams: _rt.TypeAlias = "_rt.Empty"
    TreeStatusResults: _rt.TypeAlias = "Process_TreeStatusResults"
    StackParams: _rt.TypeAlias = "_rt.Empty"
    StackResults: _rt.TypeAlias = "Process_StackResults"
    Server: _rt.TypeAlias = "Process_Server"
    @_rt.method(0)
    def wait(self) -> Process_WaitResults_Promise:
        """Wait for the process to end. Returns its exit code, or a code for the reason: 0xffffffff killed,
        0xefffffff deadline exceeded, 0xdfffffff trapped, 0xcfffffff another limit exceeded, 0xbfffffff node lost.
        """
        ...
    @_rt.method(1)
    def kill(self) -> _rt.Empty_Promise:
        """Kill the process and its descendants. Has no effect if it has already ended."""
        ...
    @_rt.method(2)
    def link(self, **params: _rt.Unpack[Process_LinkParams_Fields]) -> _rt.Empty_Promise:
        """Link two processes, so that when one ends, so does the other. `roundtrip` means that the other side is
        already linked.
        """
        ...
    @_rt.method(3)
    def unlink(self, **params: _rt.Unpack[Process_UnlinkParams_Fields]) -> _rt.Empty_Promise:
        """Undo `link`. Has no effect if the processes are not linked."""
        ...
    @_rt.method(4)
    def link_local(self, **params: _rt.Unpack[Process_LinkLocalParams_Fields]) -> _rt.Empty_Promise: ...
    @_rt.method(5)
    def unlink_local(self, **params: _rt.Unpack[Process_UnlinkLocalParams_Fields]) -> _rt.Empty_Promise:
        """Like `link` and `unlink`, given the pid of a process of the same executor that is visible to the caller."""
        ...
    @_rt.method(6)
    def monitor(self) -> Process_MonitorResults_Promise:
        """Wait until the process has ended and released its resources. Returns a human-readable reason."""
        ...
    @_rt.method(7)
    def pause(self) -> _rt.Empty_Promise: ...
    @_rt.method(8)
    def resume(self) -> _rt.Empty_Promise:
        """`pause` and `resume` call the guest's `Events` handler if it has one. Otherwise the scheduler performs
        them.
        """
        ...
    @_rt.method(9)
    def id(self) -> Process_IdResults_Promise:
        """Return the process's cluster-wide unique id, chosen randomly at spawn."""
        ...
    @_rt.method(10)
    def info(self) -> Process_InfoResults_Promise:
        """Return the current state of the process."""
        ...
    @_rt.method(11)
    def reason(self) -> Process_ReasonResults_Promise:
        """Like `monitor`, but returns a structured reason."""
        ...
    @_rt.method(12)
    def suspend(self) -> _rt.Empty_Promise:
        """Pause the process in the scheduler, even if it has a handler."""
        ...
    @_rt.method(13)
    def write_stdin(self, **params: _rt.Unpack[Process_WriteStdinParams_Fields]) -> _rt.Awaitable[None]: ...
    @_rt.method(14)
    def close_stdin(self) -> _rt.Empty_Promise:
        """`writeStdin` and `closeStdin` require that the process was spawned with a pipe as stdin."""
        ...
    @_rt.method(15)
    def read_stdout(self, **params: _rt.Unpack[Process_ReadStdoutParams_Fields]) -> Process_ReadStdoutResults_Promise: ...
    @_rt.method(16)
    def read_stderr(self, **params: _rt.Unpack[Process_ReadStderrParams_Fields]) -> Process_ReadStderrResults_Promise:
        """Read captured output: 1 to `limit` bytes, or none at the end of the stream."""
        ...
    @_rt.method(17)
    def bootstrap(self) -> Process_BootstrapResults_Promise:
        """Wait for the capability that the program provides to holders of its process (`ProcessInit.provide`). Once
        the process has ended, fails with `disconnected` and the exit reason. With `isExports`, the capability is
        a `HostObject` that calls a component's exported functions.
        """
        ...
    @_rt.method(18)
    def address(self) -> Process_AddressResults_Promise:
        """Return the node's peer id, and a secret with which other nodes can look up the process. This grants
        nothing new, since the caller already holds the process. `node` is empty if the node is not in a cluster.
        The secret stops working once this capability is revoked, or all its holders have released it.
        """
        ...
    @_rt.method(19)
    def log(self, **params: _rt.Unpack[Process_LogParams_Fields]) -> Process_LogResults_Promise:
        """Read captured output from `offset` without consuming it. With `wait`, block until output is available.
        `ended` is true if no more output will follow.
        """
        ...
    @_rt.method(20)
    def tree_status(self) -> Process_TreeStatusResults_Promise:
        """Combine the reports of the process and its descendants on all nodes, without `waiting`."""
        ...
    @_rt.method(21)
    def stack(self) -> Process_StackResults_Promise:
        """Return where each thread and asyncio task of a Python process is. With `truncated`, some are left out.
        Fails for other programs, and after the exit.
        """
        ...
class Process_Server(_rt.Server, client=Process):
    __slots__ = ()
    @_rt.abstractmethod
    async def wait(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_WaitResults, Process_WaitResults_Fields]: ...
    @_rt.abstractmethod
    async def kill(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def link(
        self, *, other: Process, roundtrip: bool, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def unlink(
        self, *, other: Process, roundtrip: bool, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def link_local(
        self, *, other: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def unlink_local(
        self, *, other: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def monitor(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_MonitorResults, Process_MonitorResults_Fields]: ...
    @_rt.abstractmethod
    async def pause(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def resume(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def id(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_IdResults, Process_IdResults_Fields]: ...
    @_rt.abstractmethod
    async def info(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_InfoResults, Process_InfoResults_Fields]: ...
    @_rt.abstractmethod
    async def reason(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_ReasonResults, Process_ReasonResults_Fields]: ...
    @_rt.abstractmethod
    async def suspend(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def write_stdin(self, *, content: memoryview, context: _rt.CallContext) -> None: ...
    @_rt.abstractmethod
    async def close_stdin(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def read_stdout(
        self, *, limit: int, context: _rt.CallContext,
    ) -> _rt.Returns[Process_ReadStdoutResults, Process_ReadStdoutResults_Fields]: ...
    @_rt.abstractmethod
    async def read_stderr(
        self, *, limit: int, context: _rt.CallContext,
    ) -> _rt.Returns[Process_ReadStderrResults, Process_ReadStderrResults_Fields]: ...
    @_rt.abstractmethod
    async def bootstrap(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_BootstrapResults, Process_BootstrapResults_Fields]: ...
    @_rt.abstractmethod
    async def address(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_AddressResults, Process_AddressResults_Fields]: ...
    @_rt.abstractmethod
    async def log(
        self, *, stderr: bool, offset: int, limit: int, wait: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Process_LogResults, Process_LogResults_Fields]: ...
    @_rt.abstractmethod
    async def tree_status(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_TreeStatusResults, Process_TreeStatusResults_Fields]: ...
    @_rt.abstractmethod
    async def stack(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Process_StackResults, Process_StackResults_Fields]: ...

class CallStack(_rt.StructReader, size=(1, 2), id=0x902163d0b56e0614):
    """The calls of one thread or task. The names come from the program."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "CallStack_Builder"
    name: _rt.Text = _rt.at(0)
    frames: _rt.StructList[StackFrame, StackFrame_Builder, StackFrame_Fields] = _rt.at(1, doc="""The innermost call comes first.""")
    truncated: _rt.Bool = _rt.at(0, doc="""True if outer calls are left out.""")
    @staticmethod
    def new(**fields: _rt.Unpack[CallStack_Fields]) -> CallStack_Builder:
        return _rt.new_message(CallStack_Builder, fields)
class CallStack_Builder(CallStack, _rt.StructBuilder):
    __slots__ = ()
    init_frames: _rt.InitList[StackFrame_Builder] = _rt.init("frames")
class CallStack_Promise(_rt.PendingCall[CallStack]): __slots__ = ()

class StackFrame(_rt.StructReader, size=(1, 2), id=0xa5053f9d8b3c4e7d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "StackFrame_Builder"
    function: _rt.Text = _rt.at(0)
    file: _rt.Text = _rt.at(1)
    line: _rt.UInt32 = _rt.at(0, doc="""0 if it is unknown.""")
    @staticmethod
    def new(**fields: _rt.Unpack[StackFrame_Fields]) -> StackFrame_Builder:
        return _rt.new_message(StackFrame_Builder, fields)
class StackFrame_Builder(StackFrame, _rt.StructBuilder): __slots__ = ()
class StackFrame_Promise(_rt.PendingCall[StackFrame]): __slots__ = ()

class AddressLease_DeriveResults(_rt.StructReader, size=(0, 2), id=0x90fa2bee83664e24):
    __slots__ = ()
    Builder: _rt.TypeAlias = "AddressLease_DeriveResults_Builder"
    reference: _rt.Data = _rt.at(0)
    lease: _rt.Interface[AddressLease, AddressLease_Server] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[AddressLease_DeriveResults_Fields]) -> AddressLease_DeriveResults_Builder:
        return _rt.new_message(AddressLease_DeriveResults_Builder, fields)
class AddressLease_DeriveResults_Builder(AddressLease_DeriveResults, _rt.StructBuilder): __slots__ = ()
class AddressLease_DeriveResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    lease: _rt.Pipelined[AddressLease] = _rt.pipelined(1)
class AddressLease_DeriveResults_Promise(AddressLease_DeriveResults_Pipeline, _rt.PendingCall[AddressLease_DeriveResults]): __slots__ = ()

class AddressLease(_rt.Client, id=0xd05f653d9b7400cb):
    """Lets a proxy give out a process's address in a form that ends with the proxy."""
    __slots__ = ()
    DeriveParams: _rt.TypeAlias = "_rt.Empty"
    DeriveResults: _rt.TypeAlias = "AddressLease_DeriveResults"
    Server: _rt.TypeAlias = "AddressLease_Server"
    @_rt.method(0)
    def derive(self) -> AddressLease_DeriveResults_Promise:
        """Return another secret for the process. It allows only links, and works until `lease` is released."""
        ...
class AddressLease_Server(_rt.Server, client=AddressLease):
    __slots__ = ()
    @_rt.abstractmethod
    async def derive(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[AddressLease_DeriveResults, AddressLease_DeriveResults_Fields]: ...

class Info(_rt.StructReader, size=(7, 8), id=0xc3153fa5a13d8a26):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Info_Builder"
    pid: _rt.UInt32 = _rt.at(0)
    ppid: _rt.UInt32 = _rt.at(1)
    cid: _rt.Data = _rt.at(0)
    argv: _rt.TextList = _rt.at(1, doc="""The arguments, without the program name.""")
    time: _rt.Int64 = _rt.at(1, doc="""The spawn time, in milliseconds since the epoch.""")
    state: _rt.Enum[State] = _rt.at(8)
    name: _rt.Text = _rt.at(2)
    cpu: _rt.Float64 = _rt.at(3, doc="""CPU time in seconds.""")
    memory: _rt.UInt64 = _rt.at(4, doc="""Bytes.""")
    output: _rt.UInt64 = _rt.at(5, doc="""Bytes written to stdout and stderr.""")
    reason: _rt.Struct[ExitReason, ExitReason_Builder, ExitReason_Fields] = _rt.at(3, doc="""Null until the process has ended.""")
    has_reason = _rt.has("reason")
    node: _rt.Text = _rt.at(4, doc="""The peer id of its node; empty if the node is not in a cluster.""")
    usage: _rt.Struct[Usage, Usage_Builder, Usage_Fields] = _rt.at(5, doc="""The total usage of the process and its descendants. Null in listings.""")
    has_usage = _rt.has("usage")
    lineage: _rt.Struct[Lineage, Lineage_Builder, Lineage_Fields] = _rt.at(6, doc="""Null unless the process is supervised, or its parent is on another node.""")
    has_lineage = _rt.has("lineage")
    waiting: _rt.StructList[WaitingChild, WaitingChild_Builder, WaitingChild_Fields] = _rt.at(7, doc="""From the process's own `TreeStatus`.""")
    slowed_at: _rt.Float64 = _rt.at(6, doc="""The value of `cpu` when isolation last slowed its subprocesses; 0 if it never has.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Info_Fields]) -> Info_Builder:
        return _rt.new_message(Info_Builder, fields)
class Info_Builder(Info, _rt.StructBuilder):
    __slots__ = ()
    init_argv: _rt.InitList[str] = _rt.init("argv")
    init_reason: _rt.InitStruct[ExitReason_Builder] = _rt.init("reason")
    init_usage: _rt.InitStruct[Usage_Builder] = _rt.init("usage")
    init_lineage: _rt.InitStruct[Lineage_Builder] = _rt.init("lineage")
    init_waiting: _rt.InitList[WaitingChild_Builder] = _rt.init("waiting")
class Info_Promise(_rt.PendingCall[Info]): __slots__ = ()

class TreeStatus(_rt.StructReader, size=(1, 4), id=0xae199ac081bda77f):
    """The health of supervised children, as reported by their supervisors. Nodes truncate the texts and the list."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "TreeStatus_Builder"
    problem: _rt.Text = _rt.at(0, doc="""Names a child that keeps failing, and the cause; empty if there is none.""")
    uptime: _rt.Float64 = _rt.at(0, doc="""Every child has exited normally, or has had a run of at least this many seconds. It can be infinite.""")
    obstacle: _rt.Text = _rt.at(1, doc="""Names the child that limits `uptime`, if that child has failed or is slow to start.""")
    waiting: _rt.StructList[WaitingChild, WaitingChild_Builder, WaitingChild_Fields] = _rt.at(2)
    warning: _rt.Text = _rt.at(3, doc="""Names a child whose exits may be intended, but may also mean that it does no work; empty if there is none.""")
    @staticmethod
    def new(**fields: _rt.Unpack[TreeStatus_Fields]) -> TreeStatus_Builder:
        return _rt.new_message(TreeStatus_Builder, fields)
class TreeStatus_Builder(TreeStatus, _rt.StructBuilder):
    __slots__ = ()
    init_waiting: _rt.InitList[WaitingChild_Builder] = _rt.init("waiting")
class TreeStatus_Promise(_rt.PendingCall[TreeStatus]): __slots__ = ()

class WaitingChild(_rt.StructReader, size=(1, 2), id=0xa00e5e929095d299):
    """A child that waits for its restart, or that has only just been restarted."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "WaitingChild_Builder"
    name: _rt.Text = _rt.at(0)
    restarts: _rt.UInt32 = _rt.at(0)
    last_exit: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[WaitingChild_Fields]) -> WaitingChild_Builder:
        return _rt.new_message(WaitingChild_Builder, fields)
class WaitingChild_Builder(WaitingChild, _rt.StructBuilder): __slots__ = ()
class WaitingChild_Promise(_rt.PendingCall[WaitingChild]): __slots__ = ()

class Lineage(_rt.StructReader, size=(2, 2), id=0xbaff603e21424980):
    """A process's place in a supervision tree, as reported by its spawner. It grants nothing."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Lineage_Builder"
    child: _rt.Text = _rt.at(0, doc="""The name by which its supervisor knows it.""")
    restarts: _rt.UInt32 = _rt.at(0)
    parent: _rt.Text = _rt.at(1, doc="""`pid@peer id`, if its parent is on another node.""")
    parent_time: _rt.Int64 = _rt.at(1, doc="""That parent's `Info.time`.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Lineage_Fields]) -> Lineage_Builder:
        return _rt.new_message(Lineage_Builder, fields)
class Lineage_Builder(Lineage, _rt.StructBuilder): __slots__ = ()
class Lineage_Promise(_rt.PendingCall[Lineage]): __slots__ = ()

class Usage(_rt.StructReader, size=(5, 0), id=0xcf89bbaec3905986):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Usage_Builder"
    cpu: _rt.Float64 = _rt.at(0, doc="""CPU time in seconds.""")
    memory: _rt.UInt64 = _rt.at(1, doc="""Peak memory in bytes.""")
    calls: _rt.UInt64 = _rt.at(2, doc="""Capability calls, excluding HTTP.""")
    requests: _rt.UInt64 = _rt.at(3, doc="""HTTP requests that were sent.""")
    bytes: _rt.UInt64 = _rt.at(4, doc="""Bytes sent and received through capabilities and sockets.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Usage_Fields]) -> Usage_Builder:
        return _rt.new_message(Usage_Builder, fields)
class Usage_Builder(Usage, _rt.StructBuilder): __slots__ = ()
class Usage_Promise(_rt.PendingCall[Usage]): __slots__ = ()

class ExitReason_Linked(_rt.StructReader, size=(3, 4), id=0xe639f2584b68cefb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ExitReason_Linked_Builder"
    origin: _rt.Text = _rt.at(0)
    via: _rt.Text = _rt.at(1, doc="""A pid, or `pid@peer id` for a process that is not on the responding node.""")
    lost: _rt.Bool = _rt.at(0, doc="""True if the origin's node was lost, so that the process itself is not known to have ended.""")
    cause: _rt.Text = _rt.at(3, doc="""How the origin ended, for display. Empty if unknown.""")
class ExitReason_Linked_Builder(ExitReason_Linked, _rt.StructBuilder): __slots__ = ()

class ExitReason_Limit(_rt.StructReader, size=(3, 4), id=0xb580a771a6cc7bad):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ExitReason_Limit_Builder"
    which_: _rt.Text = _rt.at(0)
    used: _rt.Float64 = _rt.at(1)
    allowed: _rt.Float64 = _rt.at(2)
    then: _rt.Text = _rt.at(1)
class ExitReason_Limit_Builder(ExitReason_Limit, _rt.StructBuilder): __slots__ = ()

class ExitReason(_rt.StructReader, size=(3, 4), id=0x8822180def448314):
    __slots__ = ()
    Linked: _rt.TypeAlias = "ExitReason_Linked"
    Limit: _rt.TypeAlias = "ExitReason_Limit"
    Builder: _rt.TypeAlias = "ExitReason_Builder"
    which: _rt.Which[_rt.Literal[
        "exited", "killed", "shutdown", "linked", "limit", "trapped", "node_lost", "unknown",
    ]] = _rt.at(2)
    exited: _rt.UInt32 = _rt.at(0, 0)
    killed: _rt.UInt32 = _rt.at(0, 1, doc="""The pid of the parent whose exit killed the process, or 0 if it was killed on request.""")
    shutdown: _rt.VoidMember = _rt.at(0, 2)
    linked: _rt.Group[ExitReason_Linked, ExitReason_Linked_Builder] = _rt.at(tag=3)
    limit: _rt.Group[ExitReason_Limit, ExitReason_Limit_Builder] = _rt.at(tag=4)
    trapped: _rt.Text = _rt.at(0, 5)
    node_lost: _rt.Text = _rt.at(0, 6)
    backtrace: _rt.TextList = _rt.at(2, doc="""For `trapped`: the names of the innermost functions, starting with the one that trapped.
    For a `limit` on time: the innermost calls of a Python program.
    """)
    @staticmethod
    def new(**fields: _rt.Unpack[ExitReason_Fields]) -> ExitReason_Builder:
        return _rt.new_message(ExitReason_Builder, fields)
class ExitReason_Builder(ExitReason, _rt.StructBuilder):
    __slots__ = ()
    init_linked: _rt.InitStruct[ExitReason_Linked_Builder] = _rt.init("linked")
    init_limit: _rt.InitStruct[ExitReason_Limit_Builder] = _rt.init("limit")
    init_backtrace: _rt.InitList[str] = _rt.init("backtrace")
class ExitReason_Promise(_rt.PendingCall[ExitReason]): __slots__ = ()

class Events(_rt.Client, id=0xe9b5ea42655a6266):
    """A guest's event handler. Each call returns once the program has handled the event."""
    __slots__ = ()
    PauseParams: _rt.TypeAlias = "_rt.Empty"
    PauseResults: _rt.TypeAlias = "_rt.Empty"
    ResumeParams: _rt.TypeAlias = "_rt.Empty"
    ResumeResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Events_Server"
    @_rt.method(0)
    def pause(self) -> _rt.Empty_Promise: ...
    @_rt.method(1)
    def resume(self) -> _rt.Empty_Promise: ...
class Events_Server(_rt.Server, client=Events):
    __slots__ = ()
    @_rt.abstractmethod
    async def pause(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def resume(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    BytecodeCache_PutParams_Fields = _rt.TypedDict("BytecodeCache_PutParams_Fields", {
        "bytecode": "_rt.Bytes | None",
    }, total=False)
    BytecodeCache_PutResults_Fields = _rt.TypedDict("BytecodeCache_PutResults_Fields", {
        "cid": "_rt.Bytes",
    }, total=False)
    BytecodeCache_GetParams_Fields = _rt.TypedDict("BytecodeCache_GetParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    BytecodeCache_GetResults_Fields = _rt.TypedDict("BytecodeCache_GetResults_Fields", {
        "bytecode": "_rt.Bytes",
    }, total=False)
    BytecodeCache_HasParams_Fields = _rt.TypedDict("BytecodeCache_HasParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    BytecodeCache_HasResults_Fields = _rt.TypedDict("BytecodeCache_HasResults_Fields", {
        "has": "bool",
    }, total=False)
    BytecodeCache_PartParams_Fields = _rt.TypedDict("BytecodeCache_PartParams_Fields", {
        "cid": "_rt.Bytes | None", "offset": "int", "limit": "int",
    }, total=False)
    BytecodeCache_PartResults_Fields = _rt.TypedDict("BytecodeCache_PartResults_Fields", {
        "chunk": "_rt.Bytes", "size": "int",
    }, total=False)
    Process_WaitResults_Fields = _rt.TypedDict("Process_WaitResults_Fields", {
        "exit_code": "int",
    }, total=False)
    Process_LinkParams_Fields = _rt.TypedDict("Process_LinkParams_Fields", {
        "other": "Process | Process_Server | None", "roundtrip": "bool",
    }, total=False)
    Process_UnlinkParams_Fields = _rt.TypedDict("Process_UnlinkParams_Fields", {
        "other": "Process | Process_Server | None", "roundtrip": "bool",
    }, total=False)
    Process_LinkLocalParams_Fields = _rt.TypedDict("Process_LinkLocalParams_Fields", {
        "other": "int",
    }, total=False)
    Process_UnlinkLocalParams_Fields = _rt.TypedDict("Process_UnlinkLocalParams_Fields", {
        "other": "int",
    }, total=False)
    Process_MonitorResults_Fields = _rt.TypedDict("Process_MonitorResults_Fields", {
        "event": "str",
    }, total=False)
    Process_IdResults_Fields = _rt.TypedDict("Process_IdResults_Fields", {"id": "int"}, total=False)
    Process_InfoResults_Fields = _rt.TypedDict("Process_InfoResults_Fields", {
        "info": "Info | Info_Fields",
    }, total=False)
    Process_ReasonResults_Fields = _rt.TypedDict("Process_ReasonResults_Fields", {
        "reason": "ExitReason | ExitReason_Fields",
    }, total=False)
    Process_WriteStdinParams_Fields = _rt.TypedDict("Process_WriteStdinParams_Fields", {
        "content": "_rt.Bytes | None",
    }, total=False)
    Process_ReadStdoutParams_Fields = _rt.TypedDict("Process_ReadStdoutParams_Fields", {
        "limit": "int",
    }, total=False)
    Process_ReadStdoutResults_Fields = _rt.TypedDict("Process_ReadStdoutResults_Fields", {
        "content": "_rt.Bytes",
    }, total=False)
    Process_ReadStderrParams_Fields = _rt.TypedDict("Process_ReadStderrParams_Fields", {
        "limit": "int",
    }, total=False)
    Process_ReadStderrResults_Fields = _rt.TypedDict("Process_ReadStderrResults_Fields", {
        "content": "_rt.Bytes",
    }, total=False)
    Process_BootstrapResults_Fields = _rt.TypedDict("Process_BootstrapResults_Fields", {
        "capability": "_rt.AnyClient | _rt.AnyServer | None", "is_exports": "bool",
    }, total=False)
    Process_AddressResults_Fields = _rt.TypedDict("Process_AddressResults_Fields", {
        "node": "_rt.Bytes", "reference": "_rt.Bytes", "pid": "int",
        "lease": "AddressLease | AddressLease_Server | None",
    }, total=False)
    Process_LogParams_Fields = _rt.TypedDict("Process_LogParams_Fields", {
        "stderr": "bool", "offset": "int", "limit": "int", "wait": "bool",
    }, total=False)
    Process_LogResults_Fields = _rt.TypedDict("Process_LogResults_Fields", {
        "content": "_rt.Bytes", "offset": "int", "ended": "bool",
    }, total=False)
    Process_TreeStatusResults_Fields = _rt.TypedDict("Process_TreeStatusResults_Fields", {
        "status": "TreeStatus | TreeStatus_Fields",
    }, total=False)
    Process_StackResults_Fields = _rt.TypedDict("Process_StackResults_Fields", {
        "threads": "_rt.Iterable[CallStack | CallStack_Fields]",
        "tasks": "_rt.Iterable[CallStack | CallStack_Fields]", "truncated": "bool",
    }, total=False)
    CallStack_Fields = _rt.TypedDict("CallStack_Fields", {
        "name": "str", "frames": "_rt.Iterable[StackFrame | StackFrame_Fields]", "truncated": "bool",
    }, total=False)
    StackFrame_Fields = _rt.TypedDict("StackFrame_Fields", {
        "function": "str", "file": "str", "line": "int",
    }, total=False)
    AddressLease_DeriveResults_Fields = _rt.TypedDict("AddressLease_DeriveResults_Fields", {
        "reference": "_rt.Bytes", "lease": "AddressLease | AddressLease_Server | None",
    }, total=False)
    Info_Fields = _rt.TypedDict("Info_Fields", {
        "pid": "int", "ppid": "int", "cid": "_rt.Bytes", "argv": "_rt.Iterable[str]", "time": "int",
        "state": "State", "name": "str", "cpu": "float", "memory": "int", "output": "int",
        "reason": "ExitReason | ExitReason_Fields", "node": "str", "usage": "Usage | Usage_Fields",
        "lineage": "Lineage | Lineage_Fields", "waiting": "_rt.Iterable[WaitingChild | WaitingChild_Fields]",
        "slowed_at": "float",
    }, total=False)
    TreeStatus_Fields = _rt.TypedDict("TreeStatus_Fields", {
        "problem": "str", "uptime": "float", "obstacle": "str",
        "waiting": "_rt.Iterable[WaitingChild | WaitingChild_Fields]", "warning": "str",
    }, total=False)
    WaitingChild_Fields = _rt.TypedDict("WaitingChild_Fields", {
        "name": "str", "restarts": "int", "last_exit": "str",
    }, total=False)
    Lineage_Fields = _rt.TypedDict("Lineage_Fields", {
        "child": "str", "restarts": "int", "parent": "str", "parent_time": "int",
    }, total=False)
    Usage_Fields = _rt.TypedDict("Usage_Fields", {
        "cpu": "float", "memory": "int", "calls": "int", "requests": "int", "bytes": "int",
    }, total=False)
    ExitReason_Linked_Fields = _rt.TypedDict("ExitReason_Linked_Fields", {
        "origin": "str", "via": "str", "lost": "bool", "cause": "str",
    }, total=False)
    ExitReason_Limit_Fields = _rt.TypedDict("ExitReason_Limit_Fields", {
        "which_": "str", "used": "float", "allowed": "float", "then": "str",
    }, total=False)
    ExitReason_Fields = _rt.TypedDict("ExitReason_Fields", {
        "exited": "int", "killed": "int", "shutdown": "bool", "linked": "ExitReason_Linked_Fields",
        "limit": "ExitReason_Limit_Fields", "trapped": "str", "node_lost": "str",
        "backtrace": "_rt.Iterable[str]",
    }, total=False)
