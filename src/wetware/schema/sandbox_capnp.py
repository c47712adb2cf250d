"""Generated from sandbox.capnp by `python -m wetware.capnp.generate`; do not edit.

The files and commands of a sandbox: a Python process with its subprocesses.

Paths and arguments are `Data`, because they need not be UTF-8. An `errno` is a Linux error number, or 0 for
success. Once the sandbox has ended, calls fail with `disconnected`, except `Command.read` and `signal`.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd3b1c7a95e42f608

class Ports_ConnectParams(_rt.StructReader, size=(1, 1), id=0xd384467ca5abb584):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Ports_ConnectParams_Builder"
    port: _rt.UInt16 = _rt.at(0)
    request: _rt.Data = _rt.at(0)
    is_visitor: _rt.Bool = _rt.at(16)
    @staticmethod
    def new(**fields: _rt.Unpack[Ports_ConnectParams_Fields]) -> Ports_ConnectParams_Builder:
        return _rt.new_message(Ports_ConnectParams_Builder, fields)
class Ports_ConnectParams_Builder(Ports_ConnectParams, _rt.StructBuilder): __slots__ = ()

class Ports_ConnectResults(_rt.StructReader, size=(1, 2), id=0x9beea33daef8bcf9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Ports_ConnectResults_Builder"
    connection: _rt.Interface[tcp_capnp.Connection, tcp_capnp.Connection_Server] = _rt.at(0)
    errno: _rt.UInt16 = _rt.at(0)
    reply: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Ports_ConnectResults_Fields]) -> Ports_ConnectResults_Builder:
        return _rt.new_message(Ports_ConnectResults_Builder, fields)
class Ports_ConnectResults_Builder(Ports_ConnectResults, _rt.StructBuilder): __slots__ = ()
class Ports_ConnectResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    connection: _rt.Pipelined[tcp_capnp.Connection] = _rt.pipelined(0)
class Ports_ConnectResults_Promise(Ports_ConnectResults_Pipeline, _rt.PendingCall[Ports_ConnectResults]): __slots__ = ()

class Ports(_rt.Client, id=0x8c2f722c96923c30):
    """Reaches the listeners on a sandbox's own loopback, and nothing else."""
    __slots__ = ()
    ConnectParams: _rt.TypeAlias = "Ports_ConnectParams"
    ConnectResults: _rt.TypeAlias = "Ports_ConnectResults"
    Server: _rt.TypeAlias = "Ports_Server"
    @_rt.method(0)
    def connect(self, **params: _rt.Unpack[Ports_ConnectParams_Fields]) -> Ports_ConnectResults_Promise:
        """Connect to a port. This neither wakes a kept sandbox nor counts as its use; a paused one gives EHOSTDOWN.
        A `request` of at most 64 KiB is written first, and `reply` then has the result of the first `pull`.
        With `isVisitor`, the call cannot take the last connections, which are left for the sandbox's owner.
        """
        ...
class Ports_Server(_rt.Server, client=Ports):
    __slots__ = ()
    @_rt.abstractmethod
    async def connect(
        self, *, port: int, request: memoryview, is_visitor: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Ports_ConnectResults, Ports_ConnectResults_Fields]: ...

class Sandbox_FileParams(_rt.StructReader, size=(1, 4), id=0x8ad0da162593505e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandbox_FileParams_Builder"
    operation: _rt.Text = _rt.at(0)
    path: _rt.Data = _rt.at(1)
    offset: _rt.UInt64 = _rt.at(0)
    content: _rt.Data = _rt.at(2)
    target: _rt.Data = _rt.at(3)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandbox_FileParams_Fields]) -> Sandbox_FileParams_Builder:
        return _rt.new_message(Sandbox_FileParams_Builder, fields)
class Sandbox_FileParams_Builder(Sandbox_FileParams, _rt.StructBuilder): __slots__ = ()

class Sandbox_FileResults(_rt.StructReader, size=(1, 2), id=0xdd05d615cf91aca1):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandbox_FileResults_Builder"
    errno: _rt.UInt16 = _rt.at(0)
    content: _rt.Data = _rt.at(0)
    entries: _rt.StructList[FileInfo, FileInfo_Builder, FileInfo_Fields] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandbox_FileResults_Fields]) -> Sandbox_FileResults_Builder:
        return _rt.new_message(Sandbox_FileResults_Builder, fields)
class Sandbox_FileResults_Builder(Sandbox_FileResults, _rt.StructBuilder):
    __slots__ = ()
    init_entries: _rt.InitList[FileInfo_Builder] = _rt.init("entries")
