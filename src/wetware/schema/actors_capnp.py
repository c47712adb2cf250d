"""Generated from actors.capnp by `python -m wetware.capnp.generate`; do not edit.

Durable actors: objects whose state the key-value store keeps by class and key.

Programs do not get these interfaces. They hold a key or a class as a `HostObject`.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd3a1f5c27be94c61

class Reply(_rt.StructReader, size=(0, 4), id=0x9804270d4686ea08):
    """The outcome of a method. The fields are those of `HostObject.call`."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Reply_Builder"
    result: _rt.Data = _rt.at(0)
    raised: _rt.Text = _rt.at(1)
    message: _rt.Text = _rt.at(2)
    traceback: _rt.Text = _rt.at(3)
    @staticmethod
    def new(**fields: _rt.Unpack[Reply_Fields]) -> Reply_Builder:
        return _rt.new_message(Reply_Builder, fields)
class Reply_Builder(Reply, _rt.StructBuilder): __slots__ = ()
class Reply_Promise(_rt.PendingCall[Reply]): __slots__ = ()

class Request(_rt.StructReader, size=(3, 5), id=0xd1194e5be3506740):
    """One attempt at a call. `wetware/durable_actors/core/turn.py` describes the fields."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Request_Builder"
    name: _rt.Text = _rt.at(0)
    key: _rt.Text = _rt.at(1)
    method: _rt.Text = _rt.at(2)
    arguments: _rt.Data = _rt.at(3)
    id: _rt.Text = _rt.at(4)
    stamp: _rt.UInt64 = _rt.at(0)
    attempt: _rt.UInt64 = _rt.at(1)
    is_repeated: _rt.Bool = _rt.at(128)
    has_key: _rt.Bool = _rt.at(129)
    is_detailed: _rt.Bool = _rt.at(130)
    @staticmethod
    def new(**fields: _rt.Unpack[Request_Fields]) -> Request_Builder:
        return _rt.new_message(Request_Builder, fields)
class Request_Builder(Request, _rt.StructBuilder): __slots__ = ()
class Request_Promise(_rt.PendingCall[Request]): __slots__ = ()

class Origin_Link(_rt.StructReader, size=(1, 3), id=0x9c618fdf822f7845):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Origin_Link_Builder"
    record: _rt.Text = _rt.at(0)
    change: _rt.Data = _rt.at(1)
    run: _rt.Text = _rt.at(2)
    epoch: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Origin_Link_Fields]) -> Origin_Link_Builder:
        return _rt.new_message(Origin_Link_Builder, fields)
class Origin_Link_Builder(Origin_Link, _rt.StructBuilder): __slots__ = ()
class Origin_Link_Promise(_rt.PendingCall[Origin_Link]): __slots__ = ()

class Origin(_rt.StructReader, size=(5, 4), id=0x80e53d30f7cc9918):
    """The job, function, message or turn that has made a call. Only nodes can state it."""
    __slots__ = ()
    Link: _rt.TypeAlias = "Origin_Link"
    Builder: _rt.TypeAlias = "Origin_Builder"
    claim: _rt.Text = _rt.at(0)
    claim_version: _rt.UInt64 = _rt.at(0)
    run: _rt.Text = _rt.at(1)
    epoch: _rt.UInt64 = _rt.at(1)
    depth: _rt.UInt8 = _rt.at(16)
    holders: _rt.TextList = _rt.at(2)
    timeout: _rt.Float64 = _rt.at(3)
    links: _rt.StructList[Origin_Link, Origin_Link_Builder, Origin_Link_Fields] = _rt.at(3)
    stale_after: _rt.UInt64 = _rt.at(4)
    must_be_known: _rt.Bool = _rt.at(136)
    keeps_error: _rt.Bool = _rt.at(137)
    @staticmethod
    def new(**fields: _rt.Unpack[Origin_Fields]) -> Origin_Builder:
        return _rt.new_message(Origin_Builder, fields)
class Origin_Builder(Origin, _rt.StructBuilder):
    __slots__ = ()
    init_holders: _rt.InitList[str] = _rt.init("holders")
    init_links: _rt.InitList[Origin_Link_Builder] = _rt.init("links")
class Origin_Promise(_rt.PendingCall[Origin]): __slots__ = ()

class Response(_rt.StructReader, size=(2, 3), id=0xca89ad4eac657553):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Response_Builder"
    status: _rt.UInt8 = _rt.at(0, doc="""A `Status` of `turn.py`.""")
    reply: _rt.Struct[Reply, Reply_Builder, Reply_Fields] = _rt.at(0)
    has_reply = _rt.has("reply")
    reason: _rt.Text = _rt.at(1)
    time: _rt.UInt64 = _rt.at(1)
    receipts: _rt.Text = _rt.at(2, doc="""Separated by spaces.""")
    effect: _rt.UInt8 = _rt.at(1, doc="""An `Effect` of `turn.py`.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Response_Fields]) -> Response_Builder:
        return _rt.new_message(Response_Builder, fields)
class Response_Builder(Response, _rt.StructBuilder):
    __slots__ = ()
    init_reply: _rt.InitStruct[Reply_Builder] = _rt.init("reply")
class Response_Promise(_rt.PendingCall[Response]): __slots__ = ()

class Actors_Key(_rt.StructReader, size=(2, 1), id=0xc302f99b95b7ab28):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_Key_Builder"
    key: _rt.Text = _rt.at(0)
    state_bytes: _rt.UInt64 = _rt.at(0)
    events: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_Key_Fields]) -> Actors_Key_Builder:
        return _rt.new_message(Actors_Key_Builder, fields)
