"""Generated from cluster.capnp by `python -m wetware.capnp.generate`; do not edit.

Cluster membership.

Wire-compatible with cluster.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
are the same.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xfcf6ac08e448a6ac

class Signer_SignParams(_rt.StructReader, size=(0, 1), id=0xb2250c16d3064727):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Signer_SignParams_Builder"
    challenge: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Signer_SignParams_Fields]) -> Signer_SignParams_Builder:
        return _rt.new_message(Signer_SignParams_Builder, fields)
class Signer_SignParams_Builder(Signer_SignParams, _rt.StructBuilder): __slots__ = ()

class Signer_SignResults(_rt.StructReader, size=(1, 2), id=0xf00b0072c6dcfae7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Signer_SignResults_Builder"
    signed: _rt.Data = _rt.at(0)
    sends_dial_key: _rt.Bool = _rt.at(0)
    release: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Signer_SignResults_Fields]) -> Signer_SignResults_Builder:
        return _rt.new_message(Signer_SignResults_Builder, fields)
class Signer_SignResults_Builder(Signer_SignResults, _rt.StructBuilder): __slots__ = ()
class Signer_SignResults_Promise(_rt.PendingCall[Signer_SignResults]): __slots__ = ()

class Signer(_rt.Client, id=0xf1f2e144cec1f2bc):
    __slots__ = ()
    SignParams: _rt.TypeAlias = "Signer_SignParams"
    SignResults: _rt.TypeAlias = "Signer_SignResults"
    Server: _rt.TypeAlias = "Signer_Server"
    @_rt.method(0)
    def sign(self, **params: _rt.Unpack[Signer_SignParams_Fields]) -> Signer_SignResults_Promise:
        """Set `sendsDialKey`. Otherwise a node of 0.5.0 counts every `dialPeer` on this connection as yours, even one
        that you forward for a program. `release` is the client's version of wetware, such as "0.6"; empty before that.
        """
        ...
class Signer_Server(_rt.Server, client=Signer):
    __slots__ = ()
    @_rt.abstractmethod
    async def sign(
        self, *, challenge: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Signer_SignResults, Signer_SignResults_Fields]: ...

class Heartbeat(_rt.StructReader, size=(4, 3), id=0xa97471079836f720):
    """The record that each node publishes periodically."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Heartbeat_Builder"
    ttl: _rt.UInt32 = _rt.at(0, doc="""Milliseconds until the heartbeat expires.""")
    server: _rt.UInt64 = _rt.at(1, doc="""A random number, chosen each time the node starts.""")
    host: _rt.Text = _rt.at(0)
    meta: _rt.TextList = _rt.at(1, doc=""""key=value", split at the first "=".""")
    epoch: _rt.UInt64 = _rt.at(2, doc="""The boot epoch, which increases each time the node with this key starts.""")
    seq: _rt.UInt64 = _rt.at(3, doc="""The sequence number within an epoch.""")
    lag: _rt.UInt8 = _rt.at(4, doc="""How overloaded the node reports itself to be. Peers multiply their timeouts for it by 1 + lag.""")
    reach: _rt.UInt8 = _rt.at(5, doc="""Whether other nodes can dial this one. 0: not reported, 1: not known yet, 2: yes, 3: no.""")
    relays: _rt.DataList = _rt.at(2, doc="""The peer ids of up to two members through which the node can be reached.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Heartbeat_Fields]) -> Heartbeat_Builder:
        return _rt.new_message(Heartbeat_Builder, fields)
class Heartbeat_Builder(Heartbeat, _rt.StructBuilder):
    __slots__ = ()
    init_meta: _rt.InitList[str] = _rt.init("meta")
    init_relays: _rt.InitList[memoryview] = _rt.init("relays")
class Heartbeat_Promise(_rt.PendingCall[Heartbeat]): __slots__ = ()

class View_Handler_RecvParams(_rt.StructReader, size=(0, 1), id=0x8eb96dceb6a99ebd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_Handler_RecvParams_Builder"
    record: _rt.Struct[View_Record, View_Record_Builder, View_Record_Fields] = _rt.at(0)
    has_record = _rt.has("record")
    @staticmethod
    def new(**fields: _rt.Unpack[View_Handler_RecvParams_Fields]) -> View_Handler_RecvParams_Builder:
        return _rt.new_message(View_Handler_RecvParams_Builder, fields)
class View_Handler_RecvParams_Builder(View_Handler_RecvParams, _rt.StructBuilder):
    __slots__ = ()
    init_record: _rt.InitStruct[View_Record_Builder] = _rt.init("record")

class View_Handler(_rt.Client, id=0xee93a663b2a23c03, name="Handler"):
    __slots__ = ()
    RecvParams: _rt.TypeAlias = "View_Handler_RecvParams"
    Server: _rt.TypeAlias = "View_Handler_Server"
    @_rt.method(0)
    def recv(self, **params: _rt.Unpack[View_Handler_RecvParams_Fields]) -> _rt.Awaitable[None]: ...
class View_Handler_Server(_rt.Server, client=View_Handler):
    __slots__ = ()
    @_rt.abstractmethod
    async def recv(self, *, record: View_Record, context: _rt.CallContext) -> None: ...

class View_Selector(_rt.StructReader, size=(1, 1), id=0xb2029ff7b712d18a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_Selector_Builder"
    which: _rt.Which[_rt.Literal["all", "match", "from_", "unknown"]] = _rt.at(0)
    all: _rt.VoidMember = _rt.at(0, 0)
    match: _rt.Struct[View_Index, View_Index_Builder, View_Index_Fields] = _rt.at(0, 1)
    has_match = _rt.has("match")
    from_: _rt.Struct[View_Index, View_Index_Builder, View_Index_Fields] = _rt.at(0, 2)
    has_from_ = _rt.has("from_")
    @staticmethod
    def new(**fields: _rt.Unpack[View_Selector_Fields]) -> View_Selector_Builder:
        return _rt.new_message(View_Selector_Builder, fields)
class View_Selector_Builder(View_Selector, _rt.StructBuilder):
    __slots__ = ()
    init_match: _rt.InitStruct[View_Index_Builder] = _rt.init("match")
    init_from_: _rt.InitStruct[View_Index_Builder] = _rt.init("from_")
class View_Selector_Promise(_rt.PendingCall[View_Selector]): __slots__ = ()

class View_Constraint(_rt.StructReader, size=(2, 1), id=0xab133d2062f6cc53):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_Constraint_Builder"
    which: _rt.Which[_rt.Literal["limit", "to", "unknown"]] = _rt.at(4)
    limit: _rt.UInt64 = _rt.at(0, 0)
    to: _rt.Struct[View_Index, View_Index_Builder, View_Index_Fields] = _rt.at(0, 1)
    has_to = _rt.has("to")
    @staticmethod
    def new(**fields: _rt.Unpack[View_Constraint_Fields]) -> View_Constraint_Builder:
        return _rt.new_message(View_Constraint_Builder, fields)
class View_Constraint_Builder(View_Constraint, _rt.StructBuilder):
    __slots__ = ()
    init_to: _rt.InitStruct[View_Index_Builder] = _rt.init("to")
class View_Constraint_Promise(_rt.PendingCall[View_Constraint]): __slots__ = ()

class View_Index(_rt.StructReader, size=(1, 1), id=0xcc2d04cc26d4f6a5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_Index_Builder"
    which: _rt.Which[_rt.Literal["peer", "server", "host", "meta", "unknown"]] = _rt.at(1)
    prefix: _rt.Bool = _rt.at(0)
    peer: _rt.Text = _rt.at(0, 0)
    server: _rt.Data = _rt.at(0, 1)
    host: _rt.Text = _rt.at(0, 2)
    meta: _rt.Text = _rt.at(0, 3)
    @staticmethod
    def new(**fields: _rt.Unpack[View_Index_Fields]) -> View_Index_Builder:
        return _rt.new_message(View_Index_Builder, fields)
class View_Index_Builder(View_Index, _rt.StructBuilder): __slots__ = ()
class View_Index_Promise(_rt.PendingCall[View_Index]): __slots__ = ()

class View_Record(_rt.StructReader, size=(2, 2), id=0xcdcf42beb2537d20):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_Record_Builder"
    peer: _rt.Text = _rt.at(0)
    server: _rt.UInt64 = _rt.at(0)
    seq: _rt.UInt64 = _rt.at(1)
    heartbeat: _rt.Struct[Heartbeat, Heartbeat_Builder, Heartbeat_Fields] = _rt.at(1)
    has_heartbeat = _rt.has("heartbeat")
    @staticmethod
    def new(**fields: _rt.Unpack[View_Record_Fields]) -> View_Record_Builder:
        return _rt.new_message(View_Record_Builder, fields)
class View_Record_Builder(View_Record, _rt.StructBuilder):
    __slots__ = ()
    init_heartbeat: _rt.InitStruct[Heartbeat_Builder] = _rt.init("heartbeat")
class View_Record_Promise(_rt.PendingCall[View_Record]): __slots__ = ()

class View_MaybeRecord(_rt.StructReader, size=(1, 1), id=0xd6a4f298bc0e2304):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_MaybeRecord_Builder"
    which: _rt.Which[_rt.Literal["nothing", "just", "unknown"]] = _rt.at(0)
    nothing: _rt.VoidMember = _rt.at(0, 0)
    just: _rt.Struct[View_Record, View_Record_Builder, View_Record_Fields] = _rt.at(0, 1)
    has_just = _rt.has("just")
    @staticmethod
    def new(**fields: _rt.Unpack[View_MaybeRecord_Fields]) -> View_MaybeRecord_Builder:
        return _rt.new_message(View_MaybeRecord_Builder, fields)
class View_MaybeRecord_Builder(View_MaybeRecord, _rt.StructBuilder):
    __slots__ = ()
    init_just: _rt.InitStruct[View_Record_Builder] = _rt.init("just")
class View_MaybeRecord_Promise(_rt.PendingCall[View_MaybeRecord]): __slots__ = ()

class View_LookupParams(_rt.StructReader, size=(0, 2), id=0xd929e054f82b286c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_LookupParams_Builder"
    selector: _rt.Struct[View_Selector, View_Selector_Builder, View_Selector_Fields] = _rt.at(0)
    has_selector = _rt.has("selector")
    constraints: _rt.StructList[View_Constraint, View_Constraint_Builder, View_Constraint_Fields] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[View_LookupParams_Fields]) -> View_LookupParams_Builder:
        return _rt.new_message(View_LookupParams_Builder, fields)
class View_LookupParams_Builder(View_LookupParams, _rt.StructBuilder):
    __slots__ = ()
    init_selector: _rt.InitStruct[View_Selector_Builder] = _rt.init("selector")
    init_constraints: _rt.InitList[View_Constraint_Builder] = _rt.init("constraints")

class View_LookupResults(_rt.StructReader, size=(0, 1), id=0xe6df611247a8fc13):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_LookupResults_Builder"
    result: _rt.Struct[View_MaybeRecord, View_MaybeRecord_Builder, View_MaybeRecord_Fields] = _rt.at(0)
    has_result = _rt.has("result")
    @staticmethod
    def new(**fields: _rt.Unpack[View_LookupResults_Fields]) -> View_LookupResults_Builder:
        return _rt.new_message(View_LookupResults_Builder, fields)
class View_LookupResults_Builder(View_LookupResults, _rt.StructBuilder):
    __slots__ = ()
    init_result: _rt.InitStruct[View_MaybeRecord_Builder] = _rt.init("result")
class View_LookupResults_Promise(_rt.PendingCall[View_LookupResults]): __slots__ = ()

class View_IterParams(_rt.StructReader, size=(0, 3), id=0xf495a555c9344000):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_IterParams_Builder"
    handler: _rt.Interface[View_Handler, View_Handler_Server] = _rt.at(0)
    selector: _rt.Struct[View_Selector, View_Selector_Builder, View_Selector_Fields] = _rt.at(1)
    has_selector = _rt.has("selector")
    constraints: _rt.StructList[View_Constraint, View_Constraint_Builder, View_Constraint_Fields] = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[View_IterParams_Fields]) -> View_IterParams_Builder:
        return _rt.new_message(View_IterParams_Builder, fields)
class View_IterParams_Builder(View_IterParams, _rt.StructBuilder):
    __slots__ = ()
    init_selector: _rt.InitStruct[View_Selector_Builder] = _rt.init("selector")
    init_constraints: _rt.InitList[View_Constraint_Builder] = _rt.init("constraints")

class View_IterResults(_rt.StructReader, size=(1, 0), id=0xe54acc44b61fd7ef):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_IterResults_Builder"
    restricts_nodes: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[View_IterResults_Fields]) -> View_IterResults_Builder:
        return _rt.new_message(View_IterResults_Builder, fields)
class View_IterResults_Builder(View_IterResults, _rt.StructBuilder): __slots__ = ()
class View_IterResults_Promise(_rt.PendingCall[View_IterResults]): __slots__ = ()

class View_ReverseResults(_rt.StructReader, size=(0, 1), id=0xcc7efefbb528cd6c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_ReverseResults_Builder"
    view: _rt.Interface[View, View_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[View_ReverseResults_Fields]) -> View_ReverseResults_Builder:
        return _rt.new_message(View_ReverseResults_Builder, fields)
class View_ReverseResults_Builder(View_ReverseResults, _rt.StructBuilder): __slots__ = ()
class View_ReverseResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    view: _rt.Pipelined[View] = _rt.pipelined(0)
class View_ReverseResults_Promise(View_ReverseResults_Pipeline, _rt.PendingCall[View_ReverseResults]): __slots__ = ()

class View_SnapshotResults(_rt.StructReader, size=(0, 1), id=0xbd86f813590d15f1):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_SnapshotResults_Builder"
    view: _rt.Interface[View, View_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[View_SnapshotResults_Fields]) -> View_SnapshotResults_Builder:
        return _rt.new_message(View_SnapshotResults_Builder, fields)
class View_SnapshotResults_Builder(View_SnapshotResults, _rt.StructBuilder): __slots__ = ()
class View_SnapshotResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    view: _rt.Pipelined[View] = _rt.pipelined(0)
class View_SnapshotResults_Promise(View_SnapshotResults_Pipeline, _rt.PendingCall[View_SnapshotResults]): __slots__ = ()

class View_UnacceptedResults(_rt.StructReader, size=(0, 1), id=0xccedc640b679a858):
    __slots__ = ()
    Builder: _rt.TypeAlias = "View_UnacceptedResults_Builder"
    view: _rt.Interface[View, View_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[View_UnacceptedResults_Fields]) -> View_UnacceptedResults_Builder:
        return _rt.new_message(View_UnacceptedResults_Builder, fields)
class View_UnacceptedResults_Builder(View_UnacceptedResults, _rt.StructBuilder): __slots__ = ()
class View_UnacceptedResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    view: _rt.Pipelined[View] = _rt.pipelined(0)
class View_UnacceptedResults_Promise(View_UnacceptedResults_Pipeline, _rt.PendingCall[View_UnacceptedResults]): __slots__ = ()

class View(_rt.Client, id=0x8a1df0335afc249a):
    """One node's routing table. Each call sees a consistent state.

    From revision 5 on, it lists only the node itself and the members to which its policy grants `peering`.
    """
    __slots__ = ()
    Handler: _rt.TypeAlias = "View_Handler"
    Selector: _rt.TypeAlias = "View_Selector"
    Constraint: _rt.TypeAlias = "View_Constraint"
    Index: _rt.TypeAlias = "View_Index"
    Record: _rt.TypeAlias = "View_Record"
    MaybeRecord: _rt.TypeAlias = "View_MaybeRecord"
    LookupParams: _rt.TypeAlias = "View_LookupParams"
    LookupResults: _rt.TypeAlias = "View_LookupResults"
    IterParams: _rt.TypeAlias = "View_IterParams"
    IterResults: _rt.TypeAlias = "View_IterResults"
    ReverseParams: _rt.TypeAlias = "_rt.Empty"
    ReverseResults: _rt.TypeAlias = "View_ReverseResults"
    SnapshotParams: _rt.TypeAlias = "_rt.Empty"
    SnapshotResults: _rt.TypeAlias = "View_SnapshotResults"
    UnacceptedParams: _rt.TypeAlias = "_rt.Empty"
    UnacceptedResults: _rt.TypeAlias = "View_UnacceptedResults"
    Server: _rt.TypeAlias = "View_Server"
    @_rt.method(0)
    def lookup(self, **params: _rt.Unpack[View_LookupParams_Fields]) -> View_LookupResults_Promise: ...
    @_rt.method(1)
    def iter(self, **params: _rt.Unpack[View_IterParams_Fields]) -> View_IterResults_Promise:
        """The result is the current value of `Session.local.restrictsNodes`."""
        ...
    @_rt.method(2)
    def reverse(self) -> View_ReverseResults_Promise:
        """Return a view in descending order."""
        ...
    @_rt.method(3)
    def snapshot(self) -> View_SnapshotResults_Promise:
        """Return an immutable view of the table's current state."""
        ...
    @_rt.method(4)
    def unaccepted(self) -> View_UnacceptedResults_Promise:
        """Return a view of the members that the policy does not accept as nodes. Never send work to them."""
        ...
class View_Server(_rt.Server, client=View):
    __slots__ = ()
    @_rt.abstractmethod
    async def lookup(
        self, *, selector: View_Selector, constraints: _rt.ListReader[View_Constraint],
        context: _rt.CallContext,
    ) -> _rt.Returns[View_LookupResults, View_LookupResults_Fields]: ...
    @_rt.abstractmethod
    async def iter(
        self, *, handler: View_Handler, selector: View_Selector, constraints: _rt.ListReader[View_Constraint],
        context: _rt.CallContext,
    ) -> _rt.Returns[View_IterResults, View_IterResults_Fields]: ...
    @_rt.abstractmethod
    async def reverse(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[View_ReverseResults, View_ReverseResults_Fields]: ...
    @_rt.abstractmethod
    async def snapshot(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[View_SnapshotResults, View_SnapshotResults_Fields]: ...
    @_rt.abstractmethod
    async def unaccepted(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[View_UnacceptedResults, View_UnacceptedResults_Fields]: ...

class Challenge(_rt.StructReader, size=(0, 5), id=0xde8dab6bc3e08ed4):
    """The data that an account signs to log in. It is bound to the secure channel and to both endpoints."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Challenge_Builder"
    nonce: _rt.Data = _rt.at(0, doc="""16 random bytes, used for this login only.""")
    server: _rt.Data = _rt.at(1, doc="""The peer id of the node that issues the challenge.""")
    client: _rt.Data = _rt.at(2, doc="""The peer id at the other end of the channel.""")
    server_key: _rt.Data = _rt.at(3, doc="""The SHA-256 hash of the public key (as SubjectPublicKeyInfo) that authenticated the node's end of the
    channel.
    """)
    client_key: _rt.Data = _rt.at(4, doc="""The corresponding hash for the client's end.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Challenge_Fields]) -> Challenge_Builder:
        return _rt.new_message(Challenge_Builder, fields)
class Challenge_Builder(Challenge, _rt.StructBuilder): __slots__ = ()
class Challenge_Promise(_rt.PendingCall[Challenge]): __slots__ = ()

class Obituary(_rt.StructReader, size=(2, 1), id=0x8f4e577404ef3187):
    """An observer's statement that it has not heard from a node since this heartbeat."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Obituary_Builder"
    peer: _rt.Data = _rt.at(0)
    epoch: _rt.UInt64 = _rt.at(0)
    seq: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Obituary_Fields]) -> Obituary_Builder:
        return _rt.new_message(Obituary_Builder, fields)
class Obituary_Builder(Obituary, _rt.StructBuilder): __slots__ = ()
class Obituary_Promise(_rt.PendingCall[Obituary]): __slots__ = ()

class Gossip_News(_rt.StructReader, size=(1, 2), id=0xc07c575bb33963c2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gossip_News_Builder"
    beats: _rt.StructList[Gossip_Beat, Gossip_Beat_Builder, Gossip_Beat_Fields] = _rt.at(0)
    obituaries: _rt.DataList = _rt.at(1, doc="""Signed envelopes, each containing an `Obituary`.""")
    spread: _rt.Bool = _rt.at(0, doc="""Whether the receiver should forward the items that are new to it.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Gossip_News_Fields]) -> Gossip_News_Builder:
        return _rt.new_message(Gossip_News_Builder, fields)
class Gossip_News_Builder(Gossip_News, _rt.StructBuilder):
    __slots__ = ()
    init_beats: _rt.InitList[Gossip_Beat_Builder] = _rt.init("beats")
    init_obituaries: _rt.InitList[memoryview] = _rt.init("obituaries")
class Gossip_News_Promise(_rt.PendingCall[Gossip_News]): __slots__ = ()

class Gossip_Beat(_rt.StructReader, size=(1, 1), id=0xe89fcc4669630e7e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gossip_Beat_Builder"
    signed: _rt.Data = _rt.at(0, doc="""The signed envelope of a `Heartbeat`.""")
    age: _rt.UInt32 = _rt.at(0, doc="""The sender's estimate of the heartbeat's age, in milliseconds.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Gossip_Beat_Fields]) -> Gossip_Beat_Builder:
        return _rt.new_message(Gossip_Beat_Builder, fields)
class Gossip_Beat_Builder(Gossip_Beat, _rt.StructBuilder): __slots__ = ()
class Gossip_Beat_Promise(_rt.PendingCall[Gossip_Beat]): __slots__ = ()

class Gossip_Probe(_rt.StructReader, size=(2, 2), id=0xc7d3a2df34cdc93f):
    """Requests a heartbeat of `peer` that is newer than `epoch` and `seq`, on behalf of `origin`."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gossip_Probe_Builder"
    peer: _rt.Data = _rt.at(0)
    epoch: _rt.UInt64 = _rt.at(0)
    seq: _rt.UInt64 = _rt.at(1)
    origin: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Gossip_Probe_Fields]) -> Gossip_Probe_Builder:
        return _rt.new_message(Gossip_Probe_Builder, fields)
class Gossip_Probe_Builder(Gossip_Probe, _rt.StructBuilder): __slots__ = ()
class Gossip_Probe_Promise(_rt.PendingCall[Gossip_Probe]): __slots__ = ()

class Gossip_Digest(_rt.StructReader, size=(0, 1), id=0xa9bf3c20a88c7ed5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gossip_Digest_Builder"
    buckets: _rt.UInt64List = _rt.at(0, doc="""For each bucket of the key space, a hash of its members (peer and epoch).""")
    @staticmethod
    def new(**fields: _rt.Unpack[Gossip_Digest_Fields]) -> Gossip_Digest_Builder:
        return _rt.new_message(Gossip_Digest_Builder, fields)
class Gossip_Digest_Builder(Gossip_Digest, _rt.StructBuilder):
    __slots__ = ()
    init_buckets: _rt.InitList[int] = _rt.init("buckets")
class Gossip_Digest_Promise(_rt.PendingCall[Gossip_Digest]): __slots__ = ()

class Gossip_Known(_rt.StructReader, size=(1, 2), id=0xfbea9272820fc73c):
    """The members of the buckets in which two digests differ."""
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gossip_Known_Builder"
    buckets: _rt.UInt16List = _rt.at(0)
    members: _rt.StructList[Gossip_Member, Gossip_Member_Builder, Gossip_Member_Fields] = _rt.at(1)
    reply: _rt.Bool = _rt.at(0, doc="""True if this is a reply to another `Known`, and so needs no reply itself.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Gossip_Known_Fields]) -> Gossip_Known_Builder:
        return _rt.new_message(Gossip_Known_Builder, fields)
class Gossip_Known_Builder(Gossip_Known, _rt.StructBuilder):
    __slots__ = ()
    init_buckets: _rt.InitList[int] = _rt.init("buckets")
    init_members: _rt.InitList[Gossip_Member_Builder] = _rt.init("members")
class Gossip_Known_Promise(_rt.PendingCall[Gossip_Known]): __slots__ = ()

class Gossip_Member(_rt.StructReader, size=(1, 1), id=0xb11e1dcfd608bcfd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Gossip_Member_Builder"
    peer: _rt.Data = _rt.at(0)
    epoch: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Gossip_Member_Fields]) -> Gossip_Member_Builder:
        return _rt.new_message(Gossip_Member_Builder, fields)
class Gossip_Member_Builder(Gossip_Member, _rt.StructBuilder): __slots__ = ()
class Gossip_Member_Promise(_rt.PendingCall[Gossip_Member]): __slots__ = ()

class Gossip(_rt.StructReader, size=(1, 2), id=0xcc65176c16f4a76c):
    """A membership message between nodes."""
    __slots__ = ()
    News: _rt.TypeAlias = "Gossip_News"
    Beat: _rt.TypeAlias = "Gossip_Beat"
    Probe: _rt.TypeAlias = "Gossip_Probe"
    Digest: _rt.TypeAlias = "Gossip_Digest"
    Known: _rt.TypeAlias = "Gossip_Known"
    Member: _rt.TypeAlias = "Gossip_Member"
    Builder: _rt.TypeAlias = "Gossip_Builder"
    which: _rt.Which[_rt.Literal["news", "probe", "digest", "known", "unknown"]] = _rt.at(0)
    sender: _rt.Data = _rt.at(0, doc="""The peer id of the sending node.""")
    news: _rt.Struct[Gossip_News, Gossip_News_Builder, Gossip_News_Fields] = _rt.at(1, 0)
    has_news = _rt.has("news")
    probe: _rt.Struct[Gossip_Probe, Gossip_Probe_Builder, Gossip_Probe_Fields] = _rt.at(1, 1)
    has_probe = _rt.has("probe")
    digest: _rt.Struct[Gossip_Digest, Gossip_Digest_Builder, Gossip_Digest_Fields] = _rt.at(1, 2)
    has_digest = _rt.has("digest")
    known: _rt.Struct[Gossip_Known, Gossip_Known_Builder, Gossip_Known_Fields] = _rt.at(1, 3)
    has_known = _rt.has("known")
    @staticmethod
    def new(**fields: _rt.Unpack[Gossip_Fields]) -> Gossip_Builder:
        return _rt.new_message(Gossip_Builder, fields)
class Gossip_Builder(Gossip, _rt.StructBuilder):
    __slots__ = ()
    init_news: _rt.InitStruct[Gossip_News_Builder] = _rt.init("news")
    init_probe: _rt.InitStruct[Gossip_Probe_Builder] = _rt.init("probe")
    init_digest: _rt.InitStruct[Gossip_Digest_Builder] = _rt.init("digest")
    init_known: _rt.InitStruct[Gossip_Known_Builder] = _rt.init("known")
class Gossip_Promise(_rt.PendingCall[Gossip]): __slots__ = ()

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Signer_SignParams_Fields = _rt.TypedDict("Signer_SignParams_Fields", {
        "challenge": "_rt.Bytes | None",
    }, total=False)
    Signer_SignResults_Fields = _rt.TypedDict("Signer_SignResults_Fields", {
        "signed": "_rt.Bytes", "sends_dial_key": "bool", "release": "str",
    }, total=False)
    Heartbeat_Fields = _rt.TypedDict("Heartbeat_Fields", {
        "ttl": "int", "server": "int", "host": "str", "meta": "_rt.Iterable[str]", "epoch": "int",
        "seq": "int", "lag": "int", "reach": "int", "relays": "_rt.Iterable[_rt.Bytes]",
    }, total=False)
    View_Handler_RecvParams_Fields = _rt.TypedDict("View_Handler_RecvParams_Fields", {
        "record": "View_Record | View_Record_Fields | None",
    }, total=False)
    View_Selector_Fields = _rt.TypedDict("View_Selector_Fields", {
        "all": "bool", "match": "View_Index | View_Index_Fields", "from_": "View_Index | View_Index_Fields",
    }, total=False)
    View_Constraint_Fields = _rt.TypedDict("View_Constraint_Fields", {
        "limit": "int", "to": "View_Index | View_Index_Fields",
    }, total=False)
    View_Index_Fields = _rt.TypedDict("View_Index_Fields", {
        "prefix": "bool", "peer": "str", "server": "_rt.Bytes", "host": "str", "meta": "str",
    }, total=False)
    View_Record_Fields = _rt.TypedDict("View_Record_Fields", {
        "peer": "str", "server": "int", "seq": "int", "heartbeat": "Heartbeat | Heartbeat_Fields",
    }, total=False)
    View_MaybeRecord_Fields = _rt.TypedDict("View_MaybeRecord_Fields", {
        "nothing": "bool", "just": "View_Record | View_Record_Fields",
    }, total=False)
    View_LookupParams_Fields = _rt.TypedDict("View_LookupParams_Fields", {
        "selector": "View_Selector | View_Selector_Fields | None",
        "constraints": "_rt.Iterable[View_Constraint | View_Constraint_Fields] | None",
    }, total=False)
    View_LookupResults_Fields = _rt.TypedDict("View_LookupResults_Fields", {
        "result": "View_MaybeRecord | View_MaybeRecord_Fields",
    }, total=False)
    View_IterParams_Fields = _rt.TypedDict("View_IterParams_Fields", {
        "handler": "View_Handler | View_Handler_Server | None",
        "selector": "View_Selector | View_Selector_Fields | None",
        "constraints": "_rt.Iterable[View_Constraint | View_Constraint_Fields] | None",
    }, total=False)
    View_IterResults_Fields = _rt.TypedDict("View_IterResults_Fields", {
        "restricts_nodes": "bool",
    }, total=False)
    View_ReverseResults_Fields = _rt.TypedDict("View_ReverseResults_Fields", {
        "view": "View | View_Server | None",
    }, total=False)
    View_SnapshotResults_Fields = _rt.TypedDict("View_SnapshotResults_Fields", {
        "view": "View | View_Server | None",
    }, total=False)
    View_UnacceptedResults_Fields = _rt.TypedDict("View_UnacceptedResults_Fields", {
        "view": "View | View_Server | None",
    }, total=False)
    Challenge_Fields = _rt.TypedDict("Challenge_Fields", {
        "nonce": "_rt.Bytes", "server": "_rt.Bytes", "client": "_rt.Bytes", "server_key": "_rt.Bytes",
        "client_key": "_rt.Bytes",
    }, total=False)
    Obituary_Fields = _rt.TypedDict("Obituary_Fields", {
        "peer": "_rt.Bytes", "epoch": "int", "seq": "int",
    }, total=False)
    Gossip_News_Fields = _rt.TypedDict("Gossip_News_Fields", {
        "beats": "_rt.Iterable[Gossip_Beat | Gossip_Beat_Fields]", "obituaries": "_rt.Iterable[_rt.Bytes]",
        "spread": "bool",
    }, total=False)
    Gossip_Beat_Fields = _rt.TypedDict("Gossip_Beat_Fields", {
        "signed": "_rt.Bytes", "age": "int",
    }, total=False)
    Gossip_Probe_Fields = _rt.TypedDict("Gossip_Probe_Fields", {
        "peer": "_rt.Bytes", "epoch": "int", "seq": "int", "origin": "_rt.Bytes",
    }, total=False)
    Gossip_Digest_Fields = _rt.TypedDict("Gossip_Digest_Fields", {
        "buckets": "_rt.Iterable[int]",
    }, total=False)
    Gossip_Known_Fields = _rt.TypedDict("Gossip_Known_Fields", {
        "buckets": "_rt.Iterable[int]", "members": "_rt.Iterable[Gossip_Member | Gossip_Member_Fields]",
        "reply": "bool",
    }, total=False)
    Gossip_Member_Fields = _rt.TypedDict("Gossip_Member_Fields", {
        "peer": "_rt.Bytes", "epoch": "int",
    }, total=False)
    Gossip_Fields = _rt.TypedDict("Gossip_Fields", {
        "sender": "_rt.Bytes", "news": "Gossip_News | Gossip_News_Fields",
        "probe": "Gossip_Probe | Gossip_Probe_Fields", "digest": "Gossip_Digest | Gossip_Digest_Fields",
        "known": "Gossip_Known | Gossip_Known_Fields",
    }, total=False)
