"""Generated from serve.capnp by `python -m wetware.capnp.generate`; do not edit.

Addresses on a node at which programs serve HTTP requests.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xe1d5a3c07b9f4e62

class Serving(_rt.StructReader, size=(5, 4), id=0xaca005f55b12fb84):
    """The configuration of a web application."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Serving_Builder"
    address: _rt.Text = _rt.at(0, doc="""`HOST:PORT`. Port 0 selects a free port.""")
    app: _rt.Text = _rt.at(1, default='app', doc="""The ASGI application: `NAME` in the program's main module, or `MODULE:NAME`.""")
    processes: _rt.UInt32 = _rt.at(0, default=1, doc="""The number of worker processes.""")
    fresh: _rt.Bool = _rt.at(32, doc="""Whether each request is handled by a new process.""")
    certificate: _rt.Data = _rt.at(2, doc="""Enables HTTPS. The certificate and the key are in PEM format.""")
    key: _rt.Data = _rt.at(3)
    body: _rt.UInt64 = _rt.at(1, default=67108864, doc="""The maximum size of a request body, in bytes.""")
    connections: _rt.UInt32 = _rt.at(4, default=1000, doc="""The maximum number of concurrent connections.""")
    answer: _rt.Float64 = _rt.at(3, default=60.0, doc="""The timeout for the start of a response, in seconds.""")
    idle: _rt.Float64 = _rt.at(4, default=30.0, doc="""The timeout for a client that neither sends nor reads, in seconds.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Serving_Fields]) -> Serving_Builder:
        return _rt.new_message(Serving_Builder, fields)
class Serving_Builder(Serving, _rt.StructBuilder): __slots__ = ()
class Serving_Promise(_rt.PendingCall[Serving]): __slots__ = ()

class Addresses_ReserveParams(_rt.StructReader, size=(0, 1), id=0xcdcb66a80a46284d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Addresses_ReserveParams_Builder"
    how: _rt.Struct[Serving, Serving_Builder, Serving_Fields] = _rt.at(0)
    has_how = _rt.has("how")
    @staticmethod
    def new(**fields: _rt.Unpack[Addresses_ReserveParams_Fields]) -> Addresses_ReserveParams_Builder:
        return _rt.new_message(Addresses_ReserveParams_Builder, fields)
class Addresses_ReserveParams_Builder(Addresses_ReserveParams, _rt.StructBuilder):
    __slots__ = ()
    init_how: _rt.InitStruct[Serving_Builder] = _rt.init("how")

class Addresses_ReserveResults(_rt.StructReader, size=(0, 1), id=0xa488cbca667d455c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Addresses_ReserveResults_Builder"
    site: _rt.Interface[Site, Site_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Addresses_ReserveResults_Fields]) -> Addresses_ReserveResults_Builder:
        return _rt.new_message(Addresses_ReserveResults_Builder, fields)
class Addresses_ReserveResults_Builder(Addresses_ReserveResults, _rt.StructBuilder): __slots__ = ()
class Addresses_ReserveResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    site: _rt.Pipelined[Site] = _rt.pipelined(0)
class Addresses_ReserveResults_Promise(Addresses_ReserveResults_Pipeline, _rt.PendingCall[Addresses_ReserveResults]): __slots__ = ()

class Addresses(_rt.Client, id=0xe9ceff8fab88fec6):
    """Gives access to only the granted addresses of a node."""
    __slots__ = ()
    ReserveParams: _rt.TypeAlias = "Addresses_ReserveParams"
    ReserveResults: _rt.TypeAlias = "Addresses_ReserveResults"
    Server: _rt.TypeAlias = "Addresses_Server"
    @_rt.method(0)
    def reserve(self, **params: _rt.Unpack[Addresses_ReserveParams_Fields]) -> Addresses_ReserveResults_Promise:
        """Reserve an address. A process that is spawned with the site as its `serve` capability becomes the leader
        of the site's workers. An unused address is freed when the site is released.
        """
        ...
class Addresses_Server(_rt.Server, client=Addresses):
    __slots__ = ()
    @_rt.abstractmethod
    async def reserve(
        self, *, how: Serving, context: _rt.CallContext,
    ) -> _rt.Returns[Addresses_ReserveResults, Addresses_ReserveResults_Fields]: ...

class Site_UrlResults(_rt.StructReader, size=(0, 1), id=0x82339d526f306ac7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Site_UrlResults_Builder"
    url: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Site_UrlResults_Fields]) -> Site_UrlResults_Builder:
        return _rt.new_message(Site_UrlResults_Builder, fields)
class Site_UrlResults_Builder(Site_UrlResults, _rt.StructBuilder): __slots__ = ()
class Site_UrlResults_Promise(_rt.PendingCall[Site_UrlResults]): __slots__ = ()

class Site_DrainParams(_rt.StructReader, size=(1, 0), id=0x8b23843c60e20938):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Site_DrainParams_Builder"
    seconds: _rt.Float64 = _rt.at(0, default=10.0)
    @staticmethod
    def new(**fields: _rt.Unpack[Site_DrainParams_Fields]) -> Site_DrainParams_Builder:
        return _rt.new_message(Site_DrainParams_Builder, fields)
class Site_DrainParams_Builder(Site_DrainParams, _rt.StructBuilder): __slots__ = ()

class Site_ConnectResults(_rt.StructReader, size=(0, 1), id=0x99f3575d8cebc230):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Site_ConnectResults_Builder"
    connection: _rt.Interface[tcp_capnp.Connection, tcp_capnp.Connection_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Site_ConnectResults_Fields]) -> Site_ConnectResults_Builder:
        return _rt.new_message(Site_ConnectResults_Builder, fields)
class Site_ConnectResults_Builder(Site_ConnectResults, _rt.StructBuilder): __slots__ = ()
class Site_ConnectResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    connection: _rt.Pipelined[tcp_capnp.Connection] = _rt.pipelined(0)
class Site_ConnectResults_Promise(Site_ConnectResults_Pipeline, _rt.PendingCall[Site_ConnectResults]): __slots__ = ()

class Site(_rt.Client, id=0xd3b031f716c8f756):
    """One address, for one program."""
    __slots__ = ()
    UrlParams: _rt.TypeAlias = "_rt.Empty"
    UrlResults: _rt.TypeAlias = "Site_UrlResults"
    ReadyParams: _rt.TypeAlias = "_rt.Empty"
    ReadyResults: _rt.TypeAlias = "_rt.Empty"
    DrainParams: _rt.TypeAlias = "Site_DrainParams"
    DrainResults: _rt.TypeAlias = "_rt.Empty"
    ConnectParams: _rt.TypeAlias = "_rt.Empty"
    ConnectResults: _rt.TypeAlias = "Site_ConnectResults"
    Server: _rt.TypeAlias = "Site_Server"
    @_rt.method(0)
    def url(self) -> Site_UrlResults_Promise: ...
    @_rt.method(1)
    def ready(self) -> _rt.Empty_Promise:
        """Returns once the application has started."""
        ...
    @_rt.method(2)
    def drain(self, **params: _rt.Unpack[Site_DrainParams_Fields]) -> _rt.Empty_Promise:
        """Stop accepting requests, wait up to `seconds` for those in progress, and end the program."""
        ...
    @_rt.method(3)
    def connect(self) -> Site_ConnectResults_Promise:
        """Open a connection to the site, for callers that cannot reach its address."""
        ...
class Site_Server(_rt.Server, client=Site):
    __slots__ = ()
    @_rt.abstractmethod
    async def url(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Site_UrlResults, Site_UrlResults_Fields]: ...
    @_rt.abstractmethod
    async def ready(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def drain(
        self, *, seconds: float, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def connect(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Site_ConnectResults, Site_ConnectResults_Fields]: ...

if _rt.TYPE_CHECKING:
    from . import tcp_capnp
else:
    tcp_capnp = _rt.schema_module(globals(), 'tcp.capnp', 'tcp_capnp', 0xcf76814528eb8389)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Serving_Fields = _rt.TypedDict("Serving_Fields", {
        "address": "str", "app": "str", "processes": "int", "fresh": "bool", "certificate": "_rt.Bytes",
        "key": "_rt.Bytes", "body": "int", "connections": "int", "answer": "float", "idle": "float",
    }, total=False)
    Addresses_ReserveParams_Fields = _rt.TypedDict("Addresses_ReserveParams_Fields", {
        "how": "Serving | Serving_Fields | None",
    }, total=False)
    Addresses_ReserveResults_Fields = _rt.TypedDict("Addresses_ReserveResults_Fields", {
        "site": "Site | Site_Server | None",
    }, total=False)
    Site_UrlResults_Fields = _rt.TypedDict("Site_UrlResults_Fields", {"url": "str"}, total=False)
    Site_DrainParams_Fields = _rt.TypedDict("Site_DrainParams_Fields", {"seconds": "float"}, total=False)
    Site_ConnectResults_Fields = _rt.TypedDict("Site_ConnectResults_Fields", {
        "connection": "tcp_capnp.Connection | tcp_capnp.Connection_Server | None",
    }, total=False)
