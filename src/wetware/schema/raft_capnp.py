"""Generated from raft.capnp by `python -m wetware.capnp.generate`; do not edit.

Raft consensus over capabilities. Methods 0 to 6 and `Item` are wire-compatible with the original interface;
additions follow them.

The holder of a `Raft` can change the group's membership. Use `client` for programs that should only read
and write.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0x8dcfa60b52844164

class Outcome(_rt.CapnpEnum):
    DONE = 0
    """Executed by this or an earlier attempt. `result` is the state machine's result."""
    FAILED = 1
    """Executed by this or an earlier attempt, and rejected by the state machine. `result` is the reason, in
    UTF-8.
    """
    EXPIRED = 2
    """Not executed, because the session is unknown or expired. An earlier attempt may have been executed."""
    STALE = 3
    """Not executed again, because the sequence number was already acknowledged."""
    REFUSED = 4
    """Not executed, because the session has too many unacknowledged results. The request may be retried."""

class Goal(_rt.CapnpEnum):
    VOTER = 0
    LEARNER = 1
    GONE = 2

class Role(_rt.CapnpEnum):
    FOLLOWER = 0
    CANDIDATE = 1
    LEADER = 2
    PRE_CANDIDATE = 3

class Raft_AddParams(_rt.StructReader, size=(0, 1), id=0xc6f8efbe9e7d5983):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_AddParams_Builder"
    node: _rt.Interface[Raft, Raft_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_AddParams_Fields]) -> Raft_AddParams_Builder:
        return _rt.new_message(Raft_AddParams_Builder, fields)
class Raft_AddParams_Builder(Raft_AddParams, _rt.StructBuilder): __slots__ = ()

class Raft_AddResults(_rt.StructReader, size=(0, 2), id=0xb009687519b3f38f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_AddResults_Builder"
    nodes: _rt.InterfaceList[Raft, Raft_Server] = _rt.at(0)
    error: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_AddResults_Fields]) -> Raft_AddResults_Builder:
        return _rt.new_message(Raft_AddResults_Builder, fields)
class Raft_AddResults_Builder(Raft_AddResults, _rt.StructBuilder):
    __slots__ = ()
    init_nodes: _rt.InitList[Raft] = _rt.init("nodes")
class Raft_AddResults_Promise(_rt.PendingCall[Raft_AddResults]): __slots__ = ()

class Raft_RemoveParams(_rt.StructReader, size=(0, 1), id=0xf9ef9a25541688ef):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_RemoveParams_Builder"
    node: _rt.Interface[Raft, Raft_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_RemoveParams_Fields]) -> Raft_RemoveParams_Builder:
        return _rt.new_message(Raft_RemoveParams_Builder, fields)
class Raft_RemoveParams_Builder(Raft_RemoveParams, _rt.StructBuilder): __slots__ = ()

class Raft_RemoveResults(_rt.StructReader, size=(0, 1), id=0xf139b86f408c2bb0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_RemoveResults_Builder"
    error: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_RemoveResults_Fields]) -> Raft_RemoveResults_Builder:
        return _rt.new_message(Raft_RemoveResults_Builder, fields)
class Raft_RemoveResults_Builder(Raft_RemoveResults, _rt.StructBuilder): __slots__ = ()
class Raft_RemoveResults_Promise(_rt.PendingCall[Raft_RemoveResults]): __slots__ = ()

class Raft_SendParams(_rt.StructReader, size=(1, 1), id=0xb1f8c610d8dbb7dd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_SendParams_Builder"
    msg: _rt.Data = _rt.at(0)
    takes_answer: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_SendParams_Fields]) -> Raft_SendParams_Builder:
        return _rt.new_message(Raft_SendParams_Builder, fields)
class Raft_SendParams_Builder(Raft_SendParams, _rt.StructBuilder): __slots__ = ()

class Raft_SendResults(_rt.StructReader, size=(0, 2), id=0xf26fa267f7ea2066):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_SendResults_Builder"
    error: _rt.Text = _rt.at(0)
    answer: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_SendResults_Fields]) -> Raft_SendResults_Builder:
        return _rt.new_message(Raft_SendResults_Builder, fields)
class Raft_SendResults_Builder(Raft_SendResults, _rt.StructBuilder): __slots__ = ()
class Raft_SendResults_Promise(_rt.PendingCall[Raft_SendResults]): __slots__ = ()

