"""Generated from pubsub.capnp by `python -m wetware.capnp.generate`; do not edit.

Cluster-wide publish/subscribe messaging.

Wire-compatible with pubsub.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
are the same. Additions come last in each interface.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xf9d8a0180405d9ed

class Topic_Consumer_ConsumeParams(_rt.StructReader, size=(0, 1), id=0xe7745ab0f47beb88):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_Consumer_ConsumeParams_Builder"
    msg: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_Consumer_ConsumeParams_Fields]) -> Topic_Consumer_ConsumeParams_Builder:
        return _rt.new_message(Topic_Consumer_ConsumeParams_Builder, fields)
class Topic_Consumer_ConsumeParams_Builder(Topic_Consumer_ConsumeParams, _rt.StructBuilder): __slots__ = ()

class Topic_Consumer_LostParams(_rt.StructReader, size=(1, 0), id=0xa8bede92fa496197):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_Consumer_LostParams_Builder"
    count: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_Consumer_LostParams_Fields]) -> Topic_Consumer_LostParams_Builder:
        return _rt.new_message(Topic_Consumer_LostParams_Builder, fields)
class Topic_Consumer_LostParams_Builder(Topic_Consumer_LostParams, _rt.StructBuilder): __slots__ = ()

class Topic_Consumer(_rt.Client, id=0xd72d37c8b6fbef23, name="Consumer"):
    __slots__ = ()
    ConsumeParams: _rt.TypeAlias = "Topic_Consumer_ConsumeParams"
    LostParams: _rt.TypeAlias = "Topic_Consumer_LostParams"
    LostResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Topic_Consumer_Server"
    @_rt.method(0)
    def consume(self, **params: _rt.Unpack[Topic_Consumer_ConsumeParams_Fields]) -> _rt.Awaitable[None]: ...
    @_rt.method(1)
    def lost(self, **params: _rt.Unpack[Topic_Consumer_LostParams_Fields]) -> _rt.Empty_Promise:
        """Reports that `count` messages were dropped before the next one. Implementing this is optional."""
        ...
class Topic_Consumer_Server(_rt.Server, client=Topic_Consumer):
    __slots__ = ()
    @_rt.abstractmethod
    async def consume(self, *, msg: memoryview, context: _rt.CallContext) -> None: ...
    @_rt.abstractmethod
    async def lost(
        self, *, count: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Topic_Reader_TakeParams(_rt.StructReader, size=(1, 1), id=0xde4c8b4cc67cc929):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_Reader_TakeParams_Builder"
    messages: _rt.StructList[Topic_Message, Topic_Message_Builder, Topic_Message_Fields] = _rt.at(0)
    lost: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_Reader_TakeParams_Fields]) -> Topic_Reader_TakeParams_Builder:
        return _rt.new_message(Topic_Reader_TakeParams_Builder, fields)
class Topic_Reader_TakeParams_Builder(Topic_Reader_TakeParams, _rt.StructBuilder):
    __slots__ = ()
    init_messages: _rt.InitList[Topic_Message_Builder] = _rt.init("messages")

class Topic_Reader_TakeRowParams(_rt.StructReader, size=(1, 3), id=0xe9ab4877f158c046):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_Reader_TakeRowParams_Builder"
    node: _rt.Data = _rt.at(0)
    sizes: _rt.UInt32List = _rt.at(1)
    contents: _rt.Data = _rt.at(2)
    lost: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_Reader_TakeRowParams_Fields]) -> Topic_Reader_TakeRowParams_Builder:
        return _rt.new_message(Topic_Reader_TakeRowParams_Builder, fields)
class Topic_Reader_TakeRowParams_Builder(Topic_Reader_TakeRowParams, _rt.StructBuilder):
    __slots__ = ()
    init_sizes: _rt.InitList[int] = _rt.init("sizes")

class Topic_Reader(_rt.Client, id=0xa0d57e5443a40a2d, name="Reader"):
    __slots__ = ()
    TakeParams: _rt.TypeAlias = "Topic_Reader_TakeParams"
    TakeResults: _rt.TypeAlias = "_rt.Empty"
    TakeRowParams: _rt.TypeAlias = "Topic_Reader_TakeRowParams"
    TakeRowResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Topic_Reader_Server"
    @_rt.method(0)
    def take(self, **params: _rt.Unpack[Topic_Reader_TakeParams_Fields]) -> _rt.Empty_Promise:
        """Deliver the messages since the previous call; `lost` messages were dropped before them. Calls do not
        overlap. The first call has no messages, and signals that the other nodes know about this reader.
        """
        ...
    @_rt.method(1)
    def take_row(self, **params: _rt.Unpack[Topic_Reader_TakeRowParams_Fields]) -> _rt.Empty_Promise:
        """Like `take`, for messages from one node, concatenated in `contents` with their lengths in `sizes`.
        Implementing this is optional.
        """
        ...
class Topic_Reader_Server(_rt.Server, client=Topic_Reader):
    __slots__ = ()
    @_rt.abstractmethod
    async def take(
        self, *, messages: _rt.ListReader[Topic_Message], lost: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def take_row(
        self, *, node: memoryview, sizes: _rt.ListReader[int], contents: memoryview, lost: int,
        context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Topic_Message(_rt.StructReader, size=(0, 2), id=0xbce9ae72cf8d8d20):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_Message_Builder"
    content: _rt.Data = _rt.at(0)
    node: _rt.Data = _rt.at(1, doc="""The authenticated peer id of the publishing node.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_Message_Fields]) -> Topic_Message_Builder:
        return _rt.new_message(Topic_Message_Builder, fields)