class Actors_Key_Builder(Actors_Key, _rt.StructBuilder): __slots__ = ()
class Actors_Key_Promise(_rt.PendingCall[Actors_Key]): __slots__ = ()

class Actors_Message(_rt.StructReader, size=(2, 8), id=0xc08a6610bf1cea7e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_Message_Builder"
    id: _rt.Text = _rt.at(0)
    key: _rt.Text = _rt.at(1)
    method: _rt.Text = _rt.at(2)
    sender: _rt.Text = _rt.at(3)
    label: _rt.Text = _rt.at(4)
    due: _rt.Float64 = _rt.at(0)
    attempts: _rt.UInt32 = _rt.at(2)
    error: _rt.Text = _rt.at(5)
    has_failed: _rt.Bool = _rt.at(96)
    is_failing: _rt.Bool = _rt.at(97)
    arguments: _rt.Text = _rt.at(6, doc="""For a person to read.""")
    run: _rt.Text = _rt.at(7, doc="""Distinguishes it from other messages that its id has had, or will have.""")
    is_alarm: _rt.Bool = _rt.at(98)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_Message_Fields]) -> Actors_Message_Builder:
        return _rt.new_message(Actors_Message_Builder, fields)
class Actors_Message_Builder(Actors_Message, _rt.StructBuilder): __slots__ = ()
class Actors_Message_Promise(_rt.PendingCall[Actors_Message]): __slots__ = ()

class Actors_CallParams(_rt.StructReader, size=(0, 1), id=0x8d261c63eb3aaebf):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_CallParams_Builder"
    request: _rt.Struct[Request, Request_Builder, Request_Fields] = _rt.at(0)
    has_request = _rt.has("request")
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_CallParams_Fields]) -> Actors_CallParams_Builder:
        return _rt.new_message(Actors_CallParams_Builder, fields)
class Actors_CallParams_Builder(Actors_CallParams, _rt.StructBuilder):
    __slots__ = ()
    init_request: _rt.InitStruct[Request_Builder] = _rt.init("request")

class Actors_CallResults(_rt.StructReader, size=(0, 1), id=0xe1c9ce530f8cd795):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_CallResults_Builder"
    response: _rt.Struct[Response, Response_Builder, Response_Fields] = _rt.at(0)
    has_response = _rt.has("response")
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_CallResults_Fields]) -> Actors_CallResults_Builder:
        return _rt.new_message(Actors_CallResults_Builder, fields)
class Actors_CallResults_Builder(Actors_CallResults, _rt.StructBuilder):
    __slots__ = ()
    init_response: _rt.InitStruct[Response_Builder] = _rt.init("response")
class Actors_CallResults_Promise(_rt.PendingCall[Actors_CallResults]): __slots__ = ()

class Actors_EventsParams(_rt.StructReader, size=(2, 2), id=0xfcf47fa87547987c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_EventsParams_Builder"
    name: _rt.Text = _rt.at(0)
    key: _rt.Text = _rt.at(1)
    after: _rt.Int64 = _rt.at(0)
    wait: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_EventsParams_Fields]) -> Actors_EventsParams_Builder:
        return _rt.new_message(Actors_EventsParams_Builder, fields)
class Actors_EventsParams_Builder(Actors_EventsParams, _rt.StructBuilder): __slots__ = ()

class Actors_EventsResults(_rt.StructReader, size=(1, 1), id=0x8ecec34148f4f691):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_EventsResults_Builder"
    first: _rt.UInt64 = _rt.at(0)
    values: _rt.DataList = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_EventsResults_Fields]) -> Actors_EventsResults_Builder:
        return _rt.new_message(Actors_EventsResults_Builder, fields)
class Actors_EventsResults_Builder(Actors_EventsResults, _rt.StructBuilder):
    __slots__ = ()
    init_values: _rt.InitList[memoryview] = _rt.init("values")
class Actors_EventsResults_Promise(_rt.PendingCall[Actors_EventsResults]): __slots__ = ()

class Actors_CreateParams(_rt.StructReader, size=(0, 1), id=0x947af2fdcf9a4c93):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_CreateParams_Builder"
    name: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_CreateParams_Fields]) -> Actors_CreateParams_Builder:
        return _rt.new_message(Actors_CreateParams_Builder, fields)
class Actors_CreateParams_Builder(Actors_CreateParams, _rt.StructBuilder): __slots__ = ()

class Actors_PurgeParams(_rt.StructReader, size=(0, 1), id=0xa03b3ce8a729c36b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_PurgeParams_Builder"
    name: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_PurgeParams_Fields]) -> Actors_PurgeParams_Builder:
        return _rt.new_message(Actors_PurgeParams_Builder, fields)
class Actors_PurgeParams_Builder(Actors_PurgeParams, _rt.StructBuilder): __slots__ = ()

class Actors_NamesResults(_rt.StructReader, size=(0, 1), id=0x86dcba1aa51f0789):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_NamesResults_Builder"
    names: _rt.TextList = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_NamesResults_Fields]) -> Actors_NamesResults_Builder:
        return _rt.new_message(Actors_NamesResults_Builder, fields)
class Actors_NamesResults_Builder(Actors_NamesResults, _rt.StructBuilder):
    __slots__ = ()
    init_names: _rt.InitList[str] = _rt.init("names")
class Actors_NamesResults_Promise(_rt.PendingCall[Actors_NamesResults]): __slots__ = ()

class Actors_KeysParams(_rt.StructReader, size=(1, 3), id=0xb6efae24bb48d3bd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_KeysParams_Builder"
    name: _rt.Text = _rt.at(0)
    after: _rt.Text = _rt.at(1)
    prefix: _rt.Text = _rt.at(2)
    limit: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_KeysParams_Fields]) -> Actors_KeysParams_Builder:
        return _rt.new_message(Actors_KeysParams_Builder, fields)