class Raft_PutParams(_rt.StructReader, size=(0, 1), id=0xd063789821634bd8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_PutParams_Builder"
    item: _rt.Struct[Item, Item_Builder, Item_Fields] = _rt.at(0)
    has_item = _rt.has("item")
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_PutParams_Fields]) -> Raft_PutParams_Builder:
        return _rt.new_message(Raft_PutParams_Builder, fields)
class Raft_PutParams_Builder(Raft_PutParams, _rt.StructBuilder):
    __slots__ = ()
    init_item: _rt.InitStruct[Item_Builder] = _rt.init("item")

class Raft_PutResults(_rt.StructReader, size=(0, 2), id=0x9c4beb6b068077a3):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_PutResults_Builder"
    error: _rt.Text = _rt.at(0)
    result: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_PutResults_Fields]) -> Raft_PutResults_Builder:
        return _rt.new_message(Raft_PutResults_Builder, fields)
class Raft_PutResults_Builder(Raft_PutResults, _rt.StructBuilder): __slots__ = ()
class Raft_PutResults_Promise(_rt.PendingCall[Raft_PutResults]): __slots__ = ()

class Raft_ItemsResults(_rt.StructReader, size=(0, 1), id=0xeb05cc390961a49a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_ItemsResults_Builder"
    objects: _rt.StructList[Item, Item_Builder, Item_Fields] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_ItemsResults_Fields]) -> Raft_ItemsResults_Builder:
        return _rt.new_message(Raft_ItemsResults_Builder, fields)
class Raft_ItemsResults_Builder(Raft_ItemsResults, _rt.StructBuilder):
    __slots__ = ()
    init_objects: _rt.InitList[Item_Builder] = _rt.init("objects")
class Raft_ItemsResults_Promise(_rt.PendingCall[Raft_ItemsResults]): __slots__ = ()

class Raft_MembersResults(_rt.StructReader, size=(0, 3), id=0xbd2f697b2c16b9a9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_MembersResults_Builder"
    members: _rt.InterfaceList[Raft, Raft_Server] = _rt.at(0)
    ids: _rt.UInt64List = _rt.at(1)
    learners: _rt.UInt64List = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_MembersResults_Fields]) -> Raft_MembersResults_Builder:
        return _rt.new_message(Raft_MembersResults_Builder, fields)
class Raft_MembersResults_Builder(Raft_MembersResults, _rt.StructBuilder):
    __slots__ = ()
    init_members: _rt.InitList[Raft] = _rt.init("members")
    init_ids: _rt.InitList[int] = _rt.init("ids")
    init_learners: _rt.InitList[int] = _rt.init("learners")
class Raft_MembersResults_Promise(_rt.PendingCall[Raft_MembersResults]): __slots__ = ()

class Raft_IdResults(_rt.StructReader, size=(1, 0), id=0xc07b385c303c1f57):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_IdResults_Builder"
    id: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_IdResults_Fields]) -> Raft_IdResults_Builder:
        return _rt.new_message(Raft_IdResults_Builder, fields)
class Raft_IdResults_Builder(Raft_IdResults, _rt.StructBuilder): __slots__ = ()
class Raft_IdResults_Promise(_rt.PendingCall[Raft_IdResults]): __slots__ = ()

class Raft_GetParams(_rt.StructReader, size=(0, 1), id=0xdc3f2243c31ee1d6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_GetParams_Builder"
    key: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_GetParams_Fields]) -> Raft_GetParams_Builder:
        return _rt.new_message(Raft_GetParams_Builder, fields)
class Raft_GetParams_Builder(Raft_GetParams, _rt.StructBuilder): __slots__ = ()

class Raft_GetResults(_rt.StructReader, size=(1, 1), id=0xea35ed5c03178d12):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_GetResults_Builder"
    found: _rt.Bool = _rt.at(0)
    value: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_GetResults_Fields]) -> Raft_GetResults_Builder:
        return _rt.new_message(Raft_GetResults_Builder, fields)
class Raft_GetResults_Builder(Raft_GetResults, _rt.StructBuilder): __slots__ = ()
class Raft_GetResults_Promise(_rt.PendingCall[Raft_GetResults]): __slots__ = ()

