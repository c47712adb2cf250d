"""Generated from store.capnp by `python -m wetware.capnp.generate`; do not edit.

The cluster's key-value store, with versions, transactions, watches and leases.

A key is 1 to 1,024 bytes of text. Each change increments the store's revision. An item's version is the
revision of its last write.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd5f1c3a08e6b4927

class Store_GetParams(_rt.StructReader, size=(0, 1), id=0xe1c24a163710a690):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_GetParams_Builder"
    keys: _rt.TextList = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_GetParams_Fields]) -> Store_GetParams_Builder:
        return _rt.new_message(Store_GetParams_Builder, fields)
class Store_GetParams_Builder(Store_GetParams, _rt.StructBuilder):
    __slots__ = ()
    init_keys: _rt.InitList[str] = _rt.init("keys")

class Store_GetResults(_rt.StructReader, size=(1, 1), id=0xbe7186c0961cca44):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_GetResults_Builder"
    items: _rt.StructList[Item, Item_Builder, Item_Fields] = _rt.at(0)
    revision: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_GetResults_Fields]) -> Store_GetResults_Builder:
        return _rt.new_message(Store_GetResults_Builder, fields)
class Store_GetResults_Builder(Store_GetResults, _rt.StructBuilder):
    __slots__ = ()
    init_items: _rt.InitList[Item_Builder] = _rt.init("items")
class Store_GetResults_Promise(_rt.PendingCall[Store_GetResults]): __slots__ = ()

class Store_ListParams(_rt.StructReader, size=(2, 2), id=0xdb6287fd48392d83):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_ListParams_Builder"
    prefix: _rt.Text = _rt.at(0)
    after: _rt.Text = _rt.at(1)
    limit: _rt.UInt32 = _rt.at(0)
    since: _rt.UInt64 = _rt.at(1)
    keys_only: _rt.Bool = _rt.at(32)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_ListParams_Fields]) -> Store_ListParams_Builder:
        return _rt.new_message(Store_ListParams_Builder, fields)
class Store_ListParams_Builder(Store_ListParams, _rt.StructBuilder): __slots__ = ()

class Store_ListResults(_rt.StructReader, size=(2, 1), id=0xd48f3ae73a2b797e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_ListResults_Builder"
    items: _rt.StructList[Item, Item_Builder, Item_Fields] = _rt.at(0)
    more: _rt.Bool = _rt.at(0)
    revision: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_ListResults_Fields]) -> Store_ListResults_Builder:
        return _rt.new_message(Store_ListResults_Builder, fields)
class Store_ListResults_Builder(Store_ListResults, _rt.StructBuilder):
    __slots__ = ()
    init_items: _rt.InitList[Item_Builder] = _rt.init("items")
class Store_ListResults_Promise(_rt.PendingCall[Store_ListResults]): __slots__ = ()

class Store_CommitParams(_rt.StructReader, size=(0, 1), id=0xcb1b28c54b3855de):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_CommitParams_Builder"
    transaction: _rt.Struct[Transaction, Transaction_Builder, Transaction_Fields] = _rt.at(0)
    has_transaction = _rt.has("transaction")
    @staticmethod
    def new(**fields: _rt.Unpack[Store_CommitParams_Fields]) -> Store_CommitParams_Builder:
        return _rt.new_message(Store_CommitParams_Builder, fields)
class Store_CommitParams_Builder(Store_CommitParams, _rt.StructBuilder):
    __slots__ = ()
    init_transaction: _rt.InitStruct[Transaction_Builder] = _rt.init("transaction")

class Store_CommitResults(_rt.StructReader, size=(2, 1), id=0xc5ea6c4e0fc72d13):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_CommitResults_Builder"
    done: _rt.Bool = _rt.at(0)
    revision: _rt.UInt64 = _rt.at(1)
    found: _rt.StructList[Item, Item_Builder, Item_Fields] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_CommitResults_Fields]) -> Store_CommitResults_Builder:
        return _rt.new_message(Store_CommitResults_Builder, fields)
class Store_CommitResults_Builder(Store_CommitResults, _rt.StructBuilder):
    __slots__ = ()
    init_found: _rt.InitList[Item_Builder] = _rt.init("found")
class Store_CommitResults_Promise(_rt.PendingCall[Store_CommitResults]): __slots__ = ()

class Store_WatchParams(_rt.StructReader, size=(2, 2), id=0x8a390f591fd4e872):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_WatchParams_Builder"
    prefix: _rt.Text = _rt.at(0)
    since: _rt.UInt64 = _rt.at(0)
    keys_only: _rt.Bool = _rt.at(64)
    only: _rt.TextList = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_WatchParams_Fields]) -> Store_WatchParams_Builder:
        return _rt.new_message(Store_WatchParams_Builder, fields)
class Store_WatchParams_Builder(Store_WatchParams, _rt.StructBuilder):
    __slots__ = ()
    init_only: _rt.InitList[str] = _rt.init("only")

class Store_WatchResults(_rt.StructReader, size=(2, 1), id=0xad9c02f68bf01c19):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_WatchResults_Builder"
    events: _rt.StructList[Event, Event_Builder, Event_Fields] = _rt.at(0)
    revision: _rt.UInt64 = _rt.at(0)
    compacted: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_WatchResults_Fields]) -> Store_WatchResults_Builder:
        return _rt.new_message(Store_WatchResults_Builder, fields)
class Store_WatchResults_Builder(Store_WatchResults, _rt.StructBuilder):
    __slots__ = ()
    init_events: _rt.InitList[Event_Builder] = _rt.init("events")
class Store_WatchResults_Promise(_rt.PendingCall[Store_WatchResults]): __slots__ = ()

class Store_LeaseParams(_rt.StructReader, size=(1, 0), id=0xe22fce821e3f3df2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_LeaseParams_Builder"
    seconds: _rt.Float64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_LeaseParams_Fields]) -> Store_LeaseParams_Builder:
        return _rt.new_message(Store_LeaseParams_Builder, fields)
class Store_LeaseParams_Builder(Store_LeaseParams, _rt.StructBuilder): __slots__ = ()

class Store_LeaseResults(_rt.StructReader, size=(1, 1), id=0xb811d3f23f4962fc):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_LeaseResults_Builder"
    lease: _rt.Interface[Lease, Lease_Server] = _rt.at(0)
    number: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_LeaseResults_Fields]) -> Store_LeaseResults_Builder:
        return _rt.new_message(Store_LeaseResults_Builder, fields)
class Store_LeaseResults_Builder(Store_LeaseResults, _rt.StructBuilder): __slots__ = ()
class Store_LeaseResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    lease: _rt.Pipelined[Lease] = _rt.pipelined(0)
class Store_LeaseResults_Promise(Store_LeaseResults_Pipeline, _rt.PendingCall[Store_LeaseResults]): __slots__ = ()

class Store_NarrowParams(_rt.StructReader, size=(1, 1), id=0xc18229b24c601351):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_NarrowParams_Builder"
    prefix: _rt.Text = _rt.at(0)
    read_only: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_NarrowParams_Fields]) -> Store_NarrowParams_Builder:
        return _rt.new_message(Store_NarrowParams_Builder, fields)
class Store_NarrowParams_Builder(Store_NarrowParams, _rt.StructBuilder): __slots__ = ()

class Store_NarrowResults(_rt.StructReader, size=(0, 1), id=0x92d2f32dd02d025b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_NarrowResults_Builder"
    store: _rt.Interface[Store, Store_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_NarrowResults_Fields]) -> Store_NarrowResults_Builder:
        return _rt.new_message(Store_NarrowResults_Builder, fields)
class Store_NarrowResults_Builder(Store_NarrowResults, _rt.StructBuilder): __slots__ = ()
class Store_NarrowResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    store: _rt.Pipelined[Store] = _rt.pipelined(0)
class Store_NarrowResults_Promise(Store_NarrowResults_Pipeline, _rt.PendingCall[Store_NarrowResults]): __slots__ = ()

class Store_RecoverResults(_rt.StructReader, size=(0, 1), id=0x878be165081bcfbd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_RecoverResults_Builder"
    store: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_RecoverResults_Fields]) -> Store_RecoverResults_Builder:
        return _rt.new_message(Store_RecoverResults_Builder, fields)
class Store_RecoverResults_Builder(Store_RecoverResults, _rt.StructBuilder): __slots__ = ()
class Store_RecoverResults_Promise(_rt.PendingCall[Store_RecoverResults]): __slots__ = ()

class Store_StatusResults(_rt.StructReader, size=(0, 3), id=0xeaec9b4b5984002a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_StatusResults_Builder"
    store: _rt.Text = _rt.at(0)
    nodes: _rt.StructList[Replica, Replica_Builder, Replica_Fields] = _rt.at(1)
    problems: _rt.TextList = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_StatusResults_Fields]) -> Store_StatusResults_Builder:
        return _rt.new_message(Store_StatusResults_Builder, fields)
class Store_StatusResults_Builder(Store_StatusResults, _rt.StructBuilder):
    __slots__ = ()
    init_nodes: _rt.InitList[Replica_Builder] = _rt.init("nodes")
    init_problems: _rt.InitList[str] = _rt.init("problems")
class Store_StatusResults_Promise(_rt.PendingCall[Store_StatusResults]): __slots__ = ()

class Store_RemoveMemberParams(_rt.StructReader, size=(1, 0), id=0xa12260ae53311221):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_RemoveMemberParams_Builder"
    member: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_RemoveMemberParams_Fields]) -> Store_RemoveMemberParams_Builder:
        return _rt.new_message(Store_RemoveMemberParams_Builder, fields)
class Store_RemoveMemberParams_Builder(Store_RemoveMemberParams, _rt.StructBuilder): __slots__ = ()

class Store_RemakeParams(_rt.StructReader, size=(1, 2), id=0xfe63ce14de708f3f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_RemakeParams_Builder"
    origin: _rt.Text = _rt.at(0)
    prefix: _rt.Text = _rt.at(1)
    read_only: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_RemakeParams_Fields]) -> Store_RemakeParams_Builder:
        return _rt.new_message(Store_RemakeParams_Builder, fields)
class Store_RemakeParams_Builder(Store_RemakeParams, _rt.StructBuilder): __slots__ = ()

class Store_RemakeResults(_rt.StructReader, size=(0, 1), id=0xf60fd006753d090f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_RemakeResults_Builder"
    store: _rt.Interface[Store, Store_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_RemakeResults_Fields]) -> Store_RemakeResults_Builder:
        return _rt.new_message(Store_RemakeResults_Builder, fields)
class Store_RemakeResults_Builder(Store_RemakeResults, _rt.StructBuilder): __slots__ = ()
class Store_RemakeResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    store: _rt.Pipelined[Store] = _rt.pipelined(0)
class Store_RemakeResults_Promise(Store_RemakeResults_Pipeline, _rt.PendingCall[Store_RemakeResults]): __slots__ = ()

class Store_MeasureParams(_rt.StructReader, size=(0, 1), id=0x9b28320afb8c4131):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_MeasureParams_Builder"
    prefix: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_MeasureParams_Fields]) -> Store_MeasureParams_Builder:
        return _rt.new_message(Store_MeasureParams_Builder, fields)
class Store_MeasureParams_Builder(Store_MeasureParams, _rt.StructBuilder): __slots__ = ()

class Store_MeasureResults(_rt.StructReader, size=(2, 0), id=0xd381f08e98f86c5e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Store_MeasureResults_Builder"
    keys: _rt.UInt64 = _rt.at(0)
    size: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Store_MeasureResults_Fields]) -> Store_MeasureResults_Builder:
        return _rt.new_message(Store_MeasureResults_Builder, fields)
class Store_MeasureResults_Builder(Store_MeasureResults, _rt.StructBuilder): __slots__ = ()
class Store_MeasureResults_Promise(_rt.PendingCall[Store_MeasureResults]): __slots__ = ()

class Store(_rt.Client, id=0xda182c6dd6978577):
    __slots__ = ()
    GetParams: _rt.TypeAlias = "Store_GetParams"
    GetResults: _rt.TypeAlias = "Store_GetResults"
    ListParams: _rt.TypeAlias = "Store_ListParams"
    ListResults: _rt.TypeAlias = "Store_ListResults"
    CommitParams: _rt.TypeAlias = "Store_CommitParams"
    CommitResults: _rt.TypeAlias = "Store_CommitResults"
    WatchParams: _rt.TypeAlias = "Store_WatchParams"
    WatchResults: _rt.TypeAlias = "Store_WatchResults"
    LeaseParams: _rt.TypeAlias = "Store_LeaseParams"
    LeaseResults: _rt.TypeAlias = "Store_LeaseResults"
    NarrowParams: _rt.TypeAlias = "Store_NarrowParams"
    NarrowResults: _rt.TypeAlias = "Store_NarrowResults"
    RecoverParams: _rt.TypeAlias = "_rt.Empty"
    RecoverResults: _rt.TypeAlias = "Store_RecoverResults"
    StatusParams: _rt.TypeAlias = "_rt.Empty"
    StatusResults: _rt.TypeAlias = "Store_StatusResults"
    RemoveMemberParams: _rt.TypeAlias = "Store_RemoveMemberParams"
    RemoveMemberResults: _rt.TypeAlias = "_rt.Empty"
    RemakeParams: _rt.TypeAlias = "Store_RemakeParams"
    RemakeResults: _rt.TypeAlias = "Store_RemakeResults"
    MeasureParams: _rt.TypeAlias = "Store_MeasureParams"
    MeasureResults: _rt.TypeAlias = "Store_MeasureResults"
    Server: _rt.TypeAlias = "Store_Server"
    @_rt.method(0)
    def get(self, **params: _rt.Unpack[Store_GetParams_Fields]) -> Store_GetResults_Promise:
        """Return the items for the keys that exist. The read is linearizable."""
        ...
    @_rt.method(1)
    def list(self, **params: _rt.Unpack[Store_ListParams_Fields]) -> Store_ListResults_Promise:
        """List the items whose keys start with `prefix` and sort after `after`, by key: at most `limit`, up to 1000.
        `more` is true if another page follows. Use `watch` to get the changes made since the first page.
        Items with a version up to `since` are omitted. With `keysOnly`, values may be empty.
        """
        ...
    @_rt.method(2)
    def commit(self, **params: _rt.Unpack[Store_CommitParams_Fields]) -> Store_CommitResults_Promise:
        """Apply a transaction atomically. If an expected version does not match, nothing is written, and `found`
        contains the expected keys that exist. `revision` is the version of the written items.
        """
        ...
    @_rt.method(3)
    def watch(self, **params: _rt.Unpack[Store_WatchParams_Fields]) -> Store_WatchResults_Promise:
        """Wait for changes after revision `since` to keys that start with `prefix`, and return them oldest first.
        Pass the returned `revision` to the next call. If `compacted` is true, some changes are no longer
        available: list the items again. With `keysOnly`, values may be empty. A node can name in `only` the
        continuations of `prefix` that it needs.
        """
        ...
    @_rt.method(4)
    def lease(self, **params: _rt.Unpack[Store_LeaseParams_Fields]) -> Store_LeaseResults_Promise:
        """Create a lease. When it ends, the keys that were last written with it are deleted. It ends when it is
        released, or after its holder has been unreachable for `seconds`. Lease numbers increase monotonically.
        """
        ...
    @_rt.method(5)
    def narrow(self, **params: _rt.Unpack[Store_NarrowParams_Fields]) -> Store_NarrowResults_Promise:
        """Return a view restricted to the keys that start with `prefix`, with that prefix removed."""
        ...
    @_rt.method(6)
    def recover(self) -> Store_RecoverResults_Promise:
        """Recover from a permanent loss of quorum: the responding node creates a new store from its replica. The
        latest writes may be lost. Returning nodes of the old store switch to the new one. Requires full access to
        the store.
        """
        ...
    @_rt.method(7)
    def status(self) -> Store_StatusResults_Promise:
        """Return the members of the embedded store, and problems that need an operator. Needs no quorum. Requires
        access to the whole store.
        """
        ...
    @_rt.method(8)
    def remove_member(self, **params: _rt.Unpack[Store_RemoveMemberParams_Fields]) -> _rt.Empty_Promise:
        """Remove a member from the Raft group, unless the group would lose its quorum. Requires write access to the
        whole store.
        """
        ...
    @_rt.method(9)
    def remake(self, **params: _rt.Unpack[Store_RemakeParams_Fields]) -> Store_RemakeResults_Promise:
        """Like `narrow`, if this is a session's store, and `origin` is the `Session.storeOrigin` of one in the same
        cluster, with the same account, keys and rights. Otherwise `store` is null. `origin` may list further
        nodes. The store ends if one of its nodes revokes the account.
        """
        ...
    @_rt.method(10)
    def measure(self, **params: _rt.Unpack[Store_MeasureParams_Fields]) -> Store_MeasureResults_Promise:
        """Count the keys that start with `prefix`, and add up their bytes with their values. Only for nodes."""
        ...
class Store_Server(_rt.Server, client=Store):
    __slots__ = ()
    @_rt.abstractmethod
    async def get(
        self, *, keys: _rt.ListReader[str], context: _rt.CallContext,
    ) -> _rt.Returns[Store_GetResults, Store_GetResults_Fields]: ...
    @_rt.abstractmethod
    async def list(
        self, *, prefix: str, after: str, limit: int, since: int, keys_only: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Store_ListResults, Store_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def commit(
        self, *, transaction: Transaction, context: _rt.CallContext,
    ) -> _rt.Returns[Store_CommitResults, Store_CommitResults_Fields]: ...
    @_rt.abstractmethod
    async def watch(
        self, *, prefix: str, since: int, keys_only: bool, only: _rt.ListReader[str],
        context: _rt.CallContext,
    ) -> _rt.Returns[Store_WatchResults, Store_WatchResults_Fields]: ...
    @_rt.abstractmethod
    async def lease(
        self, *, seconds: float, context: _rt.CallContext,
    ) -> _rt.Returns[Store_LeaseResults, Store_LeaseResults_Fields]: ...
    @_rt.abstractmethod
    async def narrow(
        self, *, prefix: str, read_only: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Store_NarrowResults, Store_NarrowResults_Fields]: ...
    @_rt.abstractmethod
    async def recover(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Store_RecoverResults, Store_RecoverResults_Fields]: ...
    @_rt.abstractmethod
    async def status(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Store_StatusResults, Store_StatusResults_Fields]: ...
    @_rt.abstractmethod
    async def remove_member(
        self, *, member: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def remake(
        self, *, origin: str, prefix: str, read_only: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Store_RemakeResults, Store_RemakeResults_Fields]: ...
    @_rt.abstractmethod
    async def measure(
        self, *, prefix: str, context: _rt.CallContext,
    ) -> _rt.Returns[Store_MeasureResults, Store_MeasureResults_Fields]: ...

class Lease_CheckParams(_rt.StructReader, size=(1, 1), id=0xa5835e8b3076c6c1):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Lease_CheckParams_Builder"
    key: _rt.Text = _rt.at(0)
    exact: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Lease_CheckParams_Fields]) -> Lease_CheckParams_Builder:
        return _rt.new_message(Lease_CheckParams_Builder, fields)
class Lease_CheckParams_Builder(Lease_CheckParams, _rt.StructBuilder): __slots__ = ()

class Lease_CheckResults(_rt.StructReader, size=(1, 0), id=0xf7944a541665e1a1):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Lease_CheckResults_Builder"
    held: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Lease_CheckResults_Fields]) -> Lease_CheckResults_Builder:
        return _rt.new_message(Lease_CheckResults_Builder, fields)
class Lease_CheckResults_Builder(Lease_CheckResults, _rt.StructBuilder): __slots__ = ()
class Lease_CheckResults_Promise(_rt.PendingCall[Lease_CheckResults]): __slots__ = ()

class Lease(_rt.Client, id=0xbf0662d0547fb718):
    __slots__ = ()
    EndParams: _rt.TypeAlias = "_rt.Empty"
    EndResults: _rt.TypeAlias = "_rt.Empty"
    CheckParams: _rt.TypeAlias = "Lease_CheckParams"
    CheckResults: _rt.TypeAlias = "Lease_CheckResults"
    Server: _rt.TypeAlias = "Lease_Server"
    @_rt.method(0)
    def end(self) -> _rt.Empty_Promise:
        """Revoke the lease immediately."""
        ...
    @_rt.method(1)
    def check(self, **params: _rt.Unpack[Lease_CheckParams_Fields]) -> Lease_CheckResults_Promise:
        """Return whether the lease lasts, with `key` attached to it if that is given. The key is named as in the
        store that has granted the lease. Fails if the node cannot reach the store. Unless `exact` is set, the
        node answers from what it knew about a second ago, so a holder can ask regularly.
        """
        ...
class Lease_Server(_rt.Server, client=Lease):
    __slots__ = ()
    @_rt.abstractmethod
    async def end(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def check(
        self, *, key: str, exact: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Lease_CheckResults, Lease_CheckResults_Fields]: ...

class Item(_rt.StructReader, size=(3, 2), id=0xf6bffdd11259d58f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Item_Builder"
    key: _rt.Text = _rt.at(0)
    value: _rt.Data = _rt.at(1)
    version: _rt.UInt64 = _rt.at(0)
    created: _rt.UInt64 = _rt.at(1, doc="""The revision at which the key was created.""")
    lease: _rt.UInt64 = _rt.at(2, doc="""The lease that the key is attached to, or 0 for none.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Item_Fields]) -> Item_Builder:
        return _rt.new_message(Item_Builder, fields)
