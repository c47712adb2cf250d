"""Generated from http.capnp by `python -m wetware.capnp.generate`; do not edit.

Outbound HTTP requests.

Wire-compatible with http.capnp of the crawler in the Go middleware Wetware: the file id, names, ordinals
and semantics are the same. Additions come last in each interface and struct.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xbb59054ba43c3861

class Requester_Header(_rt.StructReader, size=(0, 3), id=0xaa607977b7d3ba04):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_Header_Builder"
    key: _rt.Text = _rt.at(0)
    value: _rt.Text = _rt.at(1)
    raw: _rt.Data = _rt.at(2, doc="""The original bytes of a value that is not valid UTF-8. `value` then contains them decoded as Latin-1.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_Header_Fields]) -> Requester_Header_Builder:
        return _rt.new_message(Requester_Header_Builder, fields)
class Requester_Header_Builder(Requester_Header, _rt.StructBuilder): __slots__ = ()
class Requester_Header_Promise(_rt.PendingCall[Requester_Header]): __slots__ = ()

class Requester_Response(_rt.StructReader, size=(1, 5), id=0xf9b7d43933d55000):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_Response_Builder"
    status: _rt.UInt32 = _rt.at(0)
    body: _rt.Data = _rt.at(0)
    error: _rt.Text = _rt.at(1, doc="""The error message, if the request set `reports`. Otherwise errors are raised as exceptions.""")
    headers: _rt.StructList[Requester_Header, Requester_Header_Builder, Requester_Header_Fields] = _rt.at(2)
    url: _rt.Text = _rt.at(3, doc="""The final URL, after redirects.""")
    rest: _rt.Interface[tcp_capnp.ByteSource, tcp_capnp.ByteSource_Server] = _rt.at(4, doc="""The remainder of the body; null if `body` is complete.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_Response_Fields]) -> Requester_Response_Builder:
        return _rt.new_message(Requester_Response_Builder, fields)
class Requester_Response_Builder(Requester_Response, _rt.StructBuilder):
    __slots__ = ()
    init_headers: _rt.InitList[Requester_Header_Builder] = _rt.init("headers")
class Requester_Response_Pipeline(_rt.Pipeline):
    __slots__ = ()
    rest: _rt.Pipelined[tcp_capnp.ByteSource] = _rt.pipelined(4)
class Requester_Response_Promise(Requester_Response_Pipeline, _rt.PendingCall[Requester_Response]): __slots__ = ()

class Requester_Request(_rt.StructReader, size=(2, 5), id=0x95029bcdd4147621):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_Request_Builder"
    method: _rt.Text = _rt.at(0, default='GET')
    url: _rt.Text = _rt.at(1)
    headers: _rt.StructList[Requester_Header, Requester_Header_Builder, Requester_Header_Fields] = _rt.at(2)
    body: _rt.Data = _rt.at(3)
    source: _rt.Interface[tcp_capnp.ByteSource, tcp_capnp.ByteSource_Server] = _rt.at(4, doc="""A stream to read the body from, instead of `body`.""")
    redirects: _rt.UInt16 = _rt.at(0, default=10, doc="""The maximum number of redirects to follow. With 0, a redirect is returned as the response.""")
    seconds: _rt.Float64 = _rt.at(1, doc="""The timeout, up to the last byte of the response. 0 selects the grant's timeout, which is also the
    maximum.
    """)
    reports: _rt.Bool = _rt.at(16, doc="""Report a denied or failed request as a response with a proxy-style status and `error`, instead of an
    exception.
    """)
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_Request_Fields]) -> Requester_Request_Builder:
        return _rt.new_message(Requester_Request_Builder, fields)
class Requester_Request_Builder(Requester_Request, _rt.StructBuilder):
    __slots__ = ()
    init_headers: _rt.InitList[Requester_Header_Builder] = _rt.init("headers")
class Requester_Request_Pipeline(_rt.Pipeline):
    __slots__ = ()
    source: _rt.Pipelined[tcp_capnp.ByteSource] = _rt.pipelined(4)
class Requester_Request_Promise(Requester_Request_Pipeline, _rt.PendingCall[Requester_Request]): __slots__ = ()

class Requester_GetParams(_rt.StructReader, size=(0, 1), id=0xae793c8de2c28098):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_GetParams_Builder"
    url: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_GetParams_Fields]) -> Requester_GetParams_Builder:
        return _rt.new_message(Requester_GetParams_Builder, fields)
class Requester_GetParams_Builder(Requester_GetParams, _rt.StructBuilder): __slots__ = ()

class Requester_GetResults(_rt.StructReader, size=(0, 1), id=0xdf6a51cd11a341bd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_GetResults_Builder"
    response: _rt.Struct[Requester_Response, Requester_Response_Builder, Requester_Response_Fields] = _rt.at(0)
    has_response = _rt.has("response")
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_GetResults_Fields]) -> Requester_GetResults_Builder:
        return _rt.new_message(Requester_GetResults_Builder, fields)
class Requester_GetResults_Builder(Requester_GetResults, _rt.StructBuilder):
    __slots__ = ()
    init_response: _rt.InitStruct[Requester_Response_Builder] = _rt.init("response")
class Requester_GetResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    response: _rt.Pipelined[Requester_Response_Pipeline] = _rt.pipelined(0)
class Requester_GetResults_Promise(Requester_GetResults_Pipeline, _rt.PendingCall[Requester_GetResults]): __slots__ = ()

class Requester_PostParams(_rt.StructReader, size=(0, 3), id=0xdbcdd2e486da072d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_PostParams_Builder"
    url: _rt.Text = _rt.at(0)
    headers: _rt.StructList[Requester_Header, Requester_Header_Builder, Requester_Header_Fields] = _rt.at(1)
    body: _rt.Data = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_PostParams_Fields]) -> Requester_PostParams_Builder:
        return _rt.new_message(Requester_PostParams_Builder, fields)
class Requester_PostParams_Builder(Requester_PostParams, _rt.StructBuilder):
    __slots__ = ()
    init_headers: _rt.InitList[Requester_Header_Builder] = _rt.init("headers")

class Requester_PostResults(_rt.StructReader, size=(0, 1), id=0xb00c21dc511752fc):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_PostResults_Builder"
    response: _rt.Struct[Requester_Response, Requester_Response_Builder, Requester_Response_Fields] = _rt.at(0)
    has_response = _rt.has("response")
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_PostResults_Fields]) -> Requester_PostResults_Builder:
        return _rt.new_message(Requester_PostResults_Builder, fields)
class Requester_PostResults_Builder(Requester_PostResults, _rt.StructBuilder):
    __slots__ = ()
    init_response: _rt.InitStruct[Requester_Response_Builder] = _rt.init("response")
class Requester_PostResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    response: _rt.Pipelined[Requester_Response_Pipeline] = _rt.pipelined(0)
class Requester_PostResults_Promise(Requester_PostResults_Pipeline, _rt.PendingCall[Requester_PostResults]): __slots__ = ()

class Requester_RequestParams(_rt.StructReader, size=(0, 1), id=0xd8f522b9eba5f9b6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_RequestParams_Builder"
    request: _rt.Struct[Requester_Request, Requester_Request_Builder, Requester_Request_Fields] = _rt.at(0)
    has_request = _rt.has("request")
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_RequestParams_Fields]) -> Requester_RequestParams_Builder:
        return _rt.new_message(Requester_RequestParams_Builder, fields)
class Requester_RequestParams_Builder(Requester_RequestParams, _rt.StructBuilder):
    __slots__ = ()
    init_request: _rt.InitStruct[Requester_Request_Builder] = _rt.init("request")

class Requester_RequestResults(_rt.StructReader, size=(0, 1), id=0xe947b07c1cf54e87):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_RequestResults_Builder"
    response: _rt.Struct[Requester_Response, Requester_Response_Builder, Requester_Response_Fields] = _rt.at(0)
    has_response = _rt.has("response")
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_RequestResults_Fields]) -> Requester_RequestResults_Builder:
        return _rt.new_message(Requester_RequestResults_Builder, fields)
class Requester_RequestResults_Builder(Requester_RequestResults, _rt.StructBuilder):
    __slots__ = ()
    init_response: _rt.InitStruct[Requester_Response_Builder] = _rt.init("response")
class Requester_RequestResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    response: _rt.Pipelined[Requester_Response_Pipeline] = _rt.pipelined(0)
class Requester_RequestResults_Promise(Requester_RequestResults_Pipeline, _rt.PendingCall[Requester_RequestResults]): __slots__ = ()

class Requester_NarrowedParams(_rt.StructReader, size=(0, 2), id=0xda92b7a0cffddd40):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_NarrowedParams_Builder"
    hosts: _rt.TextList = _rt.at(0)
    methods: _rt.TextList = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_NarrowedParams_Fields]) -> Requester_NarrowedParams_Builder:
        return _rt.new_message(Requester_NarrowedParams_Builder, fields)
class Requester_NarrowedParams_Builder(Requester_NarrowedParams, _rt.StructBuilder):
    __slots__ = ()
    init_hosts: _rt.InitList[str] = _rt.init("hosts")
    init_methods: _rt.InitList[str] = _rt.init("methods")

class Requester_NarrowedResults(_rt.StructReader, size=(0, 2), id=0xa581e8305f4630ca):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Requester_NarrowedResults_Builder"
    requester: _rt.Interface[Requester, Requester_Server] = _rt.at(0)
    revoker: _rt.Interface[tcp_capnp.Revoker, tcp_capnp.Revoker_Server] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Requester_NarrowedResults_Fields]) -> Requester_NarrowedResults_Builder:
        return _rt.new_message(Requester_NarrowedResults_Builder, fields)
class Requester_NarrowedResults_Builder(Requester_NarrowedResults, _rt.StructBuilder): __slots__ = ()
class Requester_NarrowedResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    requester: _rt.Pipelined[Requester] = _rt.pipelined(0)
    revoker: _rt.Pipelined[tcp_capnp.Revoker] = _rt.pipelined(1)
class Requester_NarrowedResults_Promise(Requester_NarrowedResults_Pipeline, _rt.PendingCall[Requester_NarrowedResults]): __slots__ = ()

class Requester(_rt.Client, id=0xca2cf5b44093c972):
    """Sends requests to the granted hosts only. Any HTTP status is returned as a response. A request that is
    denied or gets no response raises an exception.
    """
    __slots__ = ()
    Header: _rt.TypeAlias = "Requester_Header"
    Response: _rt.TypeAlias = "Requester_Response"
    Request: _rt.TypeAlias = "Requester_Request"
    GetParams: _rt.TypeAlias = "Requester_GetParams"
    GetResults: _rt.TypeAlias = "Requester_GetResults"
    PostParams: _rt.TypeAlias = "Requester_PostParams"
    PostResults: _rt.TypeAlias = "Requester_PostResults"
    RequestParams: _rt.TypeAlias = "Requester_RequestParams"
    RequestResults: _rt.TypeAlias = "Requester_RequestResults"
    NarrowedParams: _rt.TypeAlias = "Requester_NarrowedParams"
    NarrowedResults: _rt.TypeAlias = "Requester_NarrowedResults"
    Server: _rt.TypeAlias = "Requester_Server"
    @_rt.method(0)
    def get(self, **params: _rt.Unpack[Requester_GetParams_Fields]) -> Requester_GetResults_Promise:
        """Follows redirects, and returns the whole body."""
        ...
    @_rt.method(1)
    def post(self, **params: _rt.Unpack[Requester_PostParams_Fields]) -> Requester_PostResults_Promise: ...
    @_rt.method(2)
    def request(self, **params: _rt.Unpack[Requester_RequestParams_Fields]) -> Requester_RequestResults_Promise:
        """Send a request with any method. Bodies can be of any length."""
        ...
    @_rt.method(3)
    def narrowed(self, **params: _rt.Unpack[Requester_NarrowedParams_Fields]) -> Requester_NarrowedResults_Promise:
        """Return a revocable requester that is restricted to these hosts and methods. An empty list adds no
        restriction.
        """
        ...
class Requester_Server(_rt.Server, client=Requester):
    __slots__ = ()
    @_rt.abstractmethod
    async def get(
        self, *, url: str, context: _rt.CallContext,
    ) -> _rt.Returns[Requester_GetResults, Requester_GetResults_Fields]: ...
    @_rt.abstractmethod
    async def post(
        self, *, url: str, headers: _rt.ListReader[Requester_Header], body: memoryview,
        context: _rt.CallContext,
    ) -> _rt.Returns[Requester_PostResults, Requester_PostResults_Fields]: ...
    @_rt.abstractmethod
    async def request(
        self, *, request: Requester_Request, context: _rt.CallContext,
    ) -> _rt.Returns[Requester_RequestResults, Requester_RequestResults_Fields]: ...
    @_rt.abstractmethod
    async def narrowed(
        self, *, hosts: _rt.ListReader[str], methods: _rt.ListReader[str], context: _rt.CallContext,
    ) -> _rt.Returns[Requester_NarrowedResults, Requester_NarrowedResults_Fields]: ...

class LoopbackGrants_GrantsLoopbackParams(_rt.StructReader, size=(1, 1), id=0xe2f9c3a33ce28aae):
    __slots__ = ()
    Builder: _rt.TypeAlias = "LoopbackGrants_GrantsLoopbackParams_Builder"
    host: _rt.Text = _rt.at(0)
    port: _rt.UInt16 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[LoopbackGrants_GrantsLoopbackParams_Fields]) -> LoopbackGrants_GrantsLoopbackParams_Builder:
        return _rt.new_message(LoopbackGrants_GrantsLoopbackParams_Builder, fields)
class LoopbackGrants_GrantsLoopbackParams_Builder(LoopbackGrants_GrantsLoopbackParams, _rt.StructBuilder): __slots__ = ()

class LoopbackGrants_GrantsLoopbackResults(_rt.StructReader, size=(1, 0), id=0xbd031cb15fb4e261):
    __slots__ = ()
    Builder: _rt.TypeAlias = "LoopbackGrants_GrantsLoopbackResults_Builder"
    granted: _rt.Bool = _rt.at(0)
    https_secrets: _rt.Bool = _rt.at(1)
    http_secrets: _rt.Bool = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[LoopbackGrants_GrantsLoopbackResults_Fields]) -> LoopbackGrants_GrantsLoopbackResults_Builder:
        return _rt.new_message(LoopbackGrants_GrantsLoopbackResults_Builder, fields)
class LoopbackGrants_GrantsLoopbackResults_Builder(LoopbackGrants_GrantsLoopbackResults, _rt.StructBuilder): __slots__ = ()
class LoopbackGrants_GrantsLoopbackResults_Promise(_rt.PendingCall[LoopbackGrants_GrantsLoopbackResults]): __slots__ = ()

class LoopbackGrants(_rt.Client, id=0x8e3c5e0a1f8b7d42):
    """Wetware's own requesters also implement this interface. A node asks before it accepts a sandbox's
    connection to a loopback port, because the program may be waiting for its own server there.

    Its id is that of a node's ping, which the leashes of all versions forward without counting it as a
    call or requesting approval.
    """
    __slots__ = ()
    GrantsLoopbackParams: _rt.TypeAlias = "LoopbackGrants_GrantsLoopbackParams"
    GrantsLoopbackResults: _rt.TypeAlias = "LoopbackGrants_GrantsLoopbackResults"
    Server: _rt.TypeAlias = "LoopbackGrants_Server"
    @_rt.method(0)
    def grants_loopback(self, **params: _rt.Unpack[LoopbackGrants_GrantsLoopbackParams_Fields]) -> LoopbackGrants_GrantsLoopbackResults_Promise:
        """`granted` is false if the port is not granted, or the host is neither `localhost` nor a loopback address.
        The others are for any host: whether requests with that scheme get secret headers, which a connection
        through a TCP grant would lack.
        """
        ...
class LoopbackGrants_Server(_rt.Server, client=LoopbackGrants):
    __slots__ = ()
    @_rt.abstractmethod
    async def grants_loopback(
        self, *, host: str, port: int, context: _rt.CallContext,
    ) -> _rt.Returns[LoopbackGrants_GrantsLoopbackResults, LoopbackGrants_GrantsLoopbackResults_Fields]: ...

if _rt.TYPE_CHECKING:
    from . import tcp_capnp
else:
    tcp_capnp = _rt.schema_module(globals(), 'tcp.capnp', 'tcp_capnp', 0xcf76814528eb8389)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Requester_Header_Fields = _rt.TypedDict("Requester_Header_Fields", {
        "key": "str", "value": "str", "raw": "_rt.Bytes",
    }, total=False)
    Requester_Response_Fields = _rt.TypedDict("Requester_Response_Fields", {
        "status": "int", "body": "_rt.Bytes", "error": "str",
        "headers": "_rt.Iterable[Requester_Header | Requester_Header_Fields]", "url": "str",
        "rest": "tcp_capnp.ByteSource | tcp_capnp.ByteSource_Server | None",
    }, total=False)
    Requester_Request_Fields = _rt.TypedDict("Requester_Request_Fields", {
        "method": "str", "url": "str", "headers": "_rt.Iterable[Requester_Header | Requester_Header_Fields]",
        "body": "_rt.Bytes", "source": "tcp_capnp.ByteSource | tcp_capnp.ByteSource_Server | None",
        "redirects": "int", "seconds": "float", "reports": "bool",
    }, total=False)
    Requester_GetParams_Fields = _rt.TypedDict("Requester_GetParams_Fields", {
        "url": "str | None",
    }, total=False)
    Requester_GetResults_Fields = _rt.TypedDict("Requester_GetResults_Fields", {
        "response": "Requester_Response | Requester_Response_Fields",
    }, total=False)
    Requester_PostParams_Fields = _rt.TypedDict("Requester_PostParams_Fields", {
        "url": "str | None", "headers": "_rt.Iterable[Requester_Header | Requester_Header_Fields] | None",
        "body": "_rt.Bytes | None",
    }, total=False)
    Requester_PostResults_Fields = _rt.TypedDict("Requester_PostResults_Fields", {
        "response": "Requester_Response | Requester_Response_Fields",
    }, total=False)
    Requester_RequestParams_Fields = _rt.TypedDict("Requester_RequestParams_Fields", {
        "request": "Requester_Request | Requester_Request_Fields | None",
    }, total=False)
    Requester_RequestResults_Fields = _rt.TypedDict("Requester_RequestResults_Fields", {
        "response": "Requester_Response | Requester_Response_Fields",
    }, total=False)
    Requester_NarrowedParams_Fields = _rt.TypedDict("Requester_NarrowedParams_Fields", {
        "hosts": "_rt.Iterable[str] | None", "methods": "_rt.Iterable[str] | None",
    }, total=False)
    Requester_NarrowedResults_Fields = _rt.TypedDict("Requester_NarrowedResults_Fields", {
        "requester": "Requester | Requester_Server | None",
        "revoker": "tcp_capnp.Revoker | tcp_capnp.Revoker_Server | None",
    }, total=False)
    LoopbackGrants_GrantsLoopbackParams_Fields = _rt.TypedDict("LoopbackGrants_GrantsLoopbackParams_Fields", {
        "host": "str | None", "port": "int",
    }, total=False)
    LoopbackGrants_GrantsLoopbackResults_Fields = _rt.TypedDict("LoopbackGrants_GrantsLoopbackResults_Fields", {
        "granted": "bool", "https_secrets": "bool", "http_secrets": "bool",
    }, total=False)