class Raft_OpenSessionResults(_rt.StructReader, size=(1, 0), id=0xa1cfaf7dbcfadd74):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_OpenSessionResults_Builder"
    session: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_OpenSessionResults_Fields]) -> Raft_OpenSessionResults_Builder:
        return _rt.new_message(Raft_OpenSessionResults_Builder, fields)
class Raft_OpenSessionResults_Builder(Raft_OpenSessionResults, _rt.StructBuilder): __slots__ = ()
class Raft_OpenSessionResults_Promise(_rt.PendingCall[Raft_OpenSessionResults]): __slots__ = ()

class Raft_PutSessionParams(_rt.StructReader, size=(3, 1), id=0x974f79b50faeefbb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_PutSessionParams_Builder"
    session: _rt.UInt64 = _rt.at(0)
    sequence: _rt.UInt64 = _rt.at(1)
    acknowledged: _rt.UInt64 = _rt.at(2)
    item: _rt.Struct[Item, Item_Builder, Item_Fields] = _rt.at(0)
    has_item = _rt.has("item")
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_PutSessionParams_Fields]) -> Raft_PutSessionParams_Builder:
        return _rt.new_message(Raft_PutSessionParams_Builder, fields)
class Raft_PutSessionParams_Builder(Raft_PutSessionParams, _rt.StructBuilder):
    __slots__ = ()
    init_item: _rt.InitStruct[Item_Builder] = _rt.init("item")

class Raft_PutSessionResults(_rt.StructReader, size=(1, 1), id=0xe995e5a9bd96c53b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_PutSessionResults_Builder"
    outcome: _rt.Enum[Outcome] = _rt.at(0)
    result: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_PutSessionResults_Fields]) -> Raft_PutSessionResults_Builder:
        return _rt.new_message(Raft_PutSessionResults_Builder, fields)
class Raft_PutSessionResults_Builder(Raft_PutSessionResults, _rt.StructBuilder): __slots__ = ()
class Raft_PutSessionResults_Promise(_rt.PendingCall[Raft_PutSessionResults]): __slots__ = ()

class Raft_CloseSessionParams(_rt.StructReader, size=(1, 0), id=0xfaa81b42ad79c643):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_CloseSessionParams_Builder"
    session: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_CloseSessionParams_Fields]) -> Raft_CloseSessionParams_Builder:
        return _rt.new_message(Raft_CloseSessionParams_Builder, fields)
class Raft_CloseSessionParams_Builder(Raft_CloseSessionParams, _rt.StructBuilder): __slots__ = ()

class Raft_RemoveIdParams(_rt.StructReader, size=(1, 0), id=0x950e3abf13a3045c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_RemoveIdParams_Builder"
    id: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_RemoveIdParams_Fields]) -> Raft_RemoveIdParams_Builder:
        return _rt.new_message(Raft_RemoveIdParams_Builder, fields)
class Raft_RemoveIdParams_Builder(Raft_RemoveIdParams, _rt.StructBuilder): __slots__ = ()

class Raft_TransferParams(_rt.StructReader, size=(1, 0), id=0xeadaebbf1448cf57):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_TransferParams_Builder"
    to: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_TransferParams_Fields]) -> Raft_TransferParams_Builder:
        return _rt.new_message(Raft_TransferParams_Builder, fields)
class Raft_TransferParams_Builder(Raft_TransferParams, _rt.StructBuilder): __slots__ = ()

class Raft_TransferResults(_rt.StructReader, size=(1, 0), id=0xc65c59cddf0546e0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_TransferResults_Builder"
    leader: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_TransferResults_Fields]) -> Raft_TransferResults_Builder:
        return _rt.new_message(Raft_TransferResults_Builder, fields)
class Raft_TransferResults_Builder(Raft_TransferResults, _rt.StructBuilder): __slots__ = ()
class Raft_TransferResults_Promise(_rt.PendingCall[Raft_TransferResults]): __slots__ = ()

class Raft_StatusResults(_rt.StructReader, size=(0, 1), id=0x857d7658ff6fee56):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_StatusResults_Builder"
    status: _rt.Struct[Status, Status_Builder, Status_Fields] = _rt.at(0)
    has_status = _rt.has("status")
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_StatusResults_Fields]) -> Raft_StatusResults_Builder:
        return _rt.new_message(Raft_StatusResults_Builder, fields)
