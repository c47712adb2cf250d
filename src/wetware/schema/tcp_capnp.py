"""Generated from tcp.capnp by `python -m wetware.capnp.generate`; do not edit.

Byte streams and outbound TCP connections.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xcf76814528eb8389

class ByteSource_PullParams(_rt.StructReader, size=(1, 0), id=0xa22b4337c218dc0a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ByteSource_PullParams_Builder"
    limit: _rt.UInt32 = _rt.at(0, default=65536)
    @staticmethod
    def new(**fields: _rt.Unpack[ByteSource_PullParams_Fields]) -> ByteSource_PullParams_Builder:
        return _rt.new_message(ByteSource_PullParams_Builder, fields)
class ByteSource_PullParams_Builder(ByteSource_PullParams, _rt.StructBuilder): __slots__ = ()

class ByteSource_PullResults(_rt.StructReader, size=(0, 1), id=0xbf2c2e6993527a86):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ByteSource_PullResults_Builder"
    content: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[ByteSource_PullResults_Fields]) -> ByteSource_PullResults_Builder:
        return _rt.new_message(ByteSource_PullResults_Builder, fields)
class ByteSource_PullResults_Builder(ByteSource_PullResults, _rt.StructBuilder): __slots__ = ()
class ByteSource_PullResults_Promise(_rt.PendingCall[ByteSource_PullResults]): __slots__ = ()

class ByteSource(_rt.Client, id=0x9ce6df511cdc9be6):
    """A byte stream that the reader pulls from, which provides backpressure."""
    __slots__ = ()
    PullParams: _rt.TypeAlias = "ByteSource_PullParams"
    PullResults: _rt.TypeAlias = "ByteSource_PullResults"
    Server: _rt.TypeAlias = "ByteSource_Server"
    @_rt.method(0)
    def pull(self, **params: _rt.Unpack[ByteSource_PullParams_Fields]) -> ByteSource_PullResults_Promise:
        """Read 1 to `limit` bytes, or none at the end of the stream. Concurrent calls are answered in order."""
        ...
class ByteSource_Server(_rt.Server, client=ByteSource):
    __slots__ = ()
    @_rt.abstractmethod
    async def pull(
        self, *, limit: int, context: _rt.CallContext,
    ) -> _rt.Returns[ByteSource_PullResults, ByteSource_PullResults_Fields]: ...

class Connection_WriteParams(_rt.StructReader, size=(0, 1), id=0xa01b7d6aed2093c6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Connection_WriteParams_Builder"
    content: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Connection_WriteParams_Fields]) -> Connection_WriteParams_Builder:
        return _rt.new_message(Connection_WriteParams_Builder, fields)
class Connection_WriteParams_Builder(Connection_WriteParams, _rt.StructBuilder): __slots__ = ()

class Connection(ByteSource, id=0xd11b2012f69d81b5):
    """A TCP connection. It is closed when its last reference is released."""
    __slots__ = ()
    WriteParams: _rt.TypeAlias = "Connection_WriteParams"
    EndParams: _rt.TypeAlias = "_rt.Empty"
    EndResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Connection_Server"
    @_rt.method(0)
    def write(self, **params: _rt.Unpack[Connection_WriteParams_Fields]) -> _rt.Awaitable[None]:
        """Write at most 1 MiB."""
        ...
    @_rt.method(1)
    def end(self) -> _rt.Empty_Promise:
        """Flush and close the writing side, so that the peer reads end-of-file. Reading remains possible."""
        ...
class Connection_Server(ByteSource_Server, client=Connection):
    __slots__ = ()
    @_rt.abstractmethod
    async def write(self, *, content: memoryview, context: _rt.CallContext) -> None: ...
    @_rt.abstractmethod
    async def end(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Dialer_ConnectParams(_rt.StructReader, size=(1, 1), id=0x9fe44aed7f5ec8a9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Dialer_ConnectParams_Builder"
    host: _rt.Text = _rt.at(0)
    port: _rt.UInt16 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Dialer_ConnectParams_Fields]) -> Dialer_ConnectParams_Builder:
        return _rt.new_message(Dialer_ConnectParams_Builder, fields)
class Dialer_ConnectParams_Builder(Dialer_ConnectParams, _rt.StructBuilder): __slots__ = ()

class Dialer_ConnectResults(_rt.StructReader, size=(0, 1), id=0x86b91e1682888d8a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Dialer_ConnectResults_Builder"
    connection: _rt.Interface[Connection, Connection_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Dialer_ConnectResults_Fields]) -> Dialer_ConnectResults_Builder:
        return _rt.new_message(Dialer_ConnectResults_Builder, fields)
class Dialer_ConnectResults_Builder(Dialer_ConnectResults, _rt.StructBuilder): __slots__ = ()
class Dialer_ConnectResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    connection: _rt.Pipelined[Connection] = _rt.pipelined(0)
class Dialer_ConnectResults_Promise(Dialer_ConnectResults_Pipeline, _rt.PendingCall[Dialer_ConnectResults]): __slots__ = ()

class Dialer_NarrowedParams(_rt.StructReader, size=(0, 1), id=0xcd4fa61b14212b76):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Dialer_NarrowedParams_Builder"
    hosts: _rt.TextList = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Dialer_NarrowedParams_Fields]) -> Dialer_NarrowedParams_Builder:
        return _rt.new_message(Dialer_NarrowedParams_Builder, fields)
class Dialer_NarrowedParams_Builder(Dialer_NarrowedParams, _rt.StructBuilder):
    __slots__ = ()
    init_hosts: _rt.InitList[str] = _rt.init("hosts")

class Dialer_NarrowedResults(_rt.StructReader, size=(0, 2), id=0xed87c7898c294c91):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Dialer_NarrowedResults_Builder"
    dialer: _rt.Interface[Dialer, Dialer_Server] = _rt.at(0)
    revoker: _rt.Interface[Revoker, Revoker_Server] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Dialer_NarrowedResults_Fields]) -> Dialer_NarrowedResults_Builder:
        return _rt.new_message(Dialer_NarrowedResults_Builder, fields)
class Dialer_NarrowedResults_Builder(Dialer_NarrowedResults, _rt.StructBuilder): __slots__ = ()
class Dialer_NarrowedResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    dialer: _rt.Pipelined[Dialer] = _rt.pipelined(0)
    revoker: _rt.Pipelined[Revoker] = _rt.pipelined(1)
class Dialer_NarrowedResults_Promise(Dialer_NarrowedResults_Pipeline, _rt.PendingCall[Dialer_NarrowedResults]): __slots__ = ()

class Dialer(_rt.Client, id=0xd8e849617c37ce1e):
    """Connects to the granted hosts and ports only."""
    __slots__ = ()
    ConnectParams: _rt.TypeAlias = "Dialer_ConnectParams"
    ConnectResults: _rt.TypeAlias = "Dialer_ConnectResults"
    NarrowedParams: _rt.TypeAlias = "Dialer_NarrowedParams"
    NarrowedResults: _rt.TypeAlias = "Dialer_NarrowedResults"
    Server: _rt.TypeAlias = "Dialer_Server"
    @_rt.method(0)
    def connect(self, **params: _rt.Unpack[Dialer_ConnectParams_Fields]) -> Dialer_ConnectResults_Promise:
        """If `host` is empty and exactly one address was granted, connect to that address."""
        ...
    @_rt.method(1)
    def narrowed(self, **params: _rt.Unpack[Dialer_NarrowedParams_Fields]) -> Dialer_NarrowedResults_Promise:
        """Return a revocable dialer that is restricted to these addresses, each given as `HOST:PORT` as in a grant."""
        ...
class Dialer_Server(_rt.Server, client=Dialer):
    __slots__ = ()
    @_rt.abstractmethod
    async def connect(
        self, *, host: str, port: int, context: _rt.CallContext,
    ) -> _rt.Returns[Dialer_ConnectResults, Dialer_ConnectResults_Fields]: ...
    @_rt.abstractmethod
    async def narrowed(
        self, *, hosts: _rt.ListReader[str], context: _rt.CallContext,
    ) -> _rt.Returns[Dialer_NarrowedResults, Dialer_NarrowedResults_Fields]: ...

class Revoker(_rt.Client, id=0xba0fed330aa0ae5b):
    __slots__ = ()
    RevokeParams: _rt.TypeAlias = "_rt.Empty"
    RevokeResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Revoker_Server"
    @_rt.method(0)
    def revoke(self) -> _rt.Empty_Promise:
        """Revoke the associated capability: further calls fail, and connections opened through it are closed."""
        ...
class Revoker_Server(_rt.Server, client=Revoker):
    __slots__ = ()
    @_rt.abstractmethod
    async def revoke(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    ByteSource_PullParams_Fields = _rt.TypedDict("ByteSource_PullParams_Fields", {
        "limit": "int",
    }, total=False)
    ByteSource_PullResults_Fields = _rt.TypedDict("ByteSource_PullResults_Fields", {
        "content": "_rt.Bytes",
    }, total=False)
    Connection_WriteParams_Fields = _rt.TypedDict("Connection_WriteParams_Fields", {
        "content": "_rt.Bytes | None",
    }, total=False)
    Dialer_ConnectParams_Fields = _rt.TypedDict("Dialer_ConnectParams_Fields", {
        "host": "str | None", "port": "int",
    }, total=False)
    Dialer_ConnectResults_Fields = _rt.TypedDict("Dialer_ConnectResults_Fields", {
        "connection": "Connection | Connection_Server | None",
    }, total=False)
    Dialer_NarrowedParams_Fields = _rt.TypedDict("Dialer_NarrowedParams_Fields", {
        "hosts": "_rt.Iterable[str] | None",
    }, total=False)
    Dialer_NarrowedResults_Fields = _rt.TypedDict("Dialer_NarrowedResults_Fields", {
        "dialer": "Dialer | Dialer_Server | None", "revoker": "Revoker | Revoker_Server | None",
    }, total=False)