class Sandbox_FileResults_Promise(_rt.PendingCall[Sandbox_FileResults]): __slots__ = ()

class Sandbox_StartParams(_rt.StructReader, size=(2, 3), id=0xaeb40ab3ed91967a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandbox_StartParams_Builder"
    argv: _rt.DataList = _rt.at(0)
    env: _rt.DataList = _rt.at(1)
    cwd: _rt.Data = _rt.at(2)
    merge_stderr: _rt.Bool = _rt.at(0)
    timeout: _rt.Float64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandbox_StartParams_Fields]) -> Sandbox_StartParams_Builder:
        return _rt.new_message(Sandbox_StartParams_Builder, fields)
class Sandbox_StartParams_Builder(Sandbox_StartParams, _rt.StructBuilder):
    __slots__ = ()
    init_argv: _rt.InitList[memoryview] = _rt.init("argv")
    init_env: _rt.InitList[memoryview] = _rt.init("env")

class Sandbox_StartResults(_rt.StructReader, size=(2, 2), id=0xf8b0d2ee7dbcb313):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandbox_StartResults_Builder"
    command: _rt.Interface[Command, Command_Server] = _rt.at(0)
    pid: _rt.UInt32 = _rt.at(0)
    errno: _rt.UInt16 = _rt.at(2)
    problem: _rt.Text = _rt.at(1)
    step_output: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandbox_StartResults_Fields]) -> Sandbox_StartResults_Builder:
        return _rt.new_message(Sandbox_StartResults_Builder, fields)
class Sandbox_StartResults_Builder(Sandbox_StartResults, _rt.StructBuilder): __slots__ = ()
class Sandbox_StartResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    command: _rt.Pipelined[Command] = _rt.pipelined(0)
class Sandbox_StartResults_Promise(Sandbox_StartResults_Pipeline, _rt.PendingCall[Sandbox_StartResults]): __slots__ = ()

class Sandbox_KeepFilesParams(_rt.StructReader, size=(0, 2), id=0xbb39258b34be9fec):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandbox_KeepFilesParams_Builder"
    start: _rt.Interface[core_capnp.State, core_capnp.State_Server] = _rt.at(0)
    limits: _rt.Struct[core_capnp.Limits, core_capnp.Limits_Builder, core_capnp.Limits_Fields] = _rt.at(1)
    has_limits = _rt.has("limits")
    @staticmethod
    def new(**fields: _rt.Unpack[Sandbox_KeepFilesParams_Fields]) -> Sandbox_KeepFilesParams_Builder:
        return _rt.new_message(Sandbox_KeepFilesParams_Builder, fields)
class Sandbox_KeepFilesParams_Builder(Sandbox_KeepFilesParams, _rt.StructBuilder):
    __slots__ = ()
    init_limits: _rt.InitStruct[core_capnp.Limits_Builder] = _rt.init("limits")

class Sandbox_KeepFilesResults(_rt.StructReader, size=(0, 1), id=0xda00aab95a097279):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandbox_KeepFilesResults_Builder"
    state: _rt.Interface[core_capnp.State, core_capnp.State_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandbox_KeepFilesResults_Fields]) -> Sandbox_KeepFilesResults_Builder:
        return _rt.new_message(Sandbox_KeepFilesResults_Builder, fields)
class Sandbox_KeepFilesResults_Builder(Sandbox_KeepFilesResults, _rt.StructBuilder): __slots__ = ()
class Sandbox_KeepFilesResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    state: _rt.Pipelined[core_capnp.State] = _rt.pipelined(0)
class Sandbox_KeepFilesResults_Promise(Sandbox_KeepFilesResults_Pipeline, _rt.PendingCall[Sandbox_KeepFilesResults]): __slots__ = ()

class Sandbox_TimerParams(_rt.StructReader, size=(1, 0), id=0xfcdd8e5fe74b2d7c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandbox_TimerParams_Builder"
    seconds: _rt.Float64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandbox_TimerParams_Fields]) -> Sandbox_TimerParams_Builder:
        return _rt.new_message(Sandbox_TimerParams_Builder, fields)
class Sandbox_TimerParams_Builder(Sandbox_TimerParams, _rt.StructBuilder): __slots__ = ()

class Sandbox_TimerResults(_rt.StructReader, size=(1, 0), id=0xa974abc6c27e295b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandbox_TimerResults_Builder"
    starved: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandbox_TimerResults_Fields]) -> Sandbox_TimerResults_Builder:
        return _rt.new_message(Sandbox_TimerResults_Builder, fields)
class Sandbox_TimerResults_Builder(Sandbox_TimerResults, _rt.StructBuilder): __slots__ = ()
class Sandbox_TimerResults_Promise(_rt.PendingCall[Sandbox_TimerResults]): __slots__ = ()

