"""Generated from channel.capnp by `python -m wetware.capnp.generate`; do not edit.

Channels deliver values in order from senders to receivers. Each value goes to one receiver.

Wire-compatible with channel.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
are the same. Additions come last in each interface.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0x872a451f9aa74ebf

class Closer(_rt.Client, id=0xfad0e4b80d3779c3):
    __slots__ = ()
    CloseParams: _rt.TypeAlias = "_rt.Empty"
    CloseResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Closer_Server"
    @_rt.method(0)
    def close(self) -> _rt.Empty_Promise:
        """Reject further sends. Buffered values can still be received. Fails if the channel is already closed."""
        ...
class Closer_Server(_rt.Server, client=Closer):
    __slots__ = ()
    @_rt.abstractmethod
    async def close(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Sender_SendParams(_rt.StructReader, size=(0, 1), id=0x8166bc9c3ded78ca):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sender_SendParams_Builder"
    value: _rt.AnyPointer = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Sender_SendParams_Fields]) -> Sender_SendParams_Builder:
        return _rt.new_message(Sender_SendParams_Builder, fields)
class Sender_SendParams_Builder(Sender_SendParams, _rt.StructBuilder): __slots__ = ()

class Sender(_rt.Client, id=0xe8bbed1438ea16ee):
    __slots__ = ()
    SendParams: _rt.TypeAlias = "Sender_SendParams"
    SendResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Sender_Server"
    @_rt.method(0)
    def send(self, **params: _rt.Unpack[Sender_SendParams_Fields]) -> _rt.Empty_Promise:
        """Returns when the value is buffered or, on an unbuffered channel, when a receiver has it. Fails if the
        channel is closed, or with `disconnected` if no receivers remain.
        """
        ...
class Sender_Server(_rt.Server, client=Sender):
    __slots__ = ()
    @_rt.abstractmethod
    async def send(
        self, *, value: _rt.AnyPointerReader, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Recver_RecvResults(_rt.StructReader, size=(0, 1), id=0xb0e88f4d0a3a1694):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Recver_RecvResults_Builder"
    value: _rt.AnyPointer = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Recver_RecvResults_Fields]) -> Recver_RecvResults_Builder:
        return _rt.new_message(Recver_RecvResults_Builder, fields)
class Recver_RecvResults_Builder(Recver_RecvResults, _rt.StructBuilder): __slots__ = ()
class Recver_RecvResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    value: _rt.Pipelined[_rt.AnyPipeline] = _rt.pipelined(0)
class Recver_RecvResults_Promise(Recver_RecvResults_Pipeline, _rt.PendingCall[Recver_RecvResults]): __slots__ = ()

class Recver_TakeResults(_rt.StructReader, size=(1, 2), id=0xdae5896082e18e88):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Recver_TakeResults_Builder"
    value: _rt.AnyPointer = _rt.at(0)
    open: _rt.Bool = _rt.at(0)
    delivery: _rt.Interface[Delivery, Delivery_Server] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Recver_TakeResults_Fields]) -> Recver_TakeResults_Builder:
        return _rt.new_message(Recver_TakeResults_Builder, fields)
class Recver_TakeResults_Builder(Recver_TakeResults, _rt.StructBuilder): __slots__ = ()
class Recver_TakeResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    value: _rt.Pipelined[_rt.AnyPipeline] = _rt.pipelined(0)
    delivery: _rt.Pipelined[Delivery] = _rt.pipelined(1)
class Recver_TakeResults_Promise(Recver_TakeResults_Pipeline, _rt.PendingCall[Recver_TakeResults]): __slots__ = ()

class Recver(_rt.Client, id=0xdf05a90d671c0c07):
    __slots__ = ()
    RecvParams: _rt.TypeAlias = "_rt.Empty"
    RecvResults: _rt.TypeAlias = "Recver_RecvResults"
    TakeParams: _rt.TypeAlias = "_rt.Empty"
    TakeResults: _rt.TypeAlias = "Recver_TakeResults"
    Server: _rt.TypeAlias = "Recver_Server"
    @_rt.method(0)
    def recv(self) -> Recver_RecvResults_Promise:
        """Receive the next value, at most once: it counts as delivered when the response is sent, so a connection
        failure can lose it. Fails if the channel is closed and empty, or with `disconnected` if no senders
        remain.
        """
        ...
    @_rt.method(1)
    def take(self) -> Recver_TakeResults_Promise:
        """Receive the next value, subject to acknowledgement. The value is requeued at its original position if
        `delivery` is released or disconnected before `accept`. `open` is false if the channel is closed and
        empty.
        """
        ...
class Recver_Server(_rt.Server, client=Recver):
    __slots__ = ()
    @_rt.abstractmethod
    async def recv(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Recver_RecvResults, Recver_RecvResults_Fields]: ...
    @_rt.abstractmethod
    async def take(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Recver_TakeResults, Recver_TakeResults_Fields]: ...

class SendCloser_NewSenderResults(_rt.StructReader, size=(0, 1), id=0xca7110014301ab81):
    __slots__ = ()
    Builder: _rt.TypeAlias = "SendCloser_NewSenderResults_Builder"
    sender: _rt.Interface[Sender, Sender_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[SendCloser_NewSenderResults_Fields]) -> SendCloser_NewSenderResults_Builder:
        return _rt.new_message(SendCloser_NewSenderResults_Builder, fields)
class SendCloser_NewSenderResults_Builder(SendCloser_NewSenderResults, _rt.StructBuilder): __slots__ = ()
class SendCloser_NewSenderResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    sender: _rt.Pipelined[Sender] = _rt.pipelined(0)
class SendCloser_NewSenderResults_Promise(SendCloser_NewSenderResults_Pipeline, _rt.PendingCall[SendCloser_NewSenderResults]): __slots__ = ()

class SendCloser_NewCloserResults(_rt.StructReader, size=(0, 1), id=0xf1dd4079b7c319f1):
    __slots__ = ()
    Builder: _rt.TypeAlias = "SendCloser_NewCloserResults_Builder"
    closer: _rt.Interface[Closer, Closer_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[SendCloser_NewCloserResults_Fields]) -> SendCloser_NewCloserResults_Builder:
        return _rt.new_message(SendCloser_NewCloserResults_Builder, fields)
class SendCloser_NewCloserResults_Builder(SendCloser_NewCloserResults, _rt.StructBuilder): __slots__ = ()
class SendCloser_NewCloserResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    closer: _rt.Pipelined[Closer] = _rt.pipelined(0)
class SendCloser_NewCloserResults_Promise(SendCloser_NewCloserResults_Pipeline, _rt.PendingCall[SendCloser_NewCloserResults]): __slots__ = ()

class SendCloser(Sender, Closer, id=0xe9a7d19a7d14e94e):
    __slots__ = ()
    NewSenderParams: _rt.TypeAlias = "_rt.Empty"
    NewSenderResults: _rt.TypeAlias = "SendCloser_NewSenderResults"
    NewCloserParams: _rt.TypeAlias = "_rt.Empty"
    NewCloserResults: _rt.TypeAlias = "SendCloser_NewCloserResults"
    Server: _rt.TypeAlias = "SendCloser_Server"
    @_rt.method(0)
    def new_sender(self) -> SendCloser_NewSenderResults_Promise: ...
    @_rt.method(1)
    def new_closer(self) -> SendCloser_NewCloserResults_Promise: ...
class SendCloser_Server(Sender_Server, Closer_Server, client=SendCloser):
    __slots__ = ()
    @_rt.abstractmethod
    async def new_sender(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[SendCloser_NewSenderResults, SendCloser_NewSenderResults_Fields]: ...
    @_rt.abstractmethod
    async def new_closer(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[SendCloser_NewCloserResults, SendCloser_NewCloserResults_Fields]: ...

class Chan_NewSendCloserResults(_rt.StructReader, size=(0, 1), id=0xcbbc3fcd0d01a855):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Chan_NewSendCloserResults_Builder"
    send_closer: _rt.Interface[SendCloser, SendCloser_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Chan_NewSendCloserResults_Fields]) -> Chan_NewSendCloserResults_Builder:
        return _rt.new_message(Chan_NewSendCloserResults_Builder, fields)
class Chan_NewSendCloserResults_Builder(Chan_NewSendCloserResults, _rt.StructBuilder): __slots__ = ()
class Chan_NewSendCloserResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    send_closer: _rt.Pipelined[SendCloser] = _rt.pipelined(0)
class Chan_NewSendCloserResults_Promise(Chan_NewSendCloserResults_Pipeline, _rt.PendingCall[Chan_NewSendCloserResults]): __slots__ = ()

class Chan_NewRecverResults(_rt.StructReader, size=(0, 1), id=0x9f8a81c20d0e72c9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Chan_NewRecverResults_Builder"
    recver: _rt.Interface[Recver, Recver_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Chan_NewRecverResults_Fields]) -> Chan_NewRecverResults_Builder:
        return _rt.new_message(Chan_NewRecverResults_Builder, fields)
class Chan_NewRecverResults_Builder(Chan_NewRecverResults, _rt.StructBuilder): __slots__ = ()
class Chan_NewRecverResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    recver: _rt.Pipelined[Recver] = _rt.pipelined(0)
class Chan_NewRecverResults_Promise(Chan_NewRecverResults_Pipeline, _rt.PendingCall[Chan_NewRecverResults]): __slots__ = ()

class Chan(SendCloser, Recver, id=0x95c89fe7d966f751):
    __slots__ = ()
    NewSendCloserParams: _rt.TypeAlias = "_rt.Empty"
    NewSendCloserResults: _rt.TypeAlias = "Chan_NewSendCloserResults"
    NewRecverParams: _rt.TypeAlias = "_rt.Empty"
    NewRecverResults: _rt.TypeAlias = "Chan_NewRecverResults"
    Server: _rt.TypeAlias = "Chan_Server"
    @_rt.method(0)
    def new_send_closer(self) -> Chan_NewSendCloserResults_Promise: ...
    @_rt.method(1)
    def new_recver(self) -> Chan_NewRecverResults_Promise: ...
class Chan_Server(SendCloser_Server, Recver_Server, client=Chan):
    __slots__ = ()
    @_rt.abstractmethod
    async def new_send_closer(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Chan_NewSendCloserResults, Chan_NewSendCloserResults_Fields]: ...
    @_rt.abstractmethod
    async def new_recver(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Chan_NewRecverResults, Chan_NewRecverResults_Fields]: ...

class Delivery(_rt.Client, id=0xfe732bbfd4923c51):
    __slots__ = ()
    AcceptParams: _rt.TypeAlias = "_rt.Empty"
    AcceptResults: _rt.TypeAlias = "_rt.Empty"
    RejectParams: _rt.TypeAlias = "_rt.Empty"
    RejectResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Delivery_Server"
    @_rt.method(0)
    def accept(self) -> _rt.Empty_Promise:
        """Acknowledge the value, which removes it from the channel permanently."""
        ...
    @_rt.method(1)
    def reject(self) -> _rt.Empty_Promise:
        """Requeue the value immediately. Releasing this capability has the same effect."""
        ...
class Delivery_Server(_rt.Server, client=Delivery):
    __slots__ = ()
    @_rt.abstractmethod
    async def accept(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def reject(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Selectable_Case_Channel(_rt.StructReader, size=(1, 2), id=0x9dc40c2027c73e1a):
    """A handle that permits the operation."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Selectable_Case_Channel_Builder"
    which: _rt.Which[_rt.Literal["receive", "send", "unknown"]] = _rt.at(0)
    receive: _rt.Capability = _rt.at(0, 0)
    send: _rt.Capability = _rt.at(0, 1)