class Actors_KeysParams_Builder(Actors_KeysParams, _rt.StructBuilder): __slots__ = ()

class Actors_KeysResults(_rt.StructReader, size=(0, 2), id=0xfe7a43c9e447d4ba):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_KeysResults_Builder"
    keys: _rt.StructList[Actors_Key, Actors_Key_Builder, Actors_Key_Fields] = _rt.at(0)
    next: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_KeysResults_Fields]) -> Actors_KeysResults_Builder:
        return _rt.new_message(Actors_KeysResults_Builder, fields)
class Actors_KeysResults_Builder(Actors_KeysResults, _rt.StructBuilder):
    __slots__ = ()
    init_keys: _rt.InitList[Actors_Key_Builder] = _rt.init("keys")
class Actors_KeysResults_Promise(_rt.PendingCall[Actors_KeysResults]): __slots__ = ()

class Actors_MessagesParams(_rt.StructReader, size=(0, 2), id=0xe5695659cefc42ac):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_MessagesParams_Builder"
    name: _rt.Text = _rt.at(0)
    after: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_MessagesParams_Fields]) -> Actors_MessagesParams_Builder:
        return _rt.new_message(Actors_MessagesParams_Builder, fields)
class Actors_MessagesParams_Builder(Actors_MessagesParams, _rt.StructBuilder): __slots__ = ()

class Actors_MessagesResults(_rt.StructReader, size=(0, 2), id=0xd898286a419a54ef):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_MessagesResults_Builder"
    messages: _rt.StructList[Actors_Message, Actors_Message_Builder, Actors_Message_Fields] = _rt.at(0)
    next: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_MessagesResults_Fields]) -> Actors_MessagesResults_Builder:
        return _rt.new_message(Actors_MessagesResults_Builder, fields)
class Actors_MessagesResults_Builder(Actors_MessagesResults, _rt.StructBuilder):
    __slots__ = ()
    init_messages: _rt.InitList[Actors_Message_Builder] = _rt.init("messages")
class Actors_MessagesResults_Promise(_rt.PendingCall[Actors_MessagesResults]): __slots__ = ()

class Actors_SettleParams(_rt.StructReader, size=(1, 3), id=0xcbfd412acc21d864):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_SettleParams_Builder"
    name: _rt.Text = _rt.at(0)
    id: _rt.Text = _rt.at(1)
    retry: _rt.Bool = _rt.at(0)
    run: _rt.Text = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_SettleParams_Fields]) -> Actors_SettleParams_Builder:
        return _rt.new_message(Actors_SettleParams_Builder, fields)
class Actors_SettleParams_Builder(Actors_SettleParams, _rt.StructBuilder): __slots__ = ()

class Actors_SettleResults(_rt.StructReader, size=(1, 0), id=0xc11fc881a37f1f37):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_SettleResults_Builder"
    found: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_SettleResults_Fields]) -> Actors_SettleResults_Builder:
        return _rt.new_message(Actors_SettleResults_Builder, fields)
class Actors_SettleResults_Builder(Actors_SettleResults, _rt.StructBuilder): __slots__ = ()
class Actors_SettleResults_Promise(_rt.PendingCall[Actors_SettleResults]): __slots__ = ()

class Actors_ReportParams(_rt.StructReader, size=(0, 3), id=0x92d4273df6f81cdb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_ReportParams_Builder"
    account: _rt.Text = _rt.at(0)
    name: _rt.Text = _rt.at(1)
    key: _rt.Text = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_ReportParams_Fields]) -> Actors_ReportParams_Builder:
        return _rt.new_message(Actors_ReportParams_Builder, fields)
class Actors_ReportParams_Builder(Actors_ReportParams, _rt.StructBuilder): __slots__ = ()

class Actors_ReportResults(_rt.StructReader, size=(0, 1), id=0xc1dc52be85b8d697):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_ReportResults_Builder"
    json: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_ReportResults_Fields]) -> Actors_ReportResults_Builder:
        return _rt.new_message(Actors_ReportResults_Builder, fields)
class Actors_ReportResults_Builder(Actors_ReportResults, _rt.StructBuilder): __slots__ = ()
class Actors_ReportResults_Promise(_rt.PendingCall[Actors_ReportResults]): __slots__ = ()

class Actors_ReleaseParams(_rt.StructReader, size=(0, 1), id=0xc4cbf83516ae9e57):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_ReleaseParams_Builder"
    receipts: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_ReleaseParams_Fields]) -> Actors_ReleaseParams_Builder:
        return _rt.new_message(Actors_ReleaseParams_Builder, fields)
class Actors_ReleaseParams_Builder(Actors_ReleaseParams, _rt.StructBuilder): __slots__ = ()

class Actors_RestartParams(_rt.StructReader, size=(0, 2), id=0x9e57fd0f3e1f1357):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_RestartParams_Builder"
    name: _rt.Text = _rt.at(0)
    id: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_RestartParams_Fields]) -> Actors_RestartParams_Builder:
        return _rt.new_message(Actors_RestartParams_Builder, fields)
class Actors_RestartParams_Builder(Actors_RestartParams, _rt.StructBuilder): __slots__ = ()

class Actors_RestartResults(_rt.StructReader, size=(1, 0), id=0xc0b27f30e633c528):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_RestartResults_Builder"
    found: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_RestartResults_Fields]) -> Actors_RestartResults_Builder:
        return _rt.new_message(Actors_RestartResults_Builder, fields)