class Sandbox(Ports, id=0xadb445bc97ae2831):
    """Gives all authority of the sandbox's subprocesses. Only `Executor.spawn` returns it."""
    __slots__ = ()
    FileParams: _rt.TypeAlias = "Sandbox_FileParams"
    FileResults: _rt.TypeAlias = "Sandbox_FileResults"
    StartParams: _rt.TypeAlias = "Sandbox_StartParams"
    StartResults: _rt.TypeAlias = "Sandbox_StartResults"
    KeepFilesParams: _rt.TypeAlias = "Sandbox_KeepFilesParams"
    KeepFilesResults: _rt.TypeAlias = "Sandbox_KeepFilesResults"
    TimerParams: _rt.TypeAlias = "Sandbox_TimerParams"
    TimerResults: _rt.TypeAlias = "Sandbox_TimerResults"
    Server: _rt.TypeAlias = "Sandbox_Server"
    @_rt.method(0)
    def file(self, **params: _rt.Unpack[Sandbox_FileParams_Fields]) -> Sandbox_FileResults_Promise:
        """Perform one bounded operation; see `wasm/posix/sandbox_access.py:FileRequest`."""
        ...
    @_rt.method(1)
    def start(self, **params: _rt.Unpack[Sandbox_StartParams_Fields]) -> Sandbox_StartResults_Promise:
        """Start a command in a new process group. `env` has the form NAME=value, and is added to the sandbox's.
        A `timeout` other than 0 makes it a step: a kept sandbox's node kills it after these seconds (if negative,
        a snippet's), or at the template's step limits. `stepOutput` is then the bytes of output that a step may
        have. If that is 0, the caller must enforce its limits.
        """
        ...
    @_rt.method(2)
    def keep_files(self, **params: _rt.Unpack[Sandbox_KeepFilesParams_Fields]) -> Sandbox_KeepFilesResults_Promise:
        """Make the files outlive the sandbox. Once that has ended, `state` has them, with the memory of `start`.
        If `start` has only files, they replace the sandbox's. Call it once; `limits` is as in `Executor.rest`.
        """
        ...
    @_rt.method(3)
    def timer(self, **params: _rt.Unpack[Sandbox_TimerParams_Fields]) -> Sandbox_TimerResults_Promise:
        """Return once the sandbox has had this time, without its waits for a CPU; or, with `starved`, at the bound on
        elapsed time (`host/run_clock.py`). A client times its steps with it.
        """
        ...
class Sandbox_Server(Ports_Server, client=Sandbox):
    __slots__ = ()
    @_rt.abstractmethod
    async def file(
        self, *, operation: str, path: memoryview, offset: int, content: memoryview, target: memoryview,
        context: _rt.CallContext,
    ) -> _rt.Returns[Sandbox_FileResults, Sandbox_FileResults_Fields]: ...
    @_rt.abstractmethod
    async def start(
        self, *, argv: _rt.ListReader[memoryview], env: _rt.ListReader[memoryview], cwd: memoryview,
        merge_stderr: bool, timeout: float, context: _rt.CallContext,
    ) -> _rt.Returns[Sandbox_StartResults, Sandbox_StartResults_Fields]: ...
    @_rt.abstractmethod
    async def keep_files(
        self, *, start: core_capnp.State, limits: core_capnp.Limits, context: _rt.CallContext,
    ) -> _rt.Returns[Sandbox_KeepFilesResults, Sandbox_KeepFilesResults_Fields]: ...
    @_rt.abstractmethod
    async def timer(
        self, *, seconds: float, context: _rt.CallContext,
    ) -> _rt.Returns[Sandbox_TimerResults, Sandbox_TimerResults_Fields]: ...

class Command_WriteParams(_rt.StructReader, size=(1, 1), id=0xb4d12a29286d1cfa):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Command_WriteParams_Builder"
    content: _rt.Data = _rt.at(0)
    last: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Command_WriteParams_Fields]) -> Command_WriteParams_Builder:
        return _rt.new_message(Command_WriteParams_Builder, fields)
class Command_WriteParams_Builder(Command_WriteParams, _rt.StructBuilder): __slots__ = ()

class Command_WriteResults(_rt.StructReader, size=(1, 0), id=0xcb53590a53ae6b5d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Command_WriteResults_Builder"
    refused: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Command_WriteResults_Fields]) -> Command_WriteResults_Builder:
        return _rt.new_message(Command_WriteResults_Builder, fields)