class Topic_Message_Builder(Topic_Message, _rt.StructBuilder): __slots__ = ()
class Topic_Message_Promise(_rt.PendingCall[Topic_Message]): __slots__ = ()

class Topic_PublishParams(_rt.StructReader, size=(0, 1), id=0x8810938879cb8443):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_PublishParams_Builder"
    msg: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_PublishParams_Fields]) -> Topic_PublishParams_Builder:
        return _rt.new_message(Topic_PublishParams_Builder, fields)
class Topic_PublishParams_Builder(Topic_PublishParams, _rt.StructBuilder): __slots__ = ()

class Topic_SubscribeParams(_rt.StructReader, size=(1, 1), id=0xc772c6756fef5ba8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_SubscribeParams_Builder"
    consumer: _rt.Interface[Topic_Consumer, Topic_Consumer_Server] = _rt.at(0)
    buf: _rt.UInt16 = _rt.at(0, default=32)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_SubscribeParams_Fields]) -> Topic_SubscribeParams_Builder:
        return _rt.new_message(Topic_SubscribeParams_Builder, fields)
class Topic_SubscribeParams_Builder(Topic_SubscribeParams, _rt.StructBuilder): __slots__ = ()

class Topic_NameResults(_rt.StructReader, size=(0, 1), id=0xd5765aab1c56263f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_NameResults_Builder"
    name: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_NameResults_Fields]) -> Topic_NameResults_Builder:
        return _rt.new_message(Topic_NameResults_Builder, fields)
class Topic_NameResults_Builder(Topic_NameResults, _rt.StructBuilder): __slots__ = ()
class Topic_NameResults_Promise(_rt.PendingCall[Topic_NameResults]): __slots__ = ()

class Topic_FollowParams(_rt.StructReader, size=(1, 1), id=0xb7d7265fac9e3cf5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_FollowParams_Builder"
    reader: _rt.Interface[Topic_Reader, Topic_Reader_Server] = _rt.at(0)
    buffer: _rt.UInt32 = _rt.at(0, default=1024)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_FollowParams_Fields]) -> Topic_FollowParams_Builder:
        return _rt.new_message(Topic_FollowParams_Builder, fields)
class Topic_FollowParams_Builder(Topic_FollowParams, _rt.StructBuilder): __slots__ = ()

class Topic_PublishAllParams(_rt.StructReader, size=(0, 1), id=0xa733bfb5822d1494):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_PublishAllParams_Builder"
    messages: _rt.DataList = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_PublishAllParams_Fields]) -> Topic_PublishAllParams_Builder:
        return _rt.new_message(Topic_PublishAllParams_Builder, fields)
class Topic_PublishAllParams_Builder(Topic_PublishAllParams, _rt.StructBuilder):
    __slots__ = ()
    init_messages: _rt.InitList[memoryview] = _rt.init("messages")