class Actors_RestartResults_Builder(Actors_RestartResults, _rt.StructBuilder): __slots__ = ()
class Actors_RestartResults_Promise(_rt.PendingCall[Actors_RestartResults]): __slots__ = ()

class Actors_OfParams(_rt.StructReader, size=(0, 1), id=0x88c7dfdeb248f2fb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_OfParams_Builder"
    account: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_OfParams_Fields]) -> Actors_OfParams_Builder:
        return _rt.new_message(Actors_OfParams_Builder, fields)
class Actors_OfParams_Builder(Actors_OfParams, _rt.StructBuilder): __slots__ = ()

class Actors_OfResults(_rt.StructReader, size=(0, 1), id=0xe8888f899ca18de5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Actors_OfResults_Builder"
    actors: _rt.Interface[Actors, Actors_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Actors_OfResults_Fields]) -> Actors_OfResults_Builder:
        return _rt.new_message(Actors_OfResults_Builder, fields)
class Actors_OfResults_Builder(Actors_OfResults, _rt.StructBuilder): __slots__ = ()
class Actors_OfResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    actors: _rt.Pipelined[Actors] = _rt.pipelined(0)
class Actors_OfResults_Promise(Actors_OfResults_Pipeline, _rt.PendingCall[Actors_OfResults]): __slots__ = ()

class Actors(_rt.Client, id=0xc131b7b97a63b0c4):
    """The durable actors of one account. A class's code is a service, so it is deployed through `jobs`."""
    __slots__ = ()
    Key: _rt.TypeAlias = "Actors_Key"
    Message: _rt.TypeAlias = "Actors_Message"
    CallParams: _rt.TypeAlias = "Actors_CallParams"
    CallResults: _rt.TypeAlias = "Actors_CallResults"
    EventsParams: _rt.TypeAlias = "Actors_EventsParams"
    EventsResults: _rt.TypeAlias = "Actors_EventsResults"
    CreateParams: _rt.TypeAlias = "Actors_CreateParams"
    CreateResults: _rt.TypeAlias = "_rt.Empty"
    PurgeParams: _rt.TypeAlias = "Actors_PurgeParams"
    PurgeResults: _rt.TypeAlias = "_rt.Empty"
    NamesParams: _rt.TypeAlias = "_rt.Empty"
    NamesResults: _rt.TypeAlias = "Actors_NamesResults"
    KeysParams: _rt.TypeAlias = "Actors_KeysParams"
    KeysResults: _rt.TypeAlias = "Actors_KeysResults"
    MessagesParams: _rt.TypeAlias = "Actors_MessagesParams"
    MessagesResults: _rt.TypeAlias = "Actors_MessagesResults"
    SettleParams: _rt.TypeAlias = "Actors_SettleParams"
    SettleResults: _rt.TypeAlias = "Actors_SettleResults"
    ReportParams: _rt.TypeAlias = "Actors_ReportParams"
    ReportResults: _rt.TypeAlias = "Actors_ReportResults"
    ReleaseParams: _rt.TypeAlias = "Actors_ReleaseParams"
    ReleaseResults: _rt.TypeAlias = "_rt.Empty"
    RestartParams: _rt.TypeAlias = "Actors_RestartParams"
    RestartResults: _rt.TypeAlias = "Actors_RestartResults"
    OfParams: _rt.TypeAlias = "Actors_OfParams"
    OfResults: _rt.TypeAlias = "Actors_OfResults"
    Server: _rt.TypeAlias = "Actors_Server"
    @_rt.method(0)
    def call(self, **params: _rt.Unpack[Actors_CallParams_Fields]) -> Actors_CallResults_Promise: ...
    @_rt.method(1)
    def events(self, **params: _rt.Unpack[Actors_EventsParams_Fields]) -> Actors_EventsResults_Promise:
        """Return consecutive events after a number, or from the oldest if `after` is negative. `first` is the number
        of the first one, or of the next one if there is none. With `wait`, the list is rarely empty.
        """
        ...
    @_rt.method(2)
    def create(self, **params: _rt.Unpack[Actors_CreateParams_Fields]) -> _rt.Empty_Promise:
        """Prepare the store for a class's keys. Idempotent."""
        ...
    @_rt.method(3)
    def purge(self, **params: _rt.Unpack[Actors_PurgeParams_Fields]) -> _rt.Empty_Promise:
        """Delete a class's keys, events and incoming messages. Idempotent."""
        ...
    @_rt.method(4)
    def names(self) -> Actors_NamesResults_Promise:
        """List the classes that were created and not purged."""
        ...
    @_rt.method(5)
    def keys(self, **params: _rt.Unpack[Actors_KeysParams_Fields]) -> Actors_KeysResults_Promise:
        """Return one page. `next` is the `after` of the following page, or empty at the end. A `limit` of 0 is the largest."""
        ...
    @_rt.method(6)
    def messages(self, **params: _rt.Unpack[Actors_MessagesParams_Fields]) -> Actors_MessagesResults_Promise:
        """Return one page of the pending and failed messages to a class."""
        ...
    @_rt.method(7)
    def settle(self, **params: _rt.Unpack[Actors_SettleParams_Fields]) -> Actors_SettleResults_Promise:
        """Retry a message whose method has failed, or else delete it. If `run` is given, it must be the message's."""
        ...
    @_rt.method(8)
    def report(self, **params: _rt.Unpack[Actors_ReportParams_Fields]) -> Actors_ReportResults_Promise:
        """This node's numbers for each class (`wetware/durable_actors/node/reports.py`), or details of the one with
        this name. An operator who has logged in directly sees all accounts, or the given one. Others see their own.
        With a key, the details are that key's messages.
        """
        ...
    @_rt.method(9)
    def release(self, **params: _rt.Unpack[Actors_ReleaseParams_Fields]) -> _rt.Empty_Promise:
        """Delete the `Response.receipts` of calls that the caller will not repeat. Idempotent."""
        ...
    @_rt.method(10)
    def restart(self, **params: _rt.Unpack[Actors_RestartParams_Fields]) -> Actors_RestartResults_Promise:
        """Retry a message as `settle` does, but give its calls new ids."""
        ...
    @_rt.method(11)
    def of(self, **params: _rt.Unpack[Actors_OfParams_Fields]) -> Actors_OfResults_Promise:
        """Return the actors of the caller's account or, for an operator who has logged in directly, of any account.
        Nodes without this method ignore the parameters `prefix`, `limit`, `run`, and the `key` of `report`.
        """
        ...
