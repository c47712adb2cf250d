"""Generated from gateway.capnp by `python -m wetware.capnp.generate`; do not edit.

What a node offers to an HTTP gateway.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd3b1c7a45e92f681

class Gateway_OpenParams(_rt.StructReader, size=(0, 1), id=0xce518c6bfbbf3433):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gateway_OpenParams_Builder"
    credential: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Gateway_OpenParams_Fields]) -> Gateway_OpenParams_Builder:
        return _rt.new_message(Gateway_OpenParams_Builder, fields)
class Gateway_OpenParams_Builder(Gateway_OpenParams, _rt.StructBuilder): __slots__ = ()

class Gateway_OpenResults(_rt.StructReader, size=(0, 3), id=0xc38aca802210d849):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gateway_OpenResults_Builder"
    account: _rt.Text = _rt.at(0)
    methods: _rt.Capability = _rt.at(1)
    sandboxes: _rt.Capability = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Gateway_OpenResults_Fields]) -> Gateway_OpenResults_Builder:
        return _rt.new_message(Gateway_OpenResults_Builder, fields)
class Gateway_OpenResults_Builder(Gateway_OpenResults, _rt.StructBuilder): __slots__ = ()
class Gateway_OpenResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    methods: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(1)
    sandboxes: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(2)
class Gateway_OpenResults_Promise(Gateway_OpenResults_Pipeline, _rt.PendingCall[Gateway_OpenResults]): __slots__ = ()

class Gateway_ReportParams(_rt.StructReader, size=(4, 1), id=0xb06ac766ad1e0ee0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gateway_ReportParams_Builder"
    url: _rt.Text = _rt.at(0)
    requests: _rt.UInt64 = _rt.at(0)
    refused: _rt.UInt64 = _rt.at(1)
    failed: _rt.UInt64 = _rt.at(2)
    active: _rt.UInt32 = _rt.at(6)
    @staticmethod
    def new(**fields: _rt.Unpack[Gateway_ReportParams_Fields]) -> Gateway_ReportParams_Builder:
        return _rt.new_message(Gateway_ReportParams_Builder, fields)
class Gateway_ReportParams_Builder(Gateway_ReportParams, _rt.StructBuilder): __slots__ = ()

class Gateway_VisitParams(_rt.StructReader, size=(0, 2), id=0xd664e2d4f3c3620a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gateway_VisitParams_Builder"
    credential: _rt.Text = _rt.at(0)
    sandbox: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Gateway_VisitParams_Fields]) -> Gateway_VisitParams_Builder:
        return _rt.new_message(Gateway_VisitParams_Builder, fields)
class Gateway_VisitParams_Builder(Gateway_VisitParams, _rt.StructBuilder): __slots__ = ()

class Gateway_VisitResults(_rt.StructReader, size=(0, 3), id=0x8f326dce4658a7cc):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gateway_VisitResults_Builder"
    account: _rt.Text = _rt.at(0)
    methods: _rt.Capability = _rt.at(1)
    ports: _rt.Capability = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Gateway_VisitResults_Fields]) -> Gateway_VisitResults_Builder:
        return _rt.new_message(Gateway_VisitResults_Builder, fields)
class Gateway_VisitResults_Builder(Gateway_VisitResults, _rt.StructBuilder): __slots__ = ()
class Gateway_VisitResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    methods: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(1)
    ports: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(2)
class Gateway_VisitResults_Promise(Gateway_VisitResults_Pipeline, _rt.PendingCall[Gateway_VisitResults]): __slots__ = ()

class Gateway(_rt.Client, id=0x886946de3153d558):
    """The capability of the grant `gateway`. Without a token, it gives access to no account."""
    __slots__ = ()
    OpenParams: _rt.TypeAlias = "Gateway_OpenParams"
    OpenResults: _rt.TypeAlias = "Gateway_OpenResults"
    ReportParams: _rt.TypeAlias = "Gateway_ReportParams"
    ReportResults: _rt.TypeAlias = "_rt.Empty"
    VisitParams: _rt.TypeAlias = "Gateway_VisitParams"
    VisitResults: _rt.TypeAlias = "Gateway_VisitResults"
    Server: _rt.TypeAlias = "Gateway_Server"
    @_rt.method(0)
    def open(self, **params: _rt.Unpack[Gateway_OpenParams_Fields]) -> Gateway_OpenResults_Promise:
        """Exchange a token, or a sandbox's access token, for a session. `account` is empty if the credential is
        invalid. `methods` is a `HostObject` (`tokens/session.py`). Revoking the token breaks both capabilities.
        """
        ...
    @_rt.method(1)
    def report(self, **params: _rt.Unpack[Gateway_ReportParams_Fields]) -> _rt.Empty_Promise:
        """Tell the node that this gateway is alive, for the dashboard."""
        ...
    @_rt.method(2)
    def visit(self, **params: _rt.Unpack[Gateway_VisitParams_Fields]) -> Gateway_VisitResults_Promise:
        """Like `open`, for only the `Ports` of one sandbox (`sandbox.capnp`). The credential is its traffic token or
        its access token, or empty if the sandbox is public.
        """
        ...
class Gateway_Server(_rt.Server, client=Gateway):
    __slots__ = ()
    @_rt.abstractmethod
    async def open(
        self, *, credential: str, context: _rt.CallContext,
    ) -> _rt.Returns[Gateway_OpenResults, Gateway_OpenResults_Fields]: ...
    @_rt.abstractmethod
    async def report(
        self, *, url: str, requests: int, refused: int, failed: int, active: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def visit(
        self, *, credential: str, sandbox: str, context: _rt.CallContext,
    ) -> _rt.Returns[Gateway_VisitResults, Gateway_VisitResults_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Gateway_OpenParams_Fields = _rt.TypedDict("Gateway_OpenParams_Fields", {
        "credential": "str | None",
    }, total=False)
    Gateway_OpenResults_Fields = _rt.TypedDict("Gateway_OpenResults_Fields", {
        "account": "str", "methods": "_rt.AnyClient | _rt.AnyServer | None",
        "sandboxes": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Gateway_ReportParams_Fields = _rt.TypedDict("Gateway_ReportParams_Fields", {
        "url": "str | None", "requests": "int", "refused": "int", "failed": "int", "active": "int",
    }, total=False)
    Gateway_VisitParams_Fields = _rt.TypedDict("Gateway_VisitParams_Fields", {
        "credential": "str | None", "sandbox": "str | None",
    }, total=False)
    Gateway_VisitResults_Fields = _rt.TypedDict("Gateway_VisitResults_Fields", {
        "account": "str", "methods": "_rt.AnyClient | _rt.AnyServer | None",
        "ports": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