class Topic_PublishRowParams(_rt.StructReader, size=(0, 2), id=0xa265df66306b7c84):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Topic_PublishRowParams_Builder"
    sizes: _rt.UInt32List = _rt.at(0)
    contents: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Topic_PublishRowParams_Fields]) -> Topic_PublishRowParams_Builder:
        return _rt.new_message(Topic_PublishRowParams_Builder, fields)
class Topic_PublishRowParams_Builder(Topic_PublishRowParams, _rt.StructBuilder):
    __slots__ = ()
    init_sizes: _rt.InitList[int] = _rt.init("sizes")

class Topic(_rt.Client, id=0x986ea9282f106bb0):
    """Allows its holder to publish and subscribe. Each publisher's messages are delivered in order, at most
    once. If a subscriber is too slow, messages are dropped and it is notified of their number.
    """
    __slots__ = ()
    Consumer: _rt.TypeAlias = "Topic_Consumer"
    Reader: _rt.TypeAlias = "Topic_Reader"
    Message: _rt.TypeAlias = "Topic_Message"
    PublishParams: _rt.TypeAlias = "Topic_PublishParams"
    SubscribeParams: _rt.TypeAlias = "Topic_SubscribeParams"
    SubscribeResults: _rt.TypeAlias = "_rt.Empty"
    NameParams: _rt.TypeAlias = "_rt.Empty"
    NameResults: _rt.TypeAlias = "Topic_NameResults"
    FollowParams: _rt.TypeAlias = "Topic_FollowParams"
    FollowResults: _rt.TypeAlias = "_rt.Empty"
    PublishAllParams: _rt.TypeAlias = "Topic_PublishAllParams"
    PublishRowParams: _rt.TypeAlias = "Topic_PublishRowParams"
    Server: _rt.TypeAlias = "Topic_Server"
    @_rt.method(0)
    def publish(self, **params: _rt.Unpack[Topic_PublishParams_Fields]) -> _rt.Awaitable[None]:
        """Publish a message of at most 1 MiB. A rejected message does not affect others."""
        ...
    @_rt.method(1)
    def subscribe(self, **params: _rt.Unpack[Topic_SubscribeParams_Fields]) -> _rt.Empty_Promise:
        """Deliver new messages until this call is cancelled or the consumer fails. Up to `buf` messages are
        buffered.
        """
        ...
    @_rt.method(2)
    def name(self) -> Topic_NameResults_Promise: ...
    @_rt.method(3)
    def follow(self, **params: _rt.Unpack[Topic_FollowParams_Fields]) -> _rt.Empty_Promise:
        """Like `subscribe`, but delivers batches."""
        ...
    @_rt.method(4)
    def publish_all(self, **params: _rt.Unpack[Topic_PublishAllParams_Fields]) -> _rt.Awaitable[None]:
        """Publish all messages, or none if one is too large."""
        ...
    @_rt.method(5)
    def publish_row(self, **params: _rt.Unpack[Topic_PublishRowParams_Fields]) -> _rt.Awaitable[None]:
        """Like `publishAll`, with the messages concatenated in `contents` and their lengths in `sizes`."""
        ...
class Topic_Server(_rt.Server, client=Topic):
    __slots__ = ()
    @_rt.abstractmethod
    async def publish(self, *, msg: memoryview, context: _rt.CallContext) -> None: ...
    @_rt.abstractmethod
    async def subscribe(
        self, *, consumer: Topic_Consumer, buf: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def name(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Topic_NameResults, Topic_NameResults_Fields]: ...
    @_rt.abstractmethod
    async def follow(
        self, *, reader: Topic_Reader, buffer: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def publish_all(
        self, *, messages: _rt.ListReader[memoryview], context: _rt.CallContext,
    ) -> None: ...
    @_rt.abstractmethod
    async def publish_row(
        self, *, sizes: _rt.ListReader[int], contents: memoryview, context: _rt.CallContext,
    ) -> None: ...

class Router_JoinParams(_rt.StructReader, size=(0, 1), id=0xfb2fed6504f78754):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Router_JoinParams_Builder"
    name: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Router_JoinParams_Fields]) -> Router_JoinParams_Builder:
        return _rt.new_message(Router_JoinParams_Builder, fields)