class Raft_StatusResults_Builder(Raft_StatusResults, _rt.StructBuilder):
    __slots__ = ()
    init_status: _rt.InitStruct[Status_Builder] = _rt.init("status")
class Raft_StatusResults_Promise(_rt.PendingCall[Raft_StatusResults]): __slots__ = ()

class Raft_SnapshotParams(_rt.StructReader, size=(0, 1), id=0x895614aa9d82e419):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_SnapshotParams_Builder"
    head: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_SnapshotParams_Fields]) -> Raft_SnapshotParams_Builder:
        return _rt.new_message(Raft_SnapshotParams_Builder, fields)
class Raft_SnapshotParams_Builder(Raft_SnapshotParams, _rt.StructBuilder): __slots__ = ()

class Raft_SnapshotResults(_rt.StructReader, size=(0, 1), id=0xc39b1afb30c758f2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_SnapshotResults_Builder"
    sink: _rt.Interface[SnapshotSink, SnapshotSink_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_SnapshotResults_Fields]) -> Raft_SnapshotResults_Builder:
        return _rt.new_message(Raft_SnapshotResults_Builder, fields)
class Raft_SnapshotResults_Builder(Raft_SnapshotResults, _rt.StructBuilder): __slots__ = ()
class Raft_SnapshotResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    sink: _rt.Pipelined[SnapshotSink] = _rt.pipelined(0)
class Raft_SnapshotResults_Promise(Raft_SnapshotResults_Pipeline, _rt.PendingCall[Raft_SnapshotResults]): __slots__ = ()

class Raft_ClientResults(_rt.StructReader, size=(0, 1), id=0xf8a0e220dacc8952):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_ClientResults_Builder"
    client: _rt.Interface[Raft, Raft_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_ClientResults_Fields]) -> Raft_ClientResults_Builder:
        return _rt.new_message(Raft_ClientResults_Builder, fields)
class Raft_ClientResults_Builder(Raft_ClientResults, _rt.StructBuilder): __slots__ = ()
class Raft_ClientResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    client: _rt.Pipelined[Raft] = _rt.pipelined(0)
class Raft_ClientResults_Promise(Raft_ClientResults_Pipeline, _rt.PendingCall[Raft_ClientResults]): __slots__ = ()

class Raft_ChangeParams(_rt.StructReader, size=(2, 1), id=0xef8247c27e0d5604):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_ChangeParams_Builder"
    id: _rt.UInt64 = _rt.at(0)
    node: _rt.Interface[Raft, Raft_Server] = _rt.at(0)
    goal: _rt.Enum[Goal] = _rt.at(4)
    timeout_ms: _rt.UInt32 = _rt.at(3)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_ChangeParams_Fields]) -> Raft_ChangeParams_Builder:
        return _rt.new_message(Raft_ChangeParams_Builder, fields)
class Raft_ChangeParams_Builder(Raft_ChangeParams, _rt.StructBuilder): __slots__ = ()

class Raft_ChangeResults(_rt.StructReader, size=(1, 0), id=0xe6127616dcc1b264):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Raft_ChangeResults_Builder"
    led: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Raft_ChangeResults_Fields]) -> Raft_ChangeResults_Builder:
        return _rt.new_message(Raft_ChangeResults_Builder, fields)
class Raft_ChangeResults_Builder(Raft_ChangeResults, _rt.StructBuilder): __slots__ = ()
class Raft_ChangeResults_Promise(_rt.PendingCall[Raft_ChangeResults]): __slots__ = ()

