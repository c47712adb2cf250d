"""Generated from relay.capnp by `python -m wetware.capnp.generate`; do not edit.

Forwarding of published messages between nodes. Only other nodes of the cluster receive this interface.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xad64a50e854bd1cc

class Relay_Receiver_DeliverParams(_rt.StructReader, size=(0, 2), id=0xd554a92c32cb51fe):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Relay_Receiver_DeliverParams_Builder"
    batch: _rt.Data = _rt.at(0)
    signature: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Relay_Receiver_DeliverParams_Fields]) -> Relay_Receiver_DeliverParams_Builder:
        return _rt.new_message(Relay_Receiver_DeliverParams_Builder, fields)
class Relay_Receiver_DeliverParams_Builder(Relay_Receiver_DeliverParams, _rt.StructBuilder): __slots__ = ()

class Relay_Receiver_DeliverRowParams(_rt.StructReader, size=(2, 3), id=0x914ea2693fbcff0b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Relay_Receiver_DeliverRowParams_Builder"
    topic: _rt.Text = _rt.at(0)
    stream: _rt.UInt64 = _rt.at(0)
    first: _rt.UInt64 = _rt.at(1)
    sizes: _rt.UInt32List = _rt.at(1)
    contents: _rt.Data = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Relay_Receiver_DeliverRowParams_Fields]) -> Relay_Receiver_DeliverRowParams_Builder:
        return _rt.new_message(Relay_Receiver_DeliverRowParams_Builder, fields)
class Relay_Receiver_DeliverRowParams_Builder(Relay_Receiver_DeliverRowParams, _rt.StructBuilder):
    __slots__ = ()
    init_sizes: _rt.InitList[int] = _rt.init("sizes")

class Relay_Receiver(_rt.Client, id=0x98241b92d2722a4d, name="Receiver"):
    __slots__ = ()
    DeliverParams: _rt.TypeAlias = "Relay_Receiver_DeliverParams"
    DeliverResults: _rt.TypeAlias = "_rt.Empty"
    DeliverRowParams: _rt.TypeAlias = "Relay_Receiver_DeliverRowParams"
    DeliverRowResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Relay_Receiver_Server"
    @_rt.method(0)
    def deliver(self, **params: _rt.Unpack[Relay_Receiver_DeliverParams_Fields]) -> _rt.Empty_Promise:
        """Deliver a `Batch` with its publisher's signature."""
        ...
    @_rt.method(1)
    def deliver_row(self, **params: _rt.Unpack[Relay_Receiver_DeliverRowParams_Fields]) -> _rt.Empty_Promise:
        """Deliver the fields of a `Batch`. The authenticated connection identifies the publisher, because each
        receiver is given to only one node. The response may be delayed and sent with that of a later call.
        """
        ...
class Relay_Receiver_Server(_rt.Server, client=Relay_Receiver):
    __slots__ = ()
    @_rt.abstractmethod
    async def deliver(
        self, *, batch: memoryview, signature: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def deliver_row(
        self, *, topic: str, stream: int, first: int, sizes: _rt.ListReader[int], contents: memoryview,
        context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Relay_Batch(_rt.StructReader, size=(2, 3), id=0x83af0e7bb87758f7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Relay_Batch_Builder"
    topic: _rt.Text = _rt.at(0)
    stream: _rt.UInt64 = _rt.at(0, doc="""A random id, chosen by the publishing node when it joined the topic.""")
    first: _rt.UInt64 = _rt.at(1, doc="""The first message's sequence number in the stream. A gap before it means that messages were lost.""")
    sizes: _rt.UInt32List = _rt.at(1, doc="""The size of each message in bytes. Empty if the batch only reports a loss.""")
    contents: _rt.Data = _rt.at(2, doc="""The concatenated messages.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Relay_Batch_Fields]) -> Relay_Batch_Builder:
        return _rt.new_message(Relay_Batch_Builder, fields)
class Relay_Batch_Builder(Relay_Batch, _rt.StructBuilder):
    __slots__ = ()
    init_sizes: _rt.InitList[int] = _rt.init("sizes")
class Relay_Batch_Promise(_rt.PendingCall[Relay_Batch]): __slots__ = ()

class Relay_WantsParams(_rt.StructReader, size=(1, 2), id=0x85d8a62fa02c94d5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Relay_WantsParams_Builder"
    topics: _rt.TextList = _rt.at(0)
    receiver: _rt.Interface[Relay_Receiver, Relay_Receiver_Server] = _rt.at(1)
    rows: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Relay_WantsParams_Fields]) -> Relay_WantsParams_Builder:
        return _rt.new_message(Relay_WantsParams_Builder, fields)
class Relay_WantsParams_Builder(Relay_WantsParams, _rt.StructBuilder):
    __slots__ = ()
    init_topics: _rt.InitList[str] = _rt.init("topics")

class Relay(_rt.Client, id=0x830606b767854a04):
    __slots__ = ()
    Receiver: _rt.TypeAlias = "Relay_Receiver"
    Batch: _rt.TypeAlias = "Relay_Batch"
    WantsParams: _rt.TypeAlias = "Relay_WantsParams"
    WantsResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Relay_Server"
    @_rt.method(0)
    def wants(self, **params: _rt.Unpack[Relay_WantsParams_Fields]) -> _rt.Empty_Promise:
        """Replace the caller's subscriptions to messages that this node publishes. They expire after 30 seconds
        unless renewed. `rows` means that the receiver implements `deliverRow`.
        """
        ...
class Relay_Server(_rt.Server, client=Relay):
    __slots__ = ()
    @_rt.abstractmethod
    async def wants(
        self, *, topics: _rt.ListReader[str], receiver: Relay_Receiver, rows: bool, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Relay_Receiver_DeliverParams_Fields = _rt.TypedDict("Relay_Receiver_DeliverParams_Fields", {
        "batch": "_rt.Bytes | None", "signature": "_rt.Bytes | None",
    }, total=False)
    Relay_Receiver_DeliverRowParams_Fields = _rt.TypedDict("Relay_Receiver_DeliverRowParams_Fields", {
        "topic": "str | None", "stream": "int", "first": "int", "sizes": "_rt.Iterable[int] | None",
        "contents": "_rt.Bytes | None",
    }, total=False)
    Relay_Batch_Fields = _rt.TypedDict("Relay_Batch_Fields", {
        "topic": "str", "stream": "int", "first": "int", "sizes": "_rt.Iterable[int]",
        "contents": "_rt.Bytes",
    }, total=False)
    Relay_WantsParams_Fields = _rt.TypedDict("Relay_WantsParams_Fields", {
        "topics": "_rt.Iterable[str] | None", "receiver": "Relay_Receiver | Relay_Receiver_Server | None",
        "rows": "bool",
    }, total=False)