class Command_WriteResults_Builder(Command_WriteResults, _rt.StructBuilder): __slots__ = ()
class Command_WriteResults_Promise(_rt.PendingCall[Command_WriteResults]): __slots__ = ()

class Command_ReadResults(_rt.StructReader, size=(1, 2), id=0xc8a27c8797819bab):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Command_ReadResults_Builder"
    stdout: _rt.Data = _rt.at(0)
    stderr: _rt.Data = _rt.at(1)
    ended: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Command_ReadResults_Fields]) -> Command_ReadResults_Builder:
        return _rt.new_message(Command_ReadResults_Builder, fields)
class Command_ReadResults_Builder(Command_ReadResults, _rt.StructBuilder): __slots__ = ()
class Command_ReadResults_Promise(_rt.PendingCall[Command_ReadResults]): __slots__ = ()

class Command_SignalParams(_rt.StructReader, size=(1, 0), id=0xc9f2075f1df4c2b8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Command_SignalParams_Builder"
    number: _rt.UInt8 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Command_SignalParams_Fields]) -> Command_SignalParams_Builder:
        return _rt.new_message(Command_SignalParams_Builder, fields)
class Command_SignalParams_Builder(Command_SignalParams, _rt.StructBuilder): __slots__ = ()

class Command_WaitResults(_rt.StructReader, size=(1, 1), id=0xa80e7740f6d3fc93):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Command_WaitResults_Builder"
    exit_code: _rt.UInt32 = _rt.at(0)
    limit: _rt.Struct[process_capnp.ExitReason, process_capnp.ExitReason_Builder, process_capnp.ExitReason_Fields] = _rt.at(0)
    has_limit = _rt.has("limit")
    @staticmethod
    def new(**fields: _rt.Unpack[Command_WaitResults_Fields]) -> Command_WaitResults_Builder:
        return _rt.new_message(Command_WaitResults_Builder, fields)
class Command_WaitResults_Builder(Command_WaitResults, _rt.StructBuilder):
    __slots__ = ()
    init_limit: _rt.InitStruct[process_capnp.ExitReason_Builder] = _rt.init("limit")
class Command_WaitResults_Promise(_rt.PendingCall[Command_WaitResults]): __slots__ = ()

class Command(_rt.Client, id=0xdbbdf699f2cf7238):
    """Releasing a command closes its stdin and discards its output, but does not end it."""
    __slots__ = ()
    WriteParams: _rt.TypeAlias = "Command_WriteParams"
    WriteResults: _rt.TypeAlias = "Command_WriteResults"
    ReadParams: _rt.TypeAlias = "_rt.Empty"
    ReadResults: _rt.TypeAlias = "Command_ReadResults"
    SignalParams: _rt.TypeAlias = "Command_SignalParams"
    SignalResults: _rt.TypeAlias = "_rt.Empty"
    WaitParams: _rt.TypeAlias = "_rt.Empty"
    WaitResults: _rt.TypeAlias = "Command_WaitResults"
    Server: _rt.TypeAlias = "Command_Server"
    @_rt.method(0)
    def write(self, **params: _rt.Unpack[Command_WriteParams_Fields]) -> Command_WriteResults_Promise:
        """Write to stdin, and with `last` close it. Make one call at a time. `refused` means that it was closed."""
        ...
    @_rt.method(1)
    def read(self) -> Command_ReadResults_Promise:
        """Wait for output. The command blocks while its buffers are full."""
        ...
    @_rt.method(2)
    def signal(self, **params: _rt.Unpack[Command_SignalParams_Fields]) -> _rt.Empty_Promise:
        """Send a signal to the command's process group."""
        ...
    @_rt.method(3)
    def wait(self) -> Command_WaitResults_Promise:
        """Wait for the command's first process. A signal gives 128 plus its number. `limit` is a limit only if the
        node has killed a step for it.
        """
        ...