class Router_JoinParams_Builder(Router_JoinParams, _rt.StructBuilder): __slots__ = ()

class Router_JoinResults(_rt.StructReader, size=(0, 1), id=0xe8a6b1cad09d4625):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Router_JoinResults_Builder"
    topic: _rt.Interface[Topic, Topic_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Router_JoinResults_Fields]) -> Router_JoinResults_Builder:
        return _rt.new_message(Router_JoinResults_Builder, fields)
class Router_JoinResults_Builder(Router_JoinResults, _rt.StructBuilder): __slots__ = ()
class Router_JoinResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    topic: _rt.Pipelined[Topic] = _rt.pipelined(0)
class Router_JoinResults_Promise(Router_JoinResults_Pipeline, _rt.PendingCall[Router_JoinResults]): __slots__ = ()

class Router(_rt.Client, id=0xde50b3e61b766f3a):
    __slots__ = ()
    JoinParams: _rt.TypeAlias = "Router_JoinParams"
    JoinResults: _rt.TypeAlias = "Router_JoinResults"
    Server: _rt.TypeAlias = "Router_Server"
    @_rt.method(0)
    def join(self, **params: _rt.Unpack[Router_JoinParams_Fields]) -> Router_JoinResults_Promise:
        """Return the topic with this name (1 to 255 bytes). Membership lasts as long as the capability is held."""
        ...
class Router_Server(_rt.Server, client=Router):
    __slots__ = ()
    @_rt.abstractmethod
    async def join(
        self, *, name: str, context: _rt.CallContext,
    ) -> _rt.Returns[Router_JoinResults, Router_JoinResults_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Topic_Consumer_ConsumeParams_Fields = _rt.TypedDict("Topic_Consumer_ConsumeParams_Fields", {
        "msg": "_rt.Bytes | None",
    }, total=False)
    Topic_Consumer_LostParams_Fields = _rt.TypedDict("Topic_Consumer_LostParams_Fields", {
        "count": "int",
    }, total=False)
    Topic_Reader_TakeParams_Fields = _rt.TypedDict("Topic_Reader_TakeParams_Fields", {
        "messages": "_rt.Iterable[Topic_Message | Topic_Message_Fields] | None", "lost": "int",
    }, total=False)
    Topic_Reader_TakeRowParams_Fields = _rt.TypedDict("Topic_Reader_TakeRowParams_Fields", {
        "node": "_rt.Bytes | None", "sizes": "_rt.Iterable[int] | None", "contents": "_rt.Bytes | None",
        "lost": "int",
    }, total=False)
    Topic_Message_Fields = _rt.TypedDict("Topic_Message_Fields", {
        "content": "_rt.Bytes", "node": "_rt.Bytes",
    }, total=False)
    Topic_PublishParams_Fields = _rt.TypedDict("Topic_PublishParams_Fields", {
        "msg": "_rt.Bytes | None",
    }, total=False)
    Topic_SubscribeParams_Fields = _rt.TypedDict("Topic_SubscribeParams_Fields", {
        "consumer": "Topic_Consumer | Topic_Consumer_Server | None", "buf": "int",
    }, total=False)
    Topic_NameResults_Fields = _rt.TypedDict("Topic_NameResults_Fields", {"name": "str"}, total=False)
    Topic_FollowParams_Fields = _rt.TypedDict("Topic_FollowParams_Fields", {
        "reader": "Topic_Reader | Topic_Reader_Server | None", "buffer": "int",
    }, total=False)
    Topic_PublishAllParams_Fields = _rt.TypedDict("Topic_PublishAllParams_Fields", {
        "messages": "_rt.Iterable[_rt.Bytes] | None",
    }, total=False)
    Topic_PublishRowParams_Fields = _rt.TypedDict("Topic_PublishRowParams_Fields", {
        "sizes": "_rt.Iterable[int] | None", "contents": "_rt.Bytes | None",
    }, total=False)
    Router_JoinParams_Fields = _rt.TypedDict("Router_JoinParams_Fields", {"name": "str | None"}, total=False)
    Router_JoinResults_Fields = _rt.TypedDict("Router_JoinResults_Fields", {
        "topic": "Topic | Topic_Server | None",
    }, total=False)