class Raft(_rt.Client, id=0xbfb4702210603dcb):
    __slots__ = ()
    AddParams: _rt.TypeAlias = "Raft_AddParams"
    AddResults: _rt.TypeAlias = "Raft_AddResults"
    RemoveParams: _rt.TypeAlias = "Raft_RemoveParams"
    RemoveResults: _rt.TypeAlias = "Raft_RemoveResults"
    SendParams: _rt.TypeAlias = "Raft_SendParams"
    SendResults: _rt.TypeAlias = "Raft_SendResults"
    PutParams: _rt.TypeAlias = "Raft_PutParams"
    PutResults: _rt.TypeAlias = "Raft_PutResults"
    ItemsParams: _rt.TypeAlias = "_rt.Empty"
    ItemsResults: _rt.TypeAlias = "Raft_ItemsResults"
    MembersParams: _rt.TypeAlias = "_rt.Empty"
    MembersResults: _rt.TypeAlias = "Raft_MembersResults"
    IdParams: _rt.TypeAlias = "_rt.Empty"
    IdResults: _rt.TypeAlias = "Raft_IdResults"
    GetParams: _rt.TypeAlias = "Raft_GetParams"
    GetResults: _rt.TypeAlias = "Raft_GetResults"
    OpenSessionParams: _rt.TypeAlias = "_rt.Empty"
    OpenSessionResults: _rt.TypeAlias = "Raft_OpenSessionResults"
    PutSessionParams: _rt.TypeAlias = "Raft_PutSessionParams"
    PutSessionResults: _rt.TypeAlias = "Raft_PutSessionResults"
    CloseSessionParams: _rt.TypeAlias = "Raft_CloseSessionParams"
    CloseSessionResults: _rt.TypeAlias = "_rt.Empty"
    RemoveIdParams: _rt.TypeAlias = "Raft_RemoveIdParams"
    RemoveIdResults: _rt.TypeAlias = "_rt.Empty"
    TransferParams: _rt.TypeAlias = "Raft_TransferParams"
    TransferResults: _rt.TypeAlias = "Raft_TransferResults"
    StatusParams: _rt.TypeAlias = "_rt.Empty"
    StatusResults: _rt.TypeAlias = "Raft_StatusResults"
    SnapshotParams: _rt.TypeAlias = "Raft_SnapshotParams"
    SnapshotResults: _rt.TypeAlias = "Raft_SnapshotResults"
    ClientParams: _rt.TypeAlias = "_rt.Empty"
    ClientResults: _rt.TypeAlias = "Raft_ClientResults"
    StoppedParams: _rt.TypeAlias = "_rt.Empty"
    StoppedResults: _rt.TypeAlias = "_rt.Empty"
    ChangeParams: _rt.TypeAlias = "Raft_ChangeParams"
    ChangeResults: _rt.TypeAlias = "Raft_ChangeResults"
    Server: _rt.TypeAlias = "Raft_Server"
    @_rt.method(0)
    def add(self, **params: _rt.Unpack[Raft_AddParams_Fields]) -> Raft_AddResults_Promise:
        """Add `node`, which must have started empty, as a learner and then promote it to a voter. Returns all other
        members once the change is in effect. Idempotent. `error` is always empty, because failures raise
        exceptions.
        """
        ...
    @_rt.method(1)
    def remove(self, **params: _rt.Unpack[Raft_RemoveParams_Fields]) -> Raft_RemoveResults_Promise:
        """Remove `node` from the group. Use `removeId` for an unreachable member."""
        ...
    @_rt.method(2)
    def send(self, **params: _rt.Unpack[Raft_SendParams_Fields]) -> Raft_SendResults_Promise:
        """Deliver a peer's Raft messages, in this project's encoding. If `takesAnswer` is set, `answer` may carry
        messages for that peer, in the same encoding.
        """
        ...
    @_rt.method(3)
    def put(self, **params: _rt.Unpack[Raft_PutParams_Fields]) -> Raft_PutResults_Promise:
        """Propose an item to the replicated state machine. Returns once it is committed and applied on this member.
        After a `disconnected` exception the outcome is unknown; any other exception means that the item was not
        committed.
        """
        ...
    @_rt.method(4)
    def items(self) -> Raft_ItemsResults_Promise:
        """List the state machine's items. The read is linearizable."""
        ...
    @_rt.method(5)
    def members(self) -> Raft_MembersResults_Promise:
        """List all members, including this one. `ids` is parallel to `members`; `learners` are the non-voting
        members.
        """
        ...
    @_rt.method(6)
    def id(self) -> Raft_IdResults_Promise: ...
    @_rt.method(7)
    def get(self, **params: _rt.Unpack[Raft_GetParams_Fields]) -> Raft_GetResults_Promise:
        """Read a key from the state machine. The read is linearizable."""
        ...
    @_rt.method(8)
    def open_session(self) -> Raft_OpenSessionResults_Promise:
        """Register a client session in the log, for use with `putSession`."""
        ...
    @_rt.method(9)
    def put_session(self, **params: _rt.Unpack[Raft_PutSessionParams_Fields]) -> Raft_PutSessionResults_Promise:
        """Like `put`, but applied only once per session and sequence number, even if it is retried on other members.
        The client promises not to retry sequence numbers up to `acknowledged`.
        """
        ...
    @_rt.method(10)
    def close_session(self, **params: _rt.Unpack[Raft_CloseSessionParams_Fields]) -> _rt.Empty_Promise: ...
    @_rt.method(11)
    def remove_id(self, **params: _rt.Unpack[Raft_RemoveIdParams_Fields]) -> _rt.Empty_Promise:
        """Like `remove`, for a member that may be dead."""
        ...
    @_rt.method(12)
    def transfer(self, **params: _rt.Unpack[Raft_TransferParams_Fields]) -> Raft_TransferResults_Promise:
        """Transfer leadership to a voter, or to the most up-to-date one if `to` is 0. Returns the resulting leader."""
        ...
    @_rt.method(13)
    def status(self) -> Raft_StatusResults_Promise: ...
    @_rt.method(14)
    def snapshot(self, **params: _rt.Unpack[Raft_SnapshotParams_Fields]) -> Raft_SnapshotResults_Promise:
        """Start receiving a snapshot from the leader."""
        ...
    @_rt.method(15)
    def client(self) -> Raft_ClientResults_Promise:
        """Return a view of this member that can write, read and inspect, but cannot change the membership or send
        Raft messages.
        """
        ...
    @_rt.method(16)
    def stopped(self) -> _rt.Empty_Promise:
        """Returns when the member stops. A pending call lets the caller detect that immediately."""
        ...
    @_rt.method(17)
    def change(self, **params: _rt.Unpack[Raft_ChangeParams_Fields]) -> Raft_ChangeResults_Promise:
        """Forward a membership change to the leader. Returns once it is in effect. If `led` is false, this member is
        not the leader and nothing was changed.
        """
        ...