class Actors_Server(_rt.Server, client=Actors):
    __slots__ = ()
    @_rt.abstractmethod
    async def call(
        self, *, request: Request, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_CallResults, Actors_CallResults_Fields]: ...
    @_rt.abstractmethod
    async def events(
        self, *, name: str, key: str, after: int, wait: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_EventsResults, Actors_EventsResults_Fields]: ...
    @_rt.abstractmethod
    async def create(
        self, *, name: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def purge(
        self, *, name: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def names(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_NamesResults, Actors_NamesResults_Fields]: ...
    @_rt.abstractmethod
    async def keys(
        self, *, name: str, after: str, prefix: str, limit: int, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_KeysResults, Actors_KeysResults_Fields]: ...
    @_rt.abstractmethod
    async def messages(
        self, *, name: str, after: str, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_MessagesResults, Actors_MessagesResults_Fields]: ...
    @_rt.abstractmethod
    async def settle(
        self, *, name: str, id: str, retry: bool, run: str, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_SettleResults, Actors_SettleResults_Fields]: ...
    @_rt.abstractmethod
    async def report(
        self, *, account: str, name: str, key: str, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_ReportResults, Actors_ReportResults_Fields]: ...
    @_rt.abstractmethod
    async def release(
        self, *, receipts: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def restart(
        self, *, name: str, id: str, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_RestartResults, Actors_RestartResults_Fields]: ...
    @_rt.abstractmethod
    async def of(
        self, *, account: str, context: _rt.CallContext,
    ) -> _rt.Returns[Actors_OfResults, Actors_OfResults_Fields]: ...

class ActorHost_CallParams(_rt.StructReader, size=(0, 2), id=0x92638d98fbdc0a79):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ActorHost_CallParams_Builder"
    request: _rt.Struct[Request, Request_Builder, Request_Fields] = _rt.at(0)
    has_request = _rt.has("request")
    origin: _rt.Struct[Origin, Origin_Builder, Origin_Fields] = _rt.at(1)
    has_origin = _rt.has("origin")
    @staticmethod
    def new(**fields: _rt.Unpack[ActorHost_CallParams_Fields]) -> ActorHost_CallParams_Builder:
        return _rt.new_message(ActorHost_CallParams_Builder, fields)
class ActorHost_CallParams_Builder(ActorHost_CallParams, _rt.StructBuilder):
    __slots__ = ()
    init_request: _rt.InitStruct[Request_Builder] = _rt.init("request")
    init_origin: _rt.InitStruct[Origin_Builder] = _rt.init("origin")

class ActorHost_CallResults(_rt.StructReader, size=(0, 1), id=0xa0512293c89c32fa):
    __slots__ = ()
    Builder: _rt.TypeAlias = "ActorHost_CallResults_Builder"
    response: _rt.Struct[Response, Response_Builder, Response_Fields] = _rt.at(0)
    has_response = _rt.has("response")
    @staticmethod
    def new(**fields: _rt.Unpack[ActorHost_CallResults_Fields]) -> ActorHost_CallResults_Builder:
        return _rt.new_message(ActorHost_CallResults_Builder, fields)
class ActorHost_CallResults_Builder(ActorHost_CallResults, _rt.StructBuilder):
    __slots__ = ()
    init_response: _rt.InitStruct[Response_Builder] = _rt.init("response")
class ActorHost_CallResults_Promise(_rt.PendingCall[ActorHost_CallResults]): __slots__ = ()

class ActorHost(_rt.Client, id=0xf54aefa90e07e58d):
    """What a node offers to other nodes, for one account."""
    __slots__ = ()
    CallParams: _rt.TypeAlias = "ActorHost_CallParams"
    CallResults: _rt.TypeAlias = "ActorHost_CallResults"
    Server: _rt.TypeAlias = "ActorHost_Server"
    @_rt.method(0)
    def call(self, **params: _rt.Unpack[ActorHost_CallParams_Fields]) -> ActorHost_CallResults_Promise:
        """Run a call if this node owns its key. It is not forwarded again."""
        ...
class ActorHost_Server(_rt.Server, client=ActorHost):
    __slots__ = ()
    @_rt.abstractmethod
    async def call(
        self, *, request: Request, origin: Origin, context: _rt.CallContext,
    ) -> _rt.Returns[ActorHost_CallResults, ActorHost_CallResults_Fields]: ...

class Rows_GetParams(_rt.StructReader, size=(0, 1), id=0xd4df22ee4cc5c460):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Rows_GetParams_Builder"
    key: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Rows_GetParams_Fields]) -> Rows_GetParams_Builder:
        return _rt.new_message(Rows_GetParams_Builder, fields)
class Rows_GetParams_Builder(Rows_GetParams, _rt.StructBuilder): __slots__ = ()

class Rows_GetResults(_rt.StructReader, size=(0, 1), id=0xed01778701bb3e90):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Rows_GetResults_Builder"
    value: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Rows_GetResults_Fields]) -> Rows_GetResults_Builder:
        return _rt.new_message(Rows_GetResults_Builder, fields)