class Item_Builder(Item, _rt.StructBuilder): __slots__ = ()
class Item_Promise(_rt.PendingCall[Item]): __slots__ = ()

class Event(_rt.StructReader, size=(2, 2), id=0x93f6045aba1ba1c5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Event_Builder"
    which: _rt.Which[_rt.Literal["put", "deleted", "unknown"]] = _rt.at(4)
    key: _rt.Text = _rt.at(0)
    version: _rt.UInt64 = _rt.at(0)
    put: _rt.Data = _rt.at(1, 0)
    deleted: _rt.VoidMember = _rt.at(0, 1)
    @staticmethod
    def new(**fields: _rt.Unpack[Event_Fields]) -> Event_Builder:
        return _rt.new_message(Event_Builder, fields)
class Event_Builder(Event, _rt.StructBuilder): __slots__ = ()
class Event_Promise(_rt.PendingCall[Event]): __slots__ = ()

class Transaction_Expected(_rt.StructReader, size=(1, 1), id=0xf998d8b77bd5727e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Transaction_Expected_Builder"
    key: _rt.Text = _rt.at(0)
    version: _rt.UInt64 = _rt.at(0, doc="""0 means that the key must not exist.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Transaction_Expected_Fields]) -> Transaction_Expected_Builder:
        return _rt.new_message(Transaction_Expected_Builder, fields)
class Transaction_Expected_Builder(Transaction_Expected, _rt.StructBuilder): __slots__ = ()
class Transaction_Expected_Promise(_rt.PendingCall[Transaction_Expected]): __slots__ = ()

class Transaction_Put(_rt.StructReader, size=(0, 2), id=0x8775ba24bdaceccb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Transaction_Put_Builder"
    key: _rt.Text = _rt.at(0)
    value: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Transaction_Put_Fields]) -> Transaction_Put_Builder:
        return _rt.new_message(Transaction_Put_Builder, fields)
class Transaction_Put_Builder(Transaction_Put, _rt.StructBuilder): __slots__ = ()
class Transaction_Put_Promise(_rt.PendingCall[Transaction_Put]): __slots__ = ()

class Transaction(_rt.StructReader, size=(1, 4), id=0xc12db990a4fdddef):
    __slots__ = ()
    Expected: _rt.TypeAlias = "Transaction_Expected"
    Put: _rt.TypeAlias = "Transaction_Put"
    Builder: _rt.TypeAlias = "Transaction_Builder"
    expected: _rt.StructList[Transaction_Expected, Transaction_Expected_Builder, Transaction_Expected_Fields] = _rt.at(0)
    puts: _rt.StructList[Transaction_Put, Transaction_Put_Builder, Transaction_Put_Fields] = _rt.at(1)
    deletes: _rt.TextList = _rt.at(2)
    lease: _rt.UInt64 = _rt.at(0, doc="""The lease to attach the written keys to, or 0 for none.""")
    blobs: _rt.DataList = _rt.at(3, doc="""The CIDs of the blobs that the written values reference. They are replicated before the commit returns,
    and retained as long as one of the values exists.
    """)
    @staticmethod
    def new(**fields: _rt.Unpack[Transaction_Fields]) -> Transaction_Builder:
        return _rt.new_message(Transaction_Builder, fields)
class Transaction_Builder(Transaction, _rt.StructBuilder):
    __slots__ = ()
    init_expected: _rt.InitList[Transaction_Expected_Builder] = _rt.init("expected")
    init_puts: _rt.InitList[Transaction_Put_Builder] = _rt.init("puts")
    init_deletes: _rt.InitList[str] = _rt.init("deletes")
    init_blobs: _rt.InitList[memoryview] = _rt.init("blobs")
class Transaction_Promise(_rt.PendingCall[Transaction]): __slots__ = ()

class Member_CopyResults(_rt.StructReader, size=(2, 3), id=0xfbf8d028210c73cf):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_CopyResults_Builder"
    store: _rt.Text = _rt.at(0)
    member: _rt.UInt64 = _rt.at(0)
    empty: _rt.Bool = _rt.at(64)
    replaced: _rt.TextList = _rt.at(1)
    seed_problem: _rt.Text = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_CopyResults_Fields]) -> Member_CopyResults_Builder:
        return _rt.new_message(Member_CopyResults_Builder, fields)
class Member_CopyResults_Builder(Member_CopyResults, _rt.StructBuilder):
    __slots__ = ()
    init_replaced: _rt.InitList[str] = _rt.init("replaced")
class Member_CopyResults_Promise(_rt.PendingCall[Member_CopyResults]): __slots__ = ()

class Member_StoreResults(_rt.StructReader, size=(0, 1), id=0x8d01c909d255a1ad):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_StoreResults_Builder"
    store: _rt.Interface[Store, Store_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_StoreResults_Fields]) -> Member_StoreResults_Builder:
        return _rt.new_message(Member_StoreResults_Builder, fields)
class Member_StoreResults_Builder(Member_StoreResults, _rt.StructBuilder): __slots__ = ()
class Member_StoreResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    store: _rt.Pipelined[Store] = _rt.pipelined(0)
class Member_StoreResults_Promise(Member_StoreResults_Pipeline, _rt.PendingCall[Member_StoreResults]): __slots__ = ()

class Member_RaftParams(_rt.StructReader, size=(1, 1), id=0xdee15105bc09f68c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_RaftParams_Builder"
    store: _rt.Text = _rt.at(0)
    member: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_RaftParams_Fields]) -> Member_RaftParams_Builder:
        return _rt.new_message(Member_RaftParams_Builder, fields)
class Member_RaftParams_Builder(Member_RaftParams, _rt.StructBuilder): __slots__ = ()

class Member_RaftResults(_rt.StructReader, size=(0, 1), id=0xae5cb94314ca2d74):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_RaftResults_Builder"
    raft: _rt.Interface[raft_capnp.Raft, raft_capnp.Raft_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_RaftResults_Fields]) -> Member_RaftResults_Builder:
        return _rt.new_message(Member_RaftResults_Builder, fields)
class Member_RaftResults_Builder(Member_RaftResults, _rt.StructBuilder): __slots__ = ()
class Member_RaftResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    raft: _rt.Pipelined[raft_capnp.Raft] = _rt.pipelined(0)
class Member_RaftResults_Promise(Member_RaftResults_Pipeline, _rt.PendingCall[Member_RaftResults]): __slots__ = ()

class Member_JoinParams(_rt.StructReader, size=(0, 1), id=0xc533bb53b9780541):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_JoinParams_Builder"
    store: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_JoinParams_Fields]) -> Member_JoinParams_Builder:
        return _rt.new_message(Member_JoinParams_Builder, fields)
class Member_JoinParams_Builder(Member_JoinParams, _rt.StructBuilder): __slots__ = ()

class Member_JoinResults(_rt.StructReader, size=(1, 0), id=0xfed0c455081bb297):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_JoinResults_Builder"
    member: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_JoinResults_Fields]) -> Member_JoinResults_Builder:
        return _rt.new_message(Member_JoinResults_Builder, fields)
class Member_JoinResults_Builder(Member_JoinResults, _rt.StructBuilder): __slots__ = ()
class Member_JoinResults_Promise(_rt.PendingCall[Member_JoinResults]): __slots__ = ()

class Member_AliveParams(_rt.StructReader, size=(1, 0), id=0x8a459b58d303f0a4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_AliveParams_Builder"
    start: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_AliveParams_Fields]) -> Member_AliveParams_Builder:
        return _rt.new_message(Member_AliveParams_Builder, fields)
class Member_AliveParams_Builder(Member_AliveParams, _rt.StructBuilder): __slots__ = ()

class Member_NamedParams(_rt.StructReader, size=(2, 0), id=0xa61dbca3d20b8232):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_NamedParams_Builder"
    number: _rt.UInt64 = _rt.at(0)
    for_call: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_NamedParams_Fields]) -> Member_NamedParams_Builder:
        return _rt.new_message(Member_NamedParams_Builder, fields)
class Member_NamedParams_Builder(Member_NamedParams, _rt.StructBuilder): __slots__ = ()

class Member_NamedResults(_rt.StructReader, size=(0, 1), id=0xd687166463bdd7b4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_NamedResults_Builder"
    capability: _rt.Capability = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_NamedResults_Fields]) -> Member_NamedResults_Builder:
        return _rt.new_message(Member_NamedResults_Builder, fields)
class Member_NamedResults_Builder(Member_NamedResults, _rt.StructBuilder): __slots__ = ()
class Member_NamedResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    capability: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
class Member_NamedResults_Promise(Member_NamedResults_Pipeline, _rt.PendingCall[Member_NamedResults]): __slots__ = ()

class Member_KeepParams(_rt.StructReader, size=(3, 2), id=0xd2e916e9f5e09d98):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_KeepParams_Builder"
    cid: _rt.Data = _rt.at(0)
    owner: _rt.Text = _rt.at(1)
    session: _rt.Bool = _rt.at(0)
    until: _rt.Int64 = _rt.at(1)
    shared: _rt.Bool = _rt.at(1)
    limited: _rt.Bool = _rt.at(2)
    now: _rt.Int64 = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_KeepParams_Fields]) -> Member_KeepParams_Builder:
        return _rt.new_message(Member_KeepParams_Builder, fields)
class Member_KeepParams_Builder(Member_KeepParams, _rt.StructBuilder): __slots__ = ()

class Member_ForgetParams(_rt.StructReader, size=(0, 2), id=0xecaaa888d333f6c0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_ForgetParams_Builder"
    cid: _rt.Data = _rt.at(0)
    owner: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_ForgetParams_Fields]) -> Member_ForgetParams_Builder:
        return _rt.new_message(Member_ForgetParams_Builder, fields)
class Member_ForgetParams_Builder(Member_ForgetParams, _rt.StructBuilder): __slots__ = ()

class Member_BackupsResults(_rt.StructReader, size=(0, 1), id=0xa9c231823815cd01):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_BackupsResults_Builder"
    backups: _rt.Capability = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_BackupsResults_Fields]) -> Member_BackupsResults_Builder:
        return _rt.new_message(Member_BackupsResults_Builder, fields)
class Member_BackupsResults_Builder(Member_BackupsResults, _rt.StructBuilder): __slots__ = ()
class Member_BackupsResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    backups: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
class Member_BackupsResults_Promise(Member_BackupsResults_Pipeline, _rt.PendingCall[Member_BackupsResults]): __slots__ = ()

class Member_CompareParams(_rt.StructReader, size=(1, 3), id=0xd9ba98f0316167e6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_CompareParams_Builder"
    store: _rt.Text = _rt.at(0)
    member: _rt.UInt64 = _rt.at(0)
    peer: _rt.Text = _rt.at(1)
    history: _rt.Data = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_CompareParams_Fields]) -> Member_CompareParams_Builder:
        return _rt.new_message(Member_CompareParams_Builder, fields)
class Member_CompareParams_Builder(Member_CompareParams, _rt.StructBuilder): __slots__ = ()

class Member_CompareResults(_rt.StructReader, size=(1, 1), id=0xcacee0e697c5bdc7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_CompareResults_Builder"
    history: _rt.Data = _rt.at(0)
    accepted: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_CompareResults_Fields]) -> Member_CompareResults_Builder:
        return _rt.new_message(Member_CompareResults_Builder, fields)
class Member_CompareResults_Builder(Member_CompareResults, _rt.StructBuilder): __slots__ = ()
class Member_CompareResults_Promise(_rt.PendingCall[Member_CompareResults]): __slots__ = ()

class Member_ReportResults(_rt.StructReader, size=(3, 2), id=0x9f5c38b2b65f41ee):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_ReportResults_Builder"
    revision: _rt.UInt64 = _rt.at(0)
    keys: _rt.UInt64 = _rt.at(1)
    bytes: _rt.UInt64 = _rt.at(2)
    problems: _rt.TextList = _rt.at(0)
    passed_over: _rt.TextList = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_ReportResults_Fields]) -> Member_ReportResults_Builder:
        return _rt.new_message(Member_ReportResults_Builder, fields)
class Member_ReportResults_Builder(Member_ReportResults, _rt.StructBuilder):
    __slots__ = ()
    init_problems: _rt.InitList[str] = _rt.init("problems")
    init_passed_over: _rt.InitList[str] = _rt.init("passed_over")
class Member_ReportResults_Promise(_rt.PendingCall[Member_ReportResults]): __slots__ = ()

class Member_RemoveParams(_rt.StructReader, size=(1, 0), id=0xd410bf02ff50d9b5):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_RemoveParams_Builder"
    member: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_RemoveParams_Fields]) -> Member_RemoveParams_Builder:
        return _rt.new_message(Member_RemoveParams_Builder, fields)
class Member_RemoveParams_Builder(Member_RemoveParams, _rt.StructBuilder): __slots__ = ()

class Member_WithdrawParams(_rt.StructReader, size=(0, 2), id=0x9e0ebd14eae0313a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_WithdrawParams_Builder"
    cid: _rt.Data = _rt.at(0)
    owner: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_WithdrawParams_Fields]) -> Member_WithdrawParams_Builder:
        return _rt.new_message(Member_WithdrawParams_Builder, fields)
class Member_WithdrawParams_Builder(Member_WithdrawParams, _rt.StructBuilder): __slots__ = ()

class Member_DialParams(_rt.StructReader, size=(0, 1), id=0xae080ea3b3495eca):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_DialParams_Builder"
    peer: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_DialParams_Fields]) -> Member_DialParams_Builder:
        return _rt.new_message(Member_DialParams_Builder, fields)
class Member_DialParams_Builder(Member_DialParams, _rt.StructBuilder): __slots__ = ()

class Member_DialResults(_rt.StructReader, size=(0, 1), id=0x893c085640979978):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_DialResults_Builder"
    problem: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_DialResults_Fields]) -> Member_DialResults_Builder:
        return _rt.new_message(Member_DialResults_Builder, fields)
class Member_DialResults_Builder(Member_DialResults, _rt.StructBuilder): __slots__ = ()
class Member_DialResults_Promise(_rt.PendingCall[Member_DialResults]): __slots__ = ()

class Member_RevokedParams(_rt.StructReader, size=(0, 3), id=0xcb91b592e67a692d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Member_RevokedParams_Builder"
    peer: _rt.Text = _rt.at(0)
    account: _rt.Data = _rt.at(1)
    reason: _rt.Text = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Member_RevokedParams_Fields]) -> Member_RevokedParams_Builder:
        return _rt.new_message(Member_RevokedParams_Builder, fields)
class Member_RevokedParams_Builder(Member_RevokedParams, _rt.StructBuilder): __slots__ = ()

class Member(_rt.Client, id=0x897d988b975c0865):
    """The interface through which the nodes of a cluster replicate the key-value store."""
    __slots__ = ()
    CopyParams: _rt.TypeAlias = "_rt.Empty"
    CopyResults: _rt.TypeAlias = "Member_CopyResults"
    StoreParams: _rt.TypeAlias = "_rt.Empty"
    StoreResults: _rt.TypeAlias = "Member_StoreResults"
    RaftParams: _rt.TypeAlias = "Member_RaftParams"
    RaftResults: _rt.TypeAlias = "Member_RaftResults"
    JoinParams: _rt.TypeAlias = "Member_JoinParams"
    JoinResults: _rt.TypeAlias = "Member_JoinResults"
    AliveParams: _rt.TypeAlias = "Member_AliveParams"
    AliveResults: _rt.TypeAlias = "_rt.Empty"
    NamedParams: _rt.TypeAlias = "Member_NamedParams"
    NamedResults: _rt.TypeAlias = "Member_NamedResults"
    KeepParams: _rt.TypeAlias = "Member_KeepParams"
    KeepResults: _rt.TypeAlias = "_rt.Empty"
    ForgetParams: _rt.TypeAlias = "Member_ForgetParams"
    ForgetResults: _rt.TypeAlias = "_rt.Empty"
    BackupsParams: _rt.TypeAlias = "_rt.Empty"
    BackupsResults: _rt.TypeAlias = "Member_BackupsResults"
    CompareParams: _rt.TypeAlias = "Member_CompareParams"
    CompareResults: _rt.TypeAlias = "Member_CompareResults"
    ReportParams: _rt.TypeAlias = "_rt.Empty"
    ReportResults: _rt.TypeAlias = "Member_ReportResults"
    RemoveParams: _rt.TypeAlias = "Member_RemoveParams"
    RemoveResults: _rt.TypeAlias = "_rt.Empty"
    WithdrawParams: _rt.TypeAlias = "Member_WithdrawParams"
    WithdrawResults: _rt.TypeAlias = "_rt.Empty"
    DialParams: _rt.TypeAlias = "Member_DialParams"
    DialResults: _rt.TypeAlias = "Member_DialResults"
    RevokedParams: _rt.TypeAlias = "Member_RevokedParams"
    RevokedResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Member_Server"
    @_rt.method(0)
    def copy(self) -> Member_CopyResults_Promise:
        """Describe this node's replica: the store's id, its Raft member id, whether it has never been written to,
        and the stores that it replaced. `seedProblem` is set while it waits for seeds that may have a store.
        """
        ...
    @_rt.method(1)
    def store(self) -> Member_StoreResults_Promise:
        """Return the store as served by this node. Creates one if the cluster has none."""
        ...
    @_rt.method(2)
    def raft(self, **params: _rt.Unpack[Member_RaftParams_Fields]) -> Member_RaftResults_Promise:
        """Return the local Raft member, for use by the peer with id `member`, or by a client that only reads and
        writes if that is 0. Fails if this node has a different store, or none.
        """
        ...
    @_rt.method(3)
    def join(self, **params: _rt.Unpack[Member_JoinParams_Fields]) -> Member_JoinResults_Promise:
        """Join a store with an empty log, and return the new member id. An existing replica of the same store is set
        aside. Fails if this node has a different store that is not empty.
        """
        ...
    @_rt.method(4)
    def alive(self, **params: _rt.Unpack[Member_AliveParams_Fields]) -> _rt.Empty_Promise:
        """Returns when the node stops, or immediately if `start` does not identify its current run."""
        ...
    @_rt.method(5)
    def named(self, **params: _rt.Unpack[Member_NamedParams_Fields]) -> Member_NamedResults_Promise:
        """Return a local capability that is registered under a cluster-wide name, given the number in the name's
        record. Fails if it is no longer registered, or with `disconnected` if its provider is gone. With
        `forCall`, the node proxies the capability, so that it can let the calls finish before it stops.
        """
        ...
    @_rt.method(6)
    def keep(self, **params: _rt.Unpack[Member_KeepParams_Fields]) -> _rt.Empty_Promise:
        """Fetch a blob, and retain it as long as the store references it. `owner`: the account that holds it.
        `shared`: other accounts can read it. `limited`: reject it if the owner would exceed its quota on this
        node. `now`: the caller's time, or 0 to use this node's.
        `session`: retain it as a saved session, until `forget` or the time `until` (seconds since the epoch; 0
        for no expiry).
        """
        ...
    @_rt.method(7)
    def forget(self, **params: _rt.Unpack[Member_ForgetParams_Fields]) -> _rt.Empty_Promise:
        """Delete a saved session stored by `keep`, or release the owner's hold on a blob that the store no longer
        references. Has no effect if neither exists.
        """
        ...
    @_rt.method(8)
    def backups(self) -> Member_BackupsResults_Promise:
        """`backup.capnp:Backups`, for a node that has no replica of its own."""
        ...
    @_rt.method(9)
    def compare(self, **params: _rt.Unpack[Member_CompareParams_Fields]) -> Member_CompareResults_Promise:
        """Exchange histories (`kv/core/history.py`). The caller sends Raft messages only if it is accepted."""
        ...
    @_rt.method(10)
    def report(self) -> Member_ReportResults_Promise:
        """The state of this node's replica. A leader lists the nodes that network faults keep from voting."""
        ...
    @_rt.method(11)
    def remove(self, **params: _rt.Unpack[Member_RemoveParams_Fields]) -> _rt.Empty_Promise:
        """Ask this node's replica to remove a member from its Raft group."""
        ...
    @_rt.method(12)
    def withdraw(self, **params: _rt.Unpack[Member_WithdrawParams_Fields]) -> _rt.Empty_Promise:
        """The value for which `keep` stored a saved session will not be written."""
        ...
    @_rt.method(13)
    def dial(self, **params: _rt.Unpack[Member_DialParams_Fields]) -> Member_DialResults_Promise:
        """Test whether this node can open a direct connection to another member. `problem` is empty if it can."""
        ...
    @_rt.method(14)
    def revoked(self, **params: _rt.Unpack[Member_RevokedParams_Fields]) -> _rt.Empty_Promise:
        """The node `peer` has revoked an account. End the stores that were remade with that node in their `origin`."""
        ...
class Member_Server(_rt.Server, client=Member):
    __slots__ = ()
    @_rt.abstractmethod
    async def copy(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Member_CopyResults, Member_CopyResults_Fields]: ...
    @_rt.abstractmethod
    async def store(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Member_StoreResults, Member_StoreResults_Fields]: ...
    @_rt.abstractmethod
    async def raft(
        self, *, store: str, member: int, context: _rt.CallContext,
    ) -> _rt.Returns[Member_RaftResults, Member_RaftResults_Fields]: ...
    @_rt.abstractmethod
    async def join(
        self, *, store: str, context: _rt.CallContext,
    ) -> _rt.Returns[Member_JoinResults, Member_JoinResults_Fields]: ...
    @_rt.abstractmethod
    async def alive(
        self, *, start: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def named(
        self, *, number: int, for_call: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Member_NamedResults, Member_NamedResults_Fields]: ...
    @_rt.abstractmethod
    async def keep(
        self, *, cid: memoryview, owner: str, session: bool, until: int, shared: bool, limited: bool,
        now: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def forget(
        self, *, cid: memoryview, owner: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def backups(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Member_BackupsResults, Member_BackupsResults_Fields]: ...
    @_rt.abstractmethod
    async def compare(
        self, *, store: str, member: int, peer: str, history: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Member_CompareResults, Member_CompareResults_Fields]: ...
    @_rt.abstractmethod
    async def report(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Member_ReportResults, Member_ReportResults_Fields]: ...
    @_rt.abstractmethod
    async def remove(
        self, *, member: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def withdraw(
        self, *, cid: memoryview, owner: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def dial(
        self, *, peer: str, context: _rt.CallContext,
    ) -> _rt.Returns[Member_DialResults, Member_DialResults_Fields]: ...
    @_rt.abstractmethod
    async def revoked(
        self, *, peer: str, account: memoryview, reason: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Replica(_rt.StructReader, size=(6, 5), id=0xccf93b1e42959ea8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Replica_Builder"
    peer: _rt.Text = _rt.at(0)
    name: _rt.Text = _rt.at(1)
    member: _rt.UInt64 = _rt.at(0)
    role: _rt.Text = _rt.at(2, doc=""""leader", "voter", "learner", "spare" or "not admitted".""")
    reachable: _rt.Bool = _rt.at(64)
    lag: _rt.UInt64 = _rt.at(2, doc="""Committed log entries that it has not applied.""")
    revision: _rt.UInt64 = _rt.at(3)
    keys: _rt.UInt64 = _rt.at(4)
    bytes: _rt.UInt64 = _rt.at(5)
    problems: _rt.TextList = _rt.at(3)
    vote: _rt.Text = _rt.at(4, doc=""""yes" or "no" if the operator has decided whether the node may vote; else "undialable", or empty.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Replica_Fields]) -> Replica_Builder:
        return _rt.new_message(Replica_Builder, fields)
class Replica_Builder(Replica, _rt.StructBuilder):
    __slots__ = ()
    init_problems: _rt.InitList[str] = _rt.init("problems")
class Replica_Promise(_rt.PendingCall[Replica]): __slots__ = ()

if _rt.TYPE_CHECKING:
    from . import raft_capnp
else:
    raft_capnp = _rt.schema_module(globals(), 'raft.capnp', 'raft_capnp', 0x8dcfa60b52844164)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Store_GetParams_Fields = _rt.TypedDict("Store_GetParams_Fields", {
        "keys": "_rt.Iterable[str] | None",
    }, total=False)
    Store_GetResults_Fields = _rt.TypedDict("Store_GetResults_Fields", {
        "items": "_rt.Iterable[Item | Item_Fields]", "revision": "int",
    }, total=False)
    Store_ListParams_Fields = _rt.TypedDict("Store_ListParams_Fields", {
        "prefix": "str | None", "after": "str | None", "limit": "int", "since": "int", "keys_only": "bool",
    }, total=False)
    Store_ListResults_Fields = _rt.TypedDict("Store_ListResults_Fields", {
        "items": "_rt.Iterable[Item | Item_Fields]", "more": "bool", "revision": "int",
    }, total=False)
    Store_CommitParams_Fields = _rt.TypedDict("Store_CommitParams_Fields", {
        "transaction": "Transaction | Transaction_Fields | None",
    }, total=False)
    Store_CommitResults_Fields = _rt.TypedDict("Store_CommitResults_Fields", {
        "done": "bool", "revision": "int", "found": "_rt.Iterable[Item | Item_Fields]",
    }, total=False)
    Store_WatchParams_Fields = _rt.TypedDict("Store_WatchParams_Fields", {
        "prefix": "str | None", "since": "int", "keys_only": "bool", "only": "_rt.Iterable[str] | None",
    }, total=False)
    Store_WatchResults_Fields = _rt.TypedDict("Store_WatchResults_Fields", {
        "events": "_rt.Iterable[Event | Event_Fields]", "revision": "int", "compacted": "bool",
    }, total=False)
    Store_LeaseParams_Fields = _rt.TypedDict("Store_LeaseParams_Fields", {"seconds": "float"}, total=False)
    Store_LeaseResults_Fields = _rt.TypedDict("Store_LeaseResults_Fields", {
        "lease": "Lease | Lease_Server | None", "number": "int",
    }, total=False)
    Store_NarrowParams_Fields = _rt.TypedDict("Store_NarrowParams_Fields", {
        "prefix": "str | None", "read_only": "bool",
    }, total=False)
    Store_NarrowResults_Fields = _rt.TypedDict("Store_NarrowResults_Fields", {
        "store": "Store | Store_Server | None",
    }, total=False)
    Store_RecoverResults_Fields = _rt.TypedDict("Store_RecoverResults_Fields", {"store": "str"}, total=False)
    Store_StatusResults_Fields = _rt.TypedDict("Store_StatusResults_Fields", {
        "store": "str", "nodes": "_rt.Iterable[Replica | Replica_Fields]", "problems": "_rt.Iterable[str]",
    }, total=False)
    Store_RemoveMemberParams_Fields = _rt.TypedDict("Store_RemoveMemberParams_Fields", {
        "member": "int",
    }, total=False)
    Store_RemakeParams_Fields = _rt.TypedDict("Store_RemakeParams_Fields", {
        "origin": "str | None", "prefix": "str | None", "read_only": "bool",
    }, total=False)
    Store_RemakeResults_Fields = _rt.TypedDict("Store_RemakeResults_Fields", {
        "store": "Store | Store_Server | None",
    }, total=False)
    Store_MeasureParams_Fields = _rt.TypedDict("Store_MeasureParams_Fields", {
        "prefix": "str | None",
    }, total=False)
    Store_MeasureResults_Fields = _rt.TypedDict("Store_MeasureResults_Fields", {
        "keys": "int", "size": "int",
    }, total=False)
    Lease_CheckParams_Fields = _rt.TypedDict("Lease_CheckParams_Fields", {
        "key": "str | None", "exact": "bool",
    }, total=False)
    Lease_CheckResults_Fields = _rt.TypedDict("Lease_CheckResults_Fields", {"held": "bool"}, total=False)
    Item_Fields = _rt.TypedDict("Item_Fields", {
        "key": "str", "value": "_rt.Bytes", "version": "int", "created": "int", "lease": "int",
    }, total=False)
    Event_Fields = _rt.TypedDict("Event_Fields", {
        "key": "str", "version": "int", "put": "_rt.Bytes", "deleted": "bool",
    }, total=False)
    Transaction_Expected_Fields = _rt.TypedDict("Transaction_Expected_Fields", {
        "key": "str", "version": "int",
    }, total=False)
    Transaction_Put_Fields = _rt.TypedDict("Transaction_Put_Fields", {
        "key": "str", "value": "_rt.Bytes",
    }, total=False)
    Transaction_Fields = _rt.TypedDict("Transaction_Fields", {
        "expected": "_rt.Iterable[Transaction_Expected | Transaction_Expected_Fields]",
        "puts": "_rt.Iterable[Transaction_Put | Transaction_Put_Fields]", "deletes": "_rt.Iterable[str]",
        "lease": "int", "blobs": "_rt.Iterable[_rt.Bytes]",
    }, total=False)
    Member_CopyResults_Fields = _rt.TypedDict("Member_CopyResults_Fields", {
        "store": "str", "member": "int", "empty": "bool", "replaced": "_rt.Iterable[str]",
        "seed_problem": "str",
    }, total=False)
    Member_StoreResults_Fields = _rt.TypedDict("Member_StoreResults_Fields", {
        "store": "Store | Store_Server | None",
    }, total=False)
    Member_RaftParams_Fields = _rt.TypedDict("Member_RaftParams_Fields", {
        "store": "str | None", "member": "int",
    }, total=False)
    Member_RaftResults_Fields = _rt.TypedDict("Member_RaftResults_Fields", {
        "raft": "raft_capnp.Raft | raft_capnp.Raft_Server | None",
    }, total=False)
    Member_JoinParams_Fields = _rt.TypedDict("Member_JoinParams_Fields", {"store": "str | None"}, total=False)
    Member_JoinResults_Fields = _rt.TypedDict("Member_JoinResults_Fields", {"member": "int"}, total=False)
    Member_AliveParams_Fields = _rt.TypedDict("Member_AliveParams_Fields", {"start": "int"}, total=False)
    Member_NamedParams_Fields = _rt.TypedDict("Member_NamedParams_Fields", {
        "number": "int", "for_call": "bool",
    }, total=False)
    Member_NamedResults_Fields = _rt.TypedDict("Member_NamedResults_Fields", {
        "capability": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Member_KeepParams_Fields = _rt.TypedDict("Member_KeepParams_Fields", {
        "cid": "_rt.Bytes | None", "owner": "str | None", "session": "bool", "until": "int", "shared": "bool",
        "limited": "bool", "now": "int",
    }, total=False)
    Member_ForgetParams_Fields = _rt.TypedDict("Member_ForgetParams_Fields", {
        "cid": "_rt.Bytes | None", "owner": "str | None",
    }, total=False)
    Member_BackupsResults_Fields = _rt.TypedDict("Member_BackupsResults_Fields", {
        "backups": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Member_CompareParams_Fields = _rt.TypedDict("Member_CompareParams_Fields", {
        "store": "str | None", "member": "int", "peer": "str | None", "history": "_rt.Bytes | None",
    }, total=False)
    Member_CompareResults_Fields = _rt.TypedDict("Member_CompareResults_Fields", {
        "history": "_rt.Bytes", "accepted": "bool",
    }, total=False)
    Member_ReportResults_Fields = _rt.TypedDict("Member_ReportResults_Fields", {
        "revision": "int", "keys": "int", "bytes": "int", "problems": "_rt.Iterable[str]",
        "passed_over": "_rt.Iterable[str]",
    }, total=False)
    Member_RemoveParams_Fields = _rt.TypedDict("Member_RemoveParams_Fields", {"member": "int"}, total=False)
    Member_WithdrawParams_Fields = _rt.TypedDict("Member_WithdrawParams_Fields", {
        "cid": "_rt.Bytes | None", "owner": "str | None",
    }, total=False)
    Member_DialParams_Fields = _rt.TypedDict("Member_DialParams_Fields", {"peer": "str | None"}, total=False)
    Member_DialResults_Fields = _rt.TypedDict("Member_DialResults_Fields", {"problem": "str"}, total=False)
    Member_RevokedParams_Fields = _rt.TypedDict("Member_RevokedParams_Fields", {
        "peer": "str | None", "account": "_rt.Bytes | None", "reason": "str | None",
    }, total=False)
    Replica_Fields = _rt.TypedDict("Replica_Fields", {
        "peer": "str", "name": "str", "member": "int", "role": "str", "reachable": "bool", "lag": "int",
        "revision": "int", "keys": "int", "bytes": "int", "problems": "_rt.Iterable[str]", "vote": "str",
    }, total=False)