class Selectable_Case_Channel_Builder(Selectable_Case_Channel, _rt.StructBuilder): __slots__ = ()
class Selectable_Case_Channel_Pipeline(_rt.Pipeline):
    __slots__ = ()
    receive: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
    send: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)

class Selectable_Case(_rt.StructReader, size=(1, 2), id=0x9222071143689b58):
    __slots__ = ()
    Channel: _rt.TypeAlias = "Selectable_Case_Channel"
    Builder: _rt.TypeAlias = "Selectable_Case_Builder"
    channel: _rt.Group[Selectable_Case_Channel, Selectable_Case_Channel_Builder] = _rt.at(doc="""A handle that permits the operation.""")
    value: _rt.AnyPointer = _rt.at(1, doc="""The value to send.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Selectable_Case_Fields]) -> Selectable_Case_Builder:
        return _rt.new_message(Selectable_Case_Builder, fields)
class Selectable_Case_Builder(Selectable_Case, _rt.StructBuilder): __slots__ = ()
class Selectable_Case_Pipeline(_rt.Pipeline):
    __slots__ = ()
    channel: _rt.Pipelined[Selectable_Case_Channel_Pipeline] = _rt.pipelined()
    value: _rt.Pipelined[_rt.AnyPipeline] = _rt.pipelined(1)
class Selectable_Case_Promise(Selectable_Case_Pipeline, _rt.PendingCall[Selectable_Case]): __slots__ = ()

class Selectable_SelectParams(_rt.StructReader, size=(1, 1), id=0xb49136aa205e00c8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Selectable_SelectParams_Builder"
    cases: _rt.StructList[Selectable_Case, Selectable_Case_Builder, Selectable_Case_Fields] = _rt.at(0)
    poll: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Selectable_SelectParams_Fields]) -> Selectable_SelectParams_Builder:
        return _rt.new_message(Selectable_SelectParams_Builder, fields)
class Selectable_SelectParams_Builder(Selectable_SelectParams, _rt.StructBuilder):
    __slots__ = ()
    init_cases: _rt.InitList[Selectable_Case_Builder] = _rt.init("cases")

class Selectable_SelectResults(_rt.StructReader, size=(1, 2), id=0xe7abcb1293782d2d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Selectable_SelectResults_Builder"
    index: _rt.UInt32 = _rt.at(0)
    value: _rt.AnyPointer = _rt.at(0)
    open: _rt.Bool = _rt.at(32)
    delivery: _rt.Interface[Delivery, Delivery_Server] = _rt.at(1)
    none: _rt.Bool = _rt.at(33)
    @staticmethod
    def new(**fields: _rt.Unpack[Selectable_SelectResults_Fields]) -> Selectable_SelectResults_Builder:
        return _rt.new_message(Selectable_SelectResults_Builder, fields)
class Selectable_SelectResults_Builder(Selectable_SelectResults, _rt.StructBuilder): __slots__ = ()
class Selectable_SelectResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    value: _rt.Pipelined[_rt.AnyPipeline] = _rt.pipelined(0)
    delivery: _rt.Pipelined[Delivery] = _rt.pipelined(1)
class Selectable_SelectResults_Promise(Selectable_SelectResults_Pipeline, _rt.PendingCall[Selectable_SelectResults]): __slots__ = ()

class Selectable(_rt.Client, id=0xaf96c264265b57e1):
    """Implemented by every handle that sends or receives. No interface extends this one, because Go's generated
    code does not allow a method to be inherited twice.
    """
    __slots__ = ()
    Case: _rt.TypeAlias = "Selectable_Case"
    SelectParams: _rt.TypeAlias = "Selectable_SelectParams"
    SelectResults: _rt.TypeAlias = "Selectable_SelectResults"
    Server: _rt.TypeAlias = "Selectable_Server"
    @_rt.method(0)
    def select(self, **params: _rt.Unpack[Selectable_SelectParams_Fields]) -> Selectable_SelectResults_Promise:
        """Wait until a case is ready, and perform exactly one. If several are ready, any may be chosen. Fails with
        `unimplemented` unless all channels are on the same host as this one. A receive case returns the same
        results as `take`. With `poll`, the call does not wait, and sets `none` if no case is ready.
        """
        ...
class Selectable_Server(_rt.Server, client=Selectable):
    __slots__ = ()
    @_rt.abstractmethod
    async def select(
        self, *, cases: _rt.ListReader[Selectable_Case], poll: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Selectable_SelectResults, Selectable_SelectResults_Fields]: ...

class Channels_MakeParams(_rt.StructReader, size=(1, 0), id=0xcd0dce316d03e0f0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Channels_MakeParams_Builder"
    capacity: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Channels_MakeParams_Fields]) -> Channels_MakeParams_Builder:
        return _rt.new_message(Channels_MakeParams_Builder, fields)
class Channels_MakeParams_Builder(Channels_MakeParams, _rt.StructBuilder): __slots__ = ()

class Channels_MakeResults(_rt.StructReader, size=(0, 1), id=0x86dd94a475c317e6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Channels_MakeResults_Builder"
    channel: _rt.Interface[Chan, Chan_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Channels_MakeResults_Fields]) -> Channels_MakeResults_Builder:
        return _rt.new_message(Channels_MakeResults_Builder, fields)
class Channels_MakeResults_Builder(Channels_MakeResults, _rt.StructBuilder): __slots__ = ()
class Channels_MakeResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    channel: _rt.Pipelined[Chan] = _rt.pipelined(0)
class Channels_MakeResults_Promise(Channels_MakeResults_Pipeline, _rt.PendingCall[Channels_MakeResults]): __slots__ = ()

class Channels(_rt.Client, id=0xdc4b4c38a2540d08):
    """Creates channels."""
    __slots__ = ()
    MakeParams: _rt.TypeAlias = "Channels_MakeParams"
    MakeResults: _rt.TypeAlias = "Channels_MakeResults"
    Server: _rt.TypeAlias = "Channels_Server"
    @_rt.method(0)
    def make(self, **params: _rt.Unpack[Channels_MakeParams_Fields]) -> Channels_MakeResults_Promise:
        """Create a channel that buffers `capacity` values. With 0, a sender waits for a receiver. The channel exists
        until its last handle is released.
        """
        ...
class Channels_Server(_rt.Server, client=Channels):
    __slots__ = ()
    @_rt.abstractmethod
    async def make(
        self, *, capacity: int, context: _rt.CallContext,
    ) -> _rt.Returns[Channels_MakeResults, Channels_MakeResults_Fields]: ...

class Receivable_ReceivingResults(_rt.StructReader, size=(0, 1), id=0x95b5f5da963d3e68):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Receivable_ReceivingResults_Builder"
    receiving: _rt.Interface[Receiving, Receiving_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Receivable_ReceivingResults_Fields]) -> Receivable_ReceivingResults_Builder:
        return _rt.new_message(Receivable_ReceivingResults_Builder, fields)
class Receivable_ReceivingResults_Builder(Receivable_ReceivingResults, _rt.StructBuilder): __slots__ = ()
class Receivable_ReceivingResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    receiving: _rt.Pipelined[Receiving] = _rt.pipelined(0)
class Receivable_ReceivingResults_Promise(Receivable_ReceivingResults_Pipeline, _rt.PendingCall[Receivable_ReceivingResults]): __slots__ = ()

class Receivable(_rt.Client, id=0xbf6063131c1c626e):
    """Implemented by every handle that receives. As with `Selectable`, no interface extends it."""
    __slots__ = ()
    ReceivingParams: _rt.TypeAlias = "_rt.Empty"
    ReceivingResults: _rt.TypeAlias = "Receivable_ReceivingResults"
    Server: _rt.TypeAlias = "Receivable_Server"
    @_rt.method(0)
    def receiving(self) -> Receivable_ReceivingResults_Promise:
        """Start receiving many values. Equivalent to repeated `Recver.take` calls, but needs fewer messages."""
        ...
class Receivable_Server(_rt.Server, client=Receivable):
    __slots__ = ()
    @_rt.abstractmethod
    async def receiving(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Receivable_ReceivingResults, Receivable_ReceivingResults_Fields]: ...

class Receiving_NextParams(_rt.StructReader, size=(1, 1), id=0xf3a1fe42902fe964):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Receiving_NextParams_Builder"
    number: _rt.UInt64 = _rt.at(0)
    accepted: _rt.UInt64List = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Receiving_NextParams_Fields]) -> Receiving_NextParams_Builder:
        return _rt.new_message(Receiving_NextParams_Builder, fields)
class Receiving_NextParams_Builder(Receiving_NextParams, _rt.StructBuilder):
    __slots__ = ()
    init_accepted: _rt.InitList[int] = _rt.init("accepted")

class Receiving_NextResults(_rt.StructReader, size=(1, 1), id=0xb9f9a0ab799a5c14):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Receiving_NextResults_Builder"
    value: _rt.AnyPointer = _rt.at(0)
    open: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Receiving_NextResults_Fields]) -> Receiving_NextResults_Builder:
        return _rt.new_message(Receiving_NextResults_Builder, fields)
class Receiving_NextResults_Builder(Receiving_NextResults, _rt.StructBuilder): __slots__ = ()
class Receiving_NextResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    value: _rt.Pipelined[_rt.AnyPipeline] = _rt.pipelined(0)
class Receiving_NextResults_Promise(Receiving_NextResults_Pipeline, _rt.PendingCall[Receiving_NextResults]): __slots__ = ()

class Receiving_SettleParams(_rt.StructReader, size=(0, 2), id=0xad29d176941a956b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Receiving_SettleParams_Builder"
    accepted: _rt.UInt64List = _rt.at(0)
    rejected: _rt.UInt64List = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Receiving_SettleParams_Fields]) -> Receiving_SettleParams_Builder:
        return _rt.new_message(Receiving_SettleParams_Builder, fields)
class Receiving_SettleParams_Builder(Receiving_SettleParams, _rt.StructBuilder):
    __slots__ = ()
    init_accepted: _rt.InitList[int] = _rt.init("accepted")
    init_rejected: _rt.InitList[int] = _rt.init("rejected")

class Receiving(_rt.Client, id=0xd6ad8d2f1a0fb471):
    """One receiver's access to a channel. Values that it has neither accepted nor rejected are requeued when
    this capability is released or disconnected.
    """
    __slots__ = ()
    NextParams: _rt.TypeAlias = "Receiving_NextParams"
    NextResults: _rt.TypeAlias = "Receiving_NextResults"
    SettleParams: _rt.TypeAlias = "Receiving_SettleParams"
    SettleResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Receiving_Server"
    @_rt.method(0)
    def next(self, **params: _rt.Unpack[Receiving_NextParams_Fields]) -> Receiving_NextResults_Promise:
        """Acknowledge the values in `accepted`, and receive the next one under a `number` that the caller chooses.
        `open` is false if the channel is closed and empty. A caller that cancels this call must then reject the
        number.
        """
        ...
    @_rt.method(1)
    def settle(self, **params: _rt.Unpack[Receiving_SettleParams_Fields]) -> _rt.Empty_Promise:
        """Accept and reject values without receiving another. Unknown or already settled numbers are ignored."""
        ...
class Receiving_Server(_rt.Server, client=Receiving):
    __slots__ = ()
    @_rt.abstractmethod
    async def next(
        self, *, number: int, accepted: _rt.ListReader[int], context: _rt.CallContext,
    ) -> _rt.Returns[Receiving_NextResults, Receiving_NextResults_Fields]: ...
    @_rt.abstractmethod
    async def settle(
        self, *, accepted: _rt.ListReader[int], rejected: _rt.ListReader[int], context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Sender_SendParams_Fields = _rt.TypedDict("Sender_SendParams_Fields", {
        "value": "_rt.AnyValue | None",
    }, total=False)
    Recver_RecvResults_Fields = _rt.TypedDict("Recver_RecvResults_Fields", {
        "value": "_rt.AnyValue",
    }, total=False)
    Recver_TakeResults_Fields = _rt.TypedDict("Recver_TakeResults_Fields", {
        "value": "_rt.AnyValue", "open": "bool", "delivery": "Delivery | Delivery_Server | None",
    }, total=False)
    SendCloser_NewSenderResults_Fields = _rt.TypedDict("SendCloser_NewSenderResults_Fields", {
        "sender": "Sender | Sender_Server | None",
    }, total=False)
    SendCloser_NewCloserResults_Fields = _rt.TypedDict("SendCloser_NewCloserResults_Fields", {
        "closer": "Closer | Closer_Server | None",
    }, total=False)
    Chan_NewSendCloserResults_Fields = _rt.TypedDict("Chan_NewSendCloserResults_Fields", {
        "send_closer": "SendCloser | SendCloser_Server | None",
    }, total=False)
    Chan_NewRecverResults_Fields = _rt.TypedDict("Chan_NewRecverResults_Fields", {
        "recver": "Recver | Recver_Server | None",
    }, total=False)
    Selectable_Case_Channel_Fields = _rt.TypedDict("Selectable_Case_Channel_Fields", {
        "receive": "_rt.AnyClient | _rt.AnyServer | None", "send": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Selectable_Case_Fields = _rt.TypedDict("Selectable_Case_Fields", {
        "channel": "Selectable_Case_Channel_Fields", "value": "_rt.AnyValue",
    }, total=False)
    Selectable_SelectParams_Fields = _rt.TypedDict("Selectable_SelectParams_Fields", {
        "cases": "_rt.Iterable[Selectable_Case | Selectable_Case_Fields] | None", "poll": "bool",
    }, total=False)
    Selectable_SelectResults_Fields = _rt.TypedDict("Selectable_SelectResults_Fields", {
        "index": "int", "value": "_rt.AnyValue", "open": "bool",
        "delivery": "Delivery | Delivery_Server | None", "none": "bool",
    }, total=False)
    Channels_MakeParams_Fields = _rt.TypedDict("Channels_MakeParams_Fields", {"capacity": "int"}, total=False)
    Channels_MakeResults_Fields = _rt.TypedDict("Channels_MakeResults_Fields", {
        "channel": "Chan | Chan_Server | None",
    }, total=False)
    Receivable_ReceivingResults_Fields = _rt.TypedDict("Receivable_ReceivingResults_Fields", {
        "receiving": "Receiving | Receiving_Server | None",
    }, total=False)
    Receiving_NextParams_Fields = _rt.TypedDict("Receiving_NextParams_Fields", {
        "number": "int", "accepted": "_rt.Iterable[int] | None",
    }, total=False)
    Receiving_NextResults_Fields = _rt.TypedDict("Receiving_NextResults_Fields", {
        "value": "_rt.AnyValue", "open": "bool",
    }, total=False)
    Receiving_SettleParams_Fields = _rt.TypedDict("Receiving_SettleParams_Fields", {
        "accepted": "_rt.Iterable[int] | None", "rejected": "_rt.Iterable[int] | None",
    }, total=False)