class Rows_GetResults_Builder(Rows_GetResults, _rt.StructBuilder): __slots__ = ()
class Rows_GetResults_Promise(_rt.PendingCall[Rows_GetResults]): __slots__ = ()

class Rows_ScanParams(_rt.StructReader, size=(1, 2), id=0xf170ac4049e46eea):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Rows_ScanParams_Builder"
    prefix: _rt.Text = _rt.at(0)
    after: _rt.Text = _rt.at(1)
    limit: _rt.UInt32 = _rt.at(0)
    reverse: _rt.Bool = _rt.at(32)
    @staticmethod
    def new(**fields: _rt.Unpack[Rows_ScanParams_Fields]) -> Rows_ScanParams_Builder:
        return _rt.new_message(Rows_ScanParams_Builder, fields)
class Rows_ScanParams_Builder(Rows_ScanParams, _rt.StructBuilder): __slots__ = ()

class Rows_ScanResults(_rt.StructReader, size=(0, 3), id=0x8494db521a404eb7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Rows_ScanResults_Builder"
    keys: _rt.TextList = _rt.at(0)
    values: _rt.DataList = _rt.at(1)
    next: _rt.Text = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Rows_ScanResults_Fields]) -> Rows_ScanResults_Builder:
        return _rt.new_message(Rows_ScanResults_Builder, fields)
class Rows_ScanResults_Builder(Rows_ScanResults, _rt.StructBuilder):
    __slots__ = ()
    init_keys: _rt.InitList[str] = _rt.init("keys")
    init_values: _rt.InitList[memoryview] = _rt.init("values")
class Rows_ScanResults_Promise(_rt.PendingCall[Rows_ScanResults]): __slots__ = ()

class Rows(_rt.Client, id=0xc505b5d278718d64):
    """The stored rows of one run of a method, as they were at its start. Keys are encoded, and values never empty."""
    __slots__ = ()
    GetParams: _rt.TypeAlias = "Rows_GetParams"
    GetResults: _rt.TypeAlias = "Rows_GetResults"
    ScanParams: _rt.TypeAlias = "Rows_ScanParams"
    ScanResults: _rt.TypeAlias = "Rows_ScanResults"
    Server: _rt.TypeAlias = "Rows_Server"
    @_rt.method(0)
    def get(self, **params: _rt.Unpack[Rows_GetParams_Fields]) -> Rows_GetResults_Promise: ...
    @_rt.method(1)
    def scan(self, **params: _rt.Unpack[Rows_ScanParams_Fields]) -> Rows_ScanResults_Promise:
        """Return one page, in any order. `next` is the `after` of the following page, or empty at the end."""
        ...
class Rows_Server(_rt.Server, client=Rows):
    __slots__ = ()
    @_rt.abstractmethod
    async def get(
        self, *, key: str, context: _rt.CallContext,
    ) -> _rt.Returns[Rows_GetResults, Rows_GetResults_Fields]: ...
    @_rt.abstractmethod
    async def scan(
        self, *, prefix: str, after: str, limit: int, reverse: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Rows_ScanResults, Rows_ScanResults_Fields]: ...