class Raft_Server(_rt.Server, client=Raft):
    __slots__ = ()
    @_rt.abstractmethod
    async def add(
        self, *, node: Raft, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_AddResults, Raft_AddResults_Fields]: ...
    @_rt.abstractmethod
    async def remove(
        self, *, node: Raft, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_RemoveResults, Raft_RemoveResults_Fields]: ...
    @_rt.abstractmethod
    async def send(
        self, *, msg: memoryview, takes_answer: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_SendResults, Raft_SendResults_Fields]: ...
    @_rt.abstractmethod
    async def put(
        self, *, item: Item, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_PutResults, Raft_PutResults_Fields]: ...
    @_rt.abstractmethod
    async def items(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_ItemsResults, Raft_ItemsResults_Fields]: ...
    @_rt.abstractmethod
    async def members(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_MembersResults, Raft_MembersResults_Fields]: ...
    @_rt.abstractmethod
    async def id(self, *, context: _rt.CallContext) -> _rt.Returns[Raft_IdResults, Raft_IdResults_Fields]: ...
    @_rt.abstractmethod
    async def get(
        self, *, key: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_GetResults, Raft_GetResults_Fields]: ...
    @_rt.abstractmethod
    async def open_session(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_OpenSessionResults, Raft_OpenSessionResults_Fields]: ...
    @_rt.abstractmethod
    async def put_session(
        self, *, session: int, sequence: int, acknowledged: int, item: Item, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_PutSessionResults, Raft_PutSessionResults_Fields]: ...
    @_rt.abstractmethod
    async def close_session(
        self, *, session: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def remove_id(
        self, *, id: int, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def transfer(
        self, *, to: int, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_TransferResults, Raft_TransferResults_Fields]: ...
    @_rt.abstractmethod
    async def status(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_StatusResults, Raft_StatusResults_Fields]: ...
    @_rt.abstractmethod
    async def snapshot(
        self, *, head: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_SnapshotResults, Raft_SnapshotResults_Fields]: ...
    @_rt.abstractmethod
    async def client(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_ClientResults, Raft_ClientResults_Fields]: ...
    @_rt.abstractmethod
    async def stopped(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def change(
        self, *, id: int, node: Raft, goal: Goal, timeout_ms: int, context: _rt.CallContext,
    ) -> _rt.Returns[Raft_ChangeResults, Raft_ChangeResults_Fields]: ...

class Item(_rt.StructReader, size=(0, 2), id=0xae462da6618b7135):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Item_Builder"
    key: _rt.Data = _rt.at(0)
    value: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Item_Fields]) -> Item_Builder:
        return _rt.new_message(Item_Builder, fields)
class Item_Builder(Item, _rt.StructBuilder): __slots__ = ()
class Item_Promise(_rt.PendingCall[Item]): __slots__ = ()

class Status(_rt.StructReader, size=(9, 2), id=0xc274061d99837ca8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Status_Builder"
    id: _rt.UInt64 = _rt.at(0)
    role: _rt.Enum[Role] = _rt.at(4)
    term: _rt.UInt64 = _rt.at(2)
    leader: _rt.UInt64 = _rt.at(3, doc="""0 if no leader is known.""")
    committed: _rt.UInt64 = _rt.at(4)
    applied: _rt.UInt64 = _rt.at(5)
    last_index: _rt.UInt64 = _rt.at(6)
    first_index: _rt.UInt64 = _rt.at(7)
    snapshot_index: _rt.UInt64 = _rt.at(8)
    voters: _rt.UInt64List = _rt.at(0)
    learners: _rt.UInt64List = _rt.at(1)
    sessions: _rt.UInt32 = _rt.at(3)
    @staticmethod
    def new(**fields: _rt.Unpack[Status_Fields]) -> Status_Builder:
        return _rt.new_message(Status_Builder, fields)
class Status_Builder(Status, _rt.StructBuilder):
    __slots__ = ()
    init_voters: _rt.InitList[int] = _rt.init("voters")
    init_learners: _rt.InitList[int] = _rt.init("learners")
class Status_Promise(_rt.PendingCall[Status]): __slots__ = ()

class SnapshotSink_WriteParams(_rt.StructReader, size=(0, 1), id=0xfe88b61f30fb45f7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "SnapshotSink_WriteParams_Builder"
    data: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[SnapshotSink_WriteParams_Fields]) -> SnapshotSink_WriteParams_Builder:
        return _rt.new_message(SnapshotSink_WriteParams_Builder, fields)
class SnapshotSink_WriteParams_Builder(SnapshotSink_WriteParams, _rt.StructBuilder): __slots__ = ()

class SnapshotSink(_rt.Client, id=0x9d81a00d56df97ea):
    __slots__ = ()
    WriteParams: _rt.TypeAlias = "SnapshotSink_WriteParams"
    DoneParams: _rt.TypeAlias = "_rt.Empty"
    DoneResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "SnapshotSink_Server"
    @_rt.method(0)
    def write(self, **params: _rt.Unpack[SnapshotSink_WriteParams_Fields]) -> _rt.Awaitable[None]:
        """Append the next chunk."""
        ...
    @_rt.method(1)
    def done(self) -> _rt.Empty_Promise:
        """Finish the transfer. Returns once the snapshot has been verified and accepted."""
        ...
class SnapshotSink_Server(_rt.Server, client=SnapshotSink):
    __slots__ = ()
    @_rt.abstractmethod
    async def write(self, *, data: memoryview, context: _rt.CallContext) -> None: ...
    @_rt.abstractmethod
    async def done(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Raft_AddParams_Fields = _rt.TypedDict("Raft_AddParams_Fields", {
        "node": "Raft | Raft_Server | None",
    }, total=False)
    Raft_AddResults_Fields = _rt.TypedDict("Raft_AddResults_Fields", {
        "nodes": "_rt.Iterable[Raft | Raft_Server | None]", "error": "str",
    }, total=False)
    Raft_RemoveParams_Fields = _rt.TypedDict("Raft_RemoveParams_Fields", {
        "node": "Raft | Raft_Server | None",
    }, total=False)
    Raft_RemoveResults_Fields = _rt.TypedDict("Raft_RemoveResults_Fields", {"error": "str"}, total=False)
    Raft_SendParams_Fields = _rt.TypedDict("Raft_SendParams_Fields", {
        "msg": "_rt.Bytes | None", "takes_answer": "bool",
    }, total=False)
    Raft_SendResults_Fields = _rt.TypedDict("Raft_SendResults_Fields", {
        "error": "str", "answer": "_rt.Bytes",
    }, total=False)
    Raft_PutParams_Fields = _rt.TypedDict("Raft_PutParams_Fields", {
        "item": "Item | Item_Fields | None",
    }, total=False)
    Raft_PutResults_Fields = _rt.TypedDict("Raft_PutResults_Fields", {
        "error": "str", "result": "_rt.Bytes",
    }, total=False)
    Raft_ItemsResults_Fields = _rt.TypedDict("Raft_ItemsResults_Fields", {
        "objects": "_rt.Iterable[Item | Item_Fields]",
    }, total=False)
    Raft_MembersResults_Fields = _rt.TypedDict("Raft_MembersResults_Fields", {
        "members": "_rt.Iterable[Raft | Raft_Server | None]", "ids": "_rt.Iterable[int]",
        "learners": "_rt.Iterable[int]",
    }, total=False)
    Raft_IdResults_Fields = _rt.TypedDict("Raft_IdResults_Fields", {"id": "int"}, total=False)
    Raft_GetParams_Fields = _rt.TypedDict("Raft_GetParams_Fields", {"key": "_rt.Bytes | None"}, total=False)
    Raft_GetResults_Fields = _rt.TypedDict("Raft_GetResults_Fields", {
        "found": "bool", "value": "_rt.Bytes",
    }, total=False)
    Raft_OpenSessionResults_Fields = _rt.TypedDict("Raft_OpenSessionResults_Fields", {
        "session": "int",
    }, total=False)
    Raft_PutSessionParams_Fields = _rt.TypedDict("Raft_PutSessionParams_Fields", {
        "session": "int", "sequence": "int", "acknowledged": "int", "item": "Item | Item_Fields | None",
    }, total=False)
    Raft_PutSessionResults_Fields = _rt.TypedDict("Raft_PutSessionResults_Fields", {
        "outcome": "Outcome", "result": "_rt.Bytes",
    }, total=False)
    Raft_CloseSessionParams_Fields = _rt.TypedDict("Raft_CloseSessionParams_Fields", {
        "session": "int",
    }, total=False)
    Raft_RemoveIdParams_Fields = _rt.TypedDict("Raft_RemoveIdParams_Fields", {"id": "int"}, total=False)
    Raft_TransferParams_Fields = _rt.TypedDict("Raft_TransferParams_Fields", {"to": "int"}, total=False)
    Raft_TransferResults_Fields = _rt.TypedDict("Raft_TransferResults_Fields", {"leader": "int"}, total=False)
    Raft_StatusResults_Fields = _rt.TypedDict("Raft_StatusResults_Fields", {
        "status": "Status | Status_Fields",
    }, total=False)
    Raft_SnapshotParams_Fields = _rt.TypedDict("Raft_SnapshotParams_Fields", {
        "head": "_rt.Bytes | None",
    }, total=False)
    Raft_SnapshotResults_Fields = _rt.TypedDict("Raft_SnapshotResults_Fields", {
        "sink": "SnapshotSink | SnapshotSink_Server | None",
    }, total=False)
    Raft_ClientResults_Fields = _rt.TypedDict("Raft_ClientResults_Fields", {
        "client": "Raft | Raft_Server | None",
    }, total=False)
    Raft_ChangeParams_Fields = _rt.TypedDict("Raft_ChangeParams_Fields", {
        "id": "int", "node": "Raft | Raft_Server | None", "goal": "Goal", "timeout_ms": "int",
    }, total=False)
    Raft_ChangeResults_Fields = _rt.TypedDict("Raft_ChangeResults_Fields", {"led": "bool"}, total=False)
    Item_Fields = _rt.TypedDict("Item_Fields", {"key": "_rt.Bytes", "value": "_rt.Bytes"}, total=False)
    Status_Fields = _rt.TypedDict("Status_Fields", {
        "id": "int", "role": "Role", "term": "int", "leader": "int", "committed": "int", "applied": "int",
        "last_index": "int", "first_index": "int", "snapshot_index": "int", "voters": "_rt.Iterable[int]",
        "learners": "_rt.Iterable[int]", "sessions": "int",
    }, total=False)
    SnapshotSink_WriteParams_Fields = _rt.TypedDict("SnapshotSink_WriteParams_Fields", {
        "data": "_rt.Bytes | None",
    }, total=False)