class Command_Server(_rt.Server, client=Command):
    __slots__ = ()
    @_rt.abstractmethod
    async def write(
        self, *, content: memoryview, last: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Command_WriteResults, Command_WriteResults_Fields]: ...
    @_rt.abstractmethod
    async def read(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Command_ReadResults, Command_ReadResults_Fields]: ...
    @_rt.abstractmethod
    async def signal(
        self, *, number: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def wait(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Command_WaitResults, Command_WaitResults_Fields]: ...

class FileInfo(_rt.StructReader, size=(3, 1), id=0xb0ab3c8c29a7864c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "FileInfo_Builder"
    name: _rt.Data = _rt.at(0)
    mode: _rt.UInt32 = _rt.at(0)
    size: _rt.UInt64 = _rt.at(1)
    modified: _rt.Float64 = _rt.at(2, doc="""Seconds since the epoch.""")
    @staticmethod
    def new(**fields: _rt.Unpack[FileInfo_Fields]) -> FileInfo_Builder:
        return _rt.new_message(FileInfo_Builder, fields)
class FileInfo_Builder(FileInfo, _rt.StructBuilder): __slots__ = ()
class FileInfo_Promise(_rt.PendingCall[FileInfo]): __slots__ = ()

if _rt.TYPE_CHECKING:
    from . import core_capnp
else:
    core_capnp = _rt.schema_module(globals(), 'core.capnp', 'core_capnp', 0xe82706a772b0927b)
if _rt.TYPE_CHECKING:
    from . import process_capnp
else:
    process_capnp = _rt.schema_module(globals(), 'process.capnp', 'process_capnp', 0x9a51e53177277763)
if _rt.TYPE_CHECKING:
    from . import tcp_capnp
else:
    tcp_capnp = _rt.schema_module(globals(), 'tcp.capnp', 'tcp_capnp', 0xcf76814528eb8389)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Ports_ConnectParams_Fields = _rt.TypedDict("Ports_ConnectParams_Fields", {
        "port": "int", "request": "_rt.Bytes | None", "is_visitor": "bool",
    }, total=False)
    Ports_ConnectResults_Fields = _rt.TypedDict("Ports_ConnectResults_Fields", {
        "connection": "tcp_capnp.Connection | tcp_capnp.Connection_Server | None", "errno": "int",
        "reply": "_rt.Bytes",
    }, total=False)
    Sandbox_FileParams_Fields = _rt.TypedDict("Sandbox_FileParams_Fields", {
        "operation": "str | None", "path": "_rt.Bytes | None", "offset": "int", "content": "_rt.Bytes | None",
        "target": "_rt.Bytes | None",
    }, total=False)
    Sandbox_FileResults_Fields = _rt.TypedDict("Sandbox_FileResults_Fields", {
        "errno": "int", "content": "_rt.Bytes", "entries": "_rt.Iterable[FileInfo | FileInfo_Fields]",
    }, total=False)
    Sandbox_StartParams_Fields = _rt.TypedDict("Sandbox_StartParams_Fields", {
        "argv": "_rt.Iterable[_rt.Bytes] | None", "env": "_rt.Iterable[_rt.Bytes] | None",
        "cwd": "_rt.Bytes | None", "merge_stderr": "bool", "timeout": "float",
    }, total=False)
    Sandbox_StartResults_Fields = _rt.TypedDict("Sandbox_StartResults_Fields", {
        "command": "Command | Command_Server | None", "pid": "int", "errno": "int", "problem": "str",
        "step_output": "int",
    }, total=False)
    Sandbox_KeepFilesParams_Fields = _rt.TypedDict("Sandbox_KeepFilesParams_Fields", {
        "start": "core_capnp.State | core_capnp.State_Server | None",
        "limits": "core_capnp.Limits | core_capnp.Limits_Fields | None",
    }, total=False)
    Sandbox_KeepFilesResults_Fields = _rt.TypedDict("Sandbox_KeepFilesResults_Fields", {
        "state": "core_capnp.State | core_capnp.State_Server | None",
    }, total=False)
    Sandbox_TimerParams_Fields = _rt.TypedDict("Sandbox_TimerParams_Fields", {
        "seconds": "float",
    }, total=False)
    Sandbox_TimerResults_Fields = _rt.TypedDict("Sandbox_TimerResults_Fields", {
        "starved": "bool",
    }, total=False)
    Command_WriteParams_Fields = _rt.TypedDict("Command_WriteParams_Fields", {
        "content": "_rt.Bytes | None", "last": "bool",
    }, total=False)
    Command_WriteResults_Fields = _rt.TypedDict("Command_WriteResults_Fields", {
        "refused": "bool",
    }, total=False)
    Command_ReadResults_Fields = _rt.TypedDict("Command_ReadResults_Fields", {
        "stdout": "_rt.Bytes", "stderr": "_rt.Bytes", "ended": "bool",
    }, total=False)
    Command_SignalParams_Fields = _rt.TypedDict("Command_SignalParams_Fields", {"number": "int"}, total=False)
    Command_WaitResults_Fields = _rt.TypedDict("Command_WaitResults_Fields", {
        "exit_code": "int", "limit": "process_capnp.ExitReason | process_capnp.ExitReason_Fields",
    }, total=False)
    FileInfo_Fields = _rt.TypedDict("FileInfo_Fields", {
        "name": "_rt.Bytes", "mode": "int", "size": "int", "modified": "float",
    }, total=False)