class Turns_Outgoing(_rt.StructReader, size=(1, 5), id=0x98ce7b0890278e4f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Turns_Outgoing_Builder"
    grant: _rt.Text = _rt.at(0, doc="""The name of the capability that reaches the receiver.""")
    key: _rt.Text = _rt.at(1, doc="""Empty if that capability is a single key.""")
    method: _rt.Text = _rt.at(2)
    arguments: _rt.Data = _rt.at(3)
    delay: _rt.Float64 = _rt.at(0)
    label: _rt.Text = _rt.at(4)
    @staticmethod
    def new(**fields: _rt.Unpack[Turns_Outgoing_Fields]) -> Turns_Outgoing_Builder:
        return _rt.new_message(Turns_Outgoing_Builder, fields)
class Turns_Outgoing_Builder(Turns_Outgoing, _rt.StructBuilder): __slots__ = ()
class Turns_Outgoing_Promise(_rt.PendingCall[Turns_Outgoing]): __slots__ = ()

class Turns_RunParams(_rt.StructReader, size=(2, 6), id=0x8391c0accf564e48):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Turns_RunParams_Builder"
    key: _rt.Text = _rt.at(0)
    state: _rt.Data = _rt.at(1)
    last_event: _rt.UInt64 = _rt.at(0)
    method: _rt.Text = _rt.at(2)
    arguments: _rt.Data = _rt.at(3)
    idempotency_key: _rt.Text = _rt.at(4)
    has_key: _rt.Bool = _rt.at(64)
    is_read_only: _rt.Bool = _rt.at(65)
    is_detailed: _rt.Bool = _rt.at(66)
    is_message: _rt.Bool = _rt.at(67)
    stores_names: _rt.Bool = _rt.at(68)
    has_rows: _rt.Bool = _rt.at(69)
    rows: _rt.Interface[Rows, Rows_Server] = _rt.at(5)
    @staticmethod
    def new(**fields: _rt.Unpack[Turns_RunParams_Fields]) -> Turns_RunParams_Builder:
        return _rt.new_message(Turns_RunParams_Builder, fields)
class Turns_RunParams_Builder(Turns_RunParams, _rt.StructBuilder): __slots__ = ()

class Turns_RunResults(_rt.StructReader, size=(2, 7), id=0x924f5d326d045056):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Turns_RunResults_Builder"
    reply: _rt.Struct[Reply, Reply_Builder, Reply_Fields] = _rt.at(0)
    has_reply = _rt.has("reply")
    state: _rt.Data = _rt.at(1)
    is_deleted: _rt.Bool = _rt.at(0)
    kept_events: _rt.Int64 = _rt.at(1, default=-1)
    events: _rt.DataList = _rt.at(2)
    messages: _rt.StructList[Turns_Outgoing, Turns_Outgoing_Builder, Turns_Outgoing_Fields] = _rt.at(3)
    cancelled: _rt.TextList = _rt.at(4)
    is_as_loaded: _rt.Bool = _rt.at(1)
    is_spent: _rt.Bool = _rt.at(2)
    row_keys: _rt.TextList = _rt.at(5)
    row_values: _rt.DataList = _rt.at(6)
    @staticmethod
    def new(**fields: _rt.Unpack[Turns_RunResults_Fields]) -> Turns_RunResults_Builder:
        return _rt.new_message(Turns_RunResults_Builder, fields)
class Turns_RunResults_Builder(Turns_RunResults, _rt.StructBuilder):
    __slots__ = ()
    init_reply: _rt.InitStruct[Reply_Builder] = _rt.init("reply")
    init_events: _rt.InitList[memoryview] = _rt.init("events")
    init_messages: _rt.InitList[Turns_Outgoing_Builder] = _rt.init("messages")
    init_cancelled: _rt.InitList[str] = _rt.init("cancelled")
    init_row_keys: _rt.InitList[str] = _rt.init("row_keys")
    init_row_values: _rt.InitList[memoryview] = _rt.init("row_values")
class Turns_RunResults_Promise(_rt.PendingCall[Turns_RunResults]): __slots__ = ()

class Turns(_rt.Client, id=0x87a09816971b4958):
    """What a process of a class offers to its node. It has no state between two calls."""
    __slots__ = ()
    Outgoing: _rt.TypeAlias = "Turns_Outgoing"
    RunParams: _rt.TypeAlias = "Turns_RunParams"
    RunResults: _rt.TypeAlias = "Turns_RunResults"
    Server: _rt.TypeAlias = "Turns_Server"
    @_rt.method(0)
    def run(self, **params: _rt.Unpack[Turns_RunParams_Fields]) -> Turns_RunResults_Promise:
        """Call a method on the object with this state. An empty state is a new key's, or in the results, an unchanged
        one. `keptEvents` is negative unless the log is to be trimmed. With `isAsLoaded`, the method has left the
        state alone, which only has new attributes from the constructor, or was migrated. Without `storesNames`, the
        new state must be readable for nodes of 0.5.0. With `isSpent`, the process must not get another turn.
        `rows` is null without `hasRows`. An empty one of the `rowValues` deletes its row.
        """
        ...
class Turns_Server(_rt.Server, client=Turns):
    __slots__ = ()
    @_rt.abstractmethod
    async def run(
        self, *, key: str, state: memoryview, last_event: int, method: str, arguments: memoryview,
        idempotency_key: str, has_key: bool, is_read_only: bool, is_detailed: bool, is_message: bool,
        stores_names: bool, has_rows: bool, rows: Rows, context: _rt.CallContext,
    ) -> _rt.Returns[Turns_RunResults, Turns_RunResults_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Reply_Fields = _rt.TypedDict("Reply_Fields", {
        "result": "_rt.Bytes", "raised": "str", "message": "str", "traceback": "str",
    }, total=False)
    Request_Fields = _rt.TypedDict("Request_Fields", {
        "name": "str", "key": "str", "method": "str", "arguments": "_rt.Bytes", "id": "str", "stamp": "int",
        "attempt": "int", "is_repeated": "bool", "has_key": "bool", "is_detailed": "bool",
    }, total=False)
    Origin_Link_Fields = _rt.TypedDict("Origin_Link_Fields", {
        "record": "str", "change": "_rt.Bytes", "run": "str", "epoch": "int",
    }, total=False)
    Origin_Fields = _rt.TypedDict("Origin_Fields", {
        "claim": "str", "claim_version": "int", "run": "str", "epoch": "int", "depth": "int",
        "holders": "_rt.Iterable[str]", "timeout": "float",
        "links": "_rt.Iterable[Origin_Link | Origin_Link_Fields]", "stale_after": "int",
        "must_be_known": "bool", "keeps_error": "bool",
    }, total=False)
    Response_Fields = _rt.TypedDict("Response_Fields", {
        "status": "int", "reply": "Reply | Reply_Fields", "reason": "str", "time": "int", "receipts": "str",
        "effect": "int",
    }, total=False)
    Actors_Key_Fields = _rt.TypedDict("Actors_Key_Fields", {
        "key": "str", "state_bytes": "int", "events": "int",
    }, total=False)
    Actors_Message_Fields = _rt.TypedDict("Actors_Message_Fields", {
        "id": "str", "key": "str", "method": "str", "sender": "str", "label": "str", "due": "float",
        "attempts": "int", "error": "str", "has_failed": "bool", "is_failing": "bool", "arguments": "str",
        "run": "str", "is_alarm": "bool",
    }, total=False)
    Actors_CallParams_Fields = _rt.TypedDict("Actors_CallParams_Fields", {
        "request": "Request | Request_Fields | None",
    }, total=False)
    Actors_CallResults_Fields = _rt.TypedDict("Actors_CallResults_Fields", {
        "response": "Response | Response_Fields",
    }, total=False)
    Actors_EventsParams_Fields = _rt.TypedDict("Actors_EventsParams_Fields", {
        "name": "str | None", "key": "str | None", "after": "int", "wait": "bool",
    }, total=False)
    Actors_EventsResults_Fields = _rt.TypedDict("Actors_EventsResults_Fields", {
        "first": "int", "values": "_rt.Iterable[_rt.Bytes]",
    }, total=False)
    Actors_CreateParams_Fields = _rt.TypedDict("Actors_CreateParams_Fields", {
        "name": "str | None",
    }, total=False)
    Actors_PurgeParams_Fields = _rt.TypedDict("Actors_PurgeParams_Fields", {
        "name": "str | None",
    }, total=False)
    Actors_NamesResults_Fields = _rt.TypedDict("Actors_NamesResults_Fields", {
        "names": "_rt.Iterable[str]",
    }, total=False)
    Actors_KeysParams_Fields = _rt.TypedDict("Actors_KeysParams_Fields", {
        "name": "str | None", "after": "str | None", "prefix": "str | None", "limit": "int",
    }, total=False)
    Actors_KeysResults_Fields = _rt.TypedDict("Actors_KeysResults_Fields", {
        "keys": "_rt.Iterable[Actors_Key | Actors_Key_Fields]", "next": "str",
    }, total=False)
    Actors_MessagesParams_Fields = _rt.TypedDict("Actors_MessagesParams_Fields", {
        "name": "str | None", "after": "str | None",
    }, total=False)
    Actors_MessagesResults_Fields = _rt.TypedDict("Actors_MessagesResults_Fields", {
        "messages": "_rt.Iterable[Actors_Message | Actors_Message_Fields]", "next": "str",
    }, total=False)
    Actors_SettleParams_Fields = _rt.TypedDict("Actors_SettleParams_Fields", {
        "name": "str | None", "id": "str | None", "retry": "bool", "run": "str | None",
    }, total=False)
    Actors_SettleResults_Fields = _rt.TypedDict("Actors_SettleResults_Fields", {"found": "bool"}, total=False)
    Actors_ReportParams_Fields = _rt.TypedDict("Actors_ReportParams_Fields", {
        "account": "str | None", "name": "str | None", "key": "str | None",
    }, total=False)
    Actors_ReportResults_Fields = _rt.TypedDict("Actors_ReportResults_Fields", {"json": "str"}, total=False)
    Actors_ReleaseParams_Fields = _rt.TypedDict("Actors_ReleaseParams_Fields", {
        "receipts": "str | None",
    }, total=False)
    Actors_RestartParams_Fields = _rt.TypedDict("Actors_RestartParams_Fields", {
        "name": "str | None", "id": "str | None",
    }, total=False)
    Actors_RestartResults_Fields = _rt.TypedDict("Actors_RestartResults_Fields", {
        "found": "bool",
    }, total=False)
    Actors_OfParams_Fields = _rt.TypedDict("Actors_OfParams_Fields", {"account": "str | None"}, total=False)
    Actors_OfResults_Fields = _rt.TypedDict("Actors_OfResults_Fields", {
        "actors": "Actors | Actors_Server | None",
    }, total=False)
    ActorHost_CallParams_Fields = _rt.TypedDict("ActorHost_CallParams_Fields", {
        "request": "Request | Request_Fields | None", "origin": "Origin | Origin_Fields | None",
    }, total=False)
    ActorHost_CallResults_Fields = _rt.TypedDict("ActorHost_CallResults_Fields", {
        "response": "Response | Response_Fields",
    }, total=False)
    Rows_GetParams_Fields = _rt.TypedDict("Rows_GetParams_Fields", {"key": "str | None"}, total=False)
    Rows_GetResults_Fields = _rt.TypedDict("Rows_GetResults_Fields", {"value": "_rt.Bytes"}, total=False)
    Rows_ScanParams_Fields = _rt.TypedDict("Rows_ScanParams_Fields", {
        "prefix": "str | None", "after": "str | None", "limit": "int", "reverse": "bool",
    }, total=False)
    Rows_ScanResults_Fields = _rt.TypedDict("Rows_ScanResults_Fields", {
        "keys": "_rt.Iterable[str]", "values": "_rt.Iterable[_rt.Bytes]", "next": "str",
    }, total=False)
    Turns_Outgoing_Fields = _rt.TypedDict("Turns_Outgoing_Fields", {
        "grant": "str", "key": "str", "method": "str", "arguments": "_rt.Bytes", "delay": "float",
        "label": "str",
    }, total=False)
    Turns_RunParams_Fields = _rt.TypedDict("Turns_RunParams_Fields", {
        "key": "str | None", "state": "_rt.Bytes | None", "last_event": "int", "method": "str | None",
        "arguments": "_rt.Bytes | None", "idempotency_key": "str | None", "has_key": "bool",
        "is_read_only": "bool", "is_detailed": "bool", "is_message": "bool", "stores_names": "bool",
        "has_rows": "bool", "rows": "Rows | Rows_Server | None",
    }, total=False)
    Turns_RunResults_Fields = _rt.TypedDict("Turns_RunResults_Fields", {
        "reply": "Reply | Reply_Fields", "state": "_rt.Bytes", "is_deleted": "bool", "kept_events": "int",
        "events": "_rt.Iterable[_rt.Bytes]",
        "messages": "_rt.Iterable[Turns_Outgoing | Turns_Outgoing_Fields]", "cancelled": "_rt.Iterable[str]",
        "is_as_loaded": "bool", "is_spent": "bool", "row_keys": "_rt.Iterable[str]",
        "row_values": "_rt.Iterable[_rt.Bytes]",
    }, total=False)
