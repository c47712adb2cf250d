"""Generated from backup.capnp by `python -m wetware.capnp.generate`; do not edit.

Backup and restore of a cluster's key-value store.

A chunk is a sequence of items in the order of their keys. Each item is the length of its key (16 bits) and of its
value (32), its version (64) and `created` (64), all little-endian, followed by the key and the value.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0x825255e73652d748

class Backups_SnapshotResults(_rt.StructReader, size=(3, 1), id=0xe55f7834a64466bd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Backups_SnapshotResults_Builder"
    snapshot: _rt.Interface[Snapshot, Snapshot_Server] = _rt.at(0)
    revision: _rt.UInt64 = _rt.at(0)
    keys: _rt.UInt64 = _rt.at(1)
    unsaved: _rt.UInt32 = _rt.at(4)
    @staticmethod
    def new(**fields: _rt.Unpack[Backups_SnapshotResults_Fields]) -> Backups_SnapshotResults_Builder:
        return _rt.new_message(Backups_SnapshotResults_Builder, fields)
class Backups_SnapshotResults_Builder(Backups_SnapshotResults, _rt.StructBuilder): __slots__ = ()
class Backups_SnapshotResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    snapshot: _rt.Pipelined[Snapshot] = _rt.pipelined(0)
class Backups_SnapshotResults_Promise(Backups_SnapshotResults_Pipeline, _rt.PendingCall[Backups_SnapshotResults]): __slots__ = ()

class Backups_RestoreParams(_rt.StructReader, size=(1, 0), id=0x878cf234cd44654a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Backups_RestoreParams_Builder"
    revision: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Backups_RestoreParams_Fields]) -> Backups_RestoreParams_Builder:
        return _rt.new_message(Backups_RestoreParams_Builder, fields)
class Backups_RestoreParams_Builder(Backups_RestoreParams, _rt.StructBuilder): __slots__ = ()

class Backups_RestoreResults(_rt.StructReader, size=(0, 1), id=0xf4de3d8905a1b302):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Backups_RestoreResults_Builder"
    restore: _rt.Interface[Restore, Restore_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Backups_RestoreResults_Fields]) -> Backups_RestoreResults_Builder:
        return _rt.new_message(Backups_RestoreResults_Builder, fields)
class Backups_RestoreResults_Builder(Backups_RestoreResults, _rt.StructBuilder): __slots__ = ()
class Backups_RestoreResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    restore: _rt.Pipelined[Restore] = _rt.pipelined(0)
class Backups_RestoreResults_Promise(Backups_RestoreResults_Pipeline, _rt.PendingCall[Backups_RestoreResults]): __slots__ = ()

class Backups_RetainParams(_rt.StructReader, size=(1, 0), id=0xb0104fbc628b484c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Backups_RetainParams_Builder"
    save: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Backups_RetainParams_Fields]) -> Backups_RetainParams_Builder:
        return _rt.new_message(Backups_RetainParams_Builder, fields)
class Backups_RetainParams_Builder(Backups_RetainParams, _rt.StructBuilder): __slots__ = ()

class Backups_RetainResults(_rt.StructReader, size=(1, 3), id=0xf2d09cfd6dccb8da):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Backups_RetainResults_Builder"
    retention: _rt.Capability = _rt.at(0)
    pins: _rt.DataList = _rt.at(1)
    sessions: _rt.DataList = _rt.at(2)
    unsaved: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Backups_RetainResults_Fields]) -> Backups_RetainResults_Builder:
        return _rt.new_message(Backups_RetainResults_Builder, fields)
class Backups_RetainResults_Builder(Backups_RetainResults, _rt.StructBuilder):
    __slots__ = ()
    init_pins: _rt.InitList[memoryview] = _rt.init("pins")
    init_sessions: _rt.InitList[memoryview] = _rt.init("sessions")
class Backups_RetainResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    retention: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
class Backups_RetainResults_Promise(Backups_RetainResults_Pipeline, _rt.PendingCall[Backups_RetainResults]): __slots__ = ()

class Backups(_rt.Client, id=0xea71ffce8a791088):
    """Gives access to the data of all accounts, so it is for operators only."""
    __slots__ = ()
    SnapshotParams: _rt.TypeAlias = "_rt.Empty"
    SnapshotResults: _rt.TypeAlias = "Backups_SnapshotResults"
    RestoreParams: _rt.TypeAlias = "Backups_RestoreParams"
    RestoreResults: _rt.TypeAlias = "Backups_RestoreResults"
    RetainParams: _rt.TypeAlias = "Backups_RetainParams"
    RetainResults: _rt.TypeAlias = "Backups_RetainResults"
    Server: _rt.TypeAlias = "Backups_Server"
    @_rt.method(0)
    def snapshot(self) -> Backups_SnapshotResults_Promise:
        """A consistent view of the store at `revision`. `keys` estimates the number of its keys. `unsaved` is the sum of
        the nodes' results of `retain`.
        """
        ...
    @_rt.method(1)
    def restore(self, **params: _rt.Unpack[Backups_RestoreParams_Fields]) -> Backups_RestoreResults_Promise:
        """Start restoring into an empty store. Writes after the restore get versions above `revision`."""
        ...
    @_rt.method(2)
    def retain(self, **params: _rt.Unpack[Backups_RetainParams_Fields]) -> Backups_RetainResults_Promise:
        """Keep the blobs that this node has now, until the result is released or their space is needed. The lists have
        the CIDs of its pinned blobs and saved sessions; long ones are cut. With `save`, it first saves its awake
        sandboxes; `unsaved` counts those that it could not save completely.
        """
        ...
class Backups_Server(_rt.Server, client=Backups):
    __slots__ = ()
    @_rt.abstractmethod
    async def snapshot(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Backups_SnapshotResults, Backups_SnapshotResults_Fields]: ...
    @_rt.abstractmethod
    async def restore(
        self, *, revision: int, context: _rt.CallContext,
    ) -> _rt.Returns[Backups_RestoreResults, Backups_RestoreResults_Fields]: ...
    @_rt.abstractmethod
    async def retain(
        self, *, save: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Backups_RetainResults, Backups_RetainResults_Fields]: ...

class Snapshot_ReadResults(_rt.StructReader, size=(0, 1), id=0xa98db650796d593f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Snapshot_ReadResults_Builder"
    chunk: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Snapshot_ReadResults_Fields]) -> Snapshot_ReadResults_Builder:
        return _rt.new_message(Snapshot_ReadResults_Builder, fields)
class Snapshot_ReadResults_Builder(Snapshot_ReadResults, _rt.StructBuilder): __slots__ = ()
class Snapshot_ReadResults_Promise(_rt.PendingCall[Snapshot_ReadResults]): __slots__ = ()

class Snapshot_BlobsParams(_rt.StructReader, size=(1, 0), id=0xc62b1812616da77a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Snapshot_BlobsParams_Builder"
    start: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Snapshot_BlobsParams_Fields]) -> Snapshot_BlobsParams_Builder:
        return _rt.new_message(Snapshot_BlobsParams_Builder, fields)
class Snapshot_BlobsParams_Builder(Snapshot_BlobsParams, _rt.StructBuilder): __slots__ = ()

class Snapshot_BlobsResults(_rt.StructReader, size=(1, 1), id=0xade1aff195dfe1cc):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Snapshot_BlobsResults_Builder"
    cids: _rt.DataList = _rt.at(0)
    omitted_pins: _rt.UInt32 = _rt.at(0)
    omitted_sessions: _rt.UInt32 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Snapshot_BlobsResults_Fields]) -> Snapshot_BlobsResults_Builder:
        return _rt.new_message(Snapshot_BlobsResults_Builder, fields)
class Snapshot_BlobsResults_Builder(Snapshot_BlobsResults, _rt.StructBuilder):
    __slots__ = ()
    init_cids: _rt.InitList[memoryview] = _rt.init("cids")
class Snapshot_BlobsResults_Promise(_rt.PendingCall[Snapshot_BlobsResults]): __slots__ = ()

class Snapshot_SourceParams(_rt.StructReader, size=(0, 1), id=0xf5e5e99c9f806c75):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Snapshot_SourceParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Snapshot_SourceParams_Fields]) -> Snapshot_SourceParams_Builder:
        return _rt.new_message(Snapshot_SourceParams_Builder, fields)
class Snapshot_SourceParams_Builder(Snapshot_SourceParams, _rt.StructBuilder): __slots__ = ()

class Snapshot_SourceResults(_rt.StructReader, size=(0, 1), id=0x8f9d5ef694085212):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Snapshot_SourceResults_Builder"
    source: _rt.Interface[blobs_capnp.BlobSource, blobs_capnp.BlobSource_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Snapshot_SourceResults_Fields]) -> Snapshot_SourceResults_Builder:
        return _rt.new_message(Snapshot_SourceResults_Builder, fields)
class Snapshot_SourceResults_Builder(Snapshot_SourceResults, _rt.StructBuilder): __slots__ = ()
class Snapshot_SourceResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    source: _rt.Pipelined[blobs_capnp.BlobSource] = _rt.pipelined(0)
class Snapshot_SourceResults_Promise(Snapshot_SourceResults_Pipeline, _rt.PendingCall[Snapshot_SourceResults]): __slots__ = ()

class Snapshot(_rt.Client, id=0xcafb8ef0c9fbf5c9):
    __slots__ = ()
    ReadParams: _rt.TypeAlias = "_rt.Empty"
    ReadResults: _rt.TypeAlias = "Snapshot_ReadResults"
    BlobsParams: _rt.TypeAlias = "Snapshot_BlobsParams"
    BlobsResults: _rt.TypeAlias = "Snapshot_BlobsResults"
    SourceParams: _rt.TypeAlias = "Snapshot_SourceParams"
    SourceResults: _rt.TypeAlias = "Snapshot_SourceResults"
    Server: _rt.TypeAlias = "Snapshot_Server"
    @_rt.method(0)
    def read(self) -> Snapshot_ReadResults_Promise:
        """The next items; empty at the end. Keys that belong to a lease are left out."""
        ...
    @_rt.method(1)
    def blobs(self, **params: _rt.Unpack[Snapshot_BlobsParams_Fields]) -> Snapshot_BlobsResults_Promise:
        """After the last chunk, return a page of the blobs that the items reference; empty at the end. The numbers count
        the nodes' pinned blobs and saved sessions that no item references.
        """
        ...
    @_rt.method(2)
    def source(self, **params: _rt.Unpack[Snapshot_SourceParams_Fields]) -> Snapshot_SourceResults_Promise:
        """A node that has the blob; null if no reachable node has it."""
        ...
class Snapshot_Server(_rt.Server, client=Snapshot):
    __slots__ = ()
    @_rt.abstractmethod
    async def read(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Snapshot_ReadResults, Snapshot_ReadResults_Fields]: ...
    @_rt.abstractmethod
    async def blobs(
        self, *, start: int, context: _rt.CallContext,
    ) -> _rt.Returns[Snapshot_BlobsResults, Snapshot_BlobsResults_Fields]: ...
    @_rt.abstractmethod
    async def source(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Snapshot_SourceResults, Snapshot_SourceResults_Fields]: ...

class Restore_WriteParams(_rt.StructReader, size=(0, 1), id=0xd6a37becc54e64ba):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Restore_WriteParams_Builder"
    chunk: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Restore_WriteParams_Fields]) -> Restore_WriteParams_Builder:
        return _rt.new_message(Restore_WriteParams_Builder, fields)
class Restore_WriteParams_Builder(Restore_WriteParams, _rt.StructBuilder): __slots__ = ()

class Restore_AddBlobParams(_rt.StructReader, size=(0, 2), id=0xe596c05cf2a3d7f7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Restore_AddBlobParams_Builder"
    cid: _rt.Data = _rt.at(0)
    source: _rt.Interface[blobs_capnp.BlobSource, blobs_capnp.BlobSource_Server] = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Restore_AddBlobParams_Fields]) -> Restore_AddBlobParams_Builder:
        return _rt.new_message(Restore_AddBlobParams_Builder, fields)
class Restore_AddBlobParams_Builder(Restore_AddBlobParams, _rt.StructBuilder): __slots__ = ()

class Restore_CommitResults(_rt.StructReader, size=(1, 1), id=0x85ad16885ebd962c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Restore_CommitResults_Builder"
    revision: _rt.UInt64 = _rt.at(0)
    warnings: _rt.TextList = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Restore_CommitResults_Fields]) -> Restore_CommitResults_Builder:
        return _rt.new_message(Restore_CommitResults_Builder, fields)
class Restore_CommitResults_Builder(Restore_CommitResults, _rt.StructBuilder):
    __slots__ = ()
    init_warnings: _rt.InitList[str] = _rt.init("warnings")
class Restore_CommitResults_Promise(_rt.PendingCall[Restore_CommitResults]): __slots__ = ()

class Restore(_rt.Client, id=0xba43119d4fdf25b8):
    """Releasing this capability before `commit` abandons the restore."""
    __slots__ = ()
    WriteParams: _rt.TypeAlias = "Restore_WriteParams"
    WriteResults: _rt.TypeAlias = "_rt.Empty"
    AddBlobParams: _rt.TypeAlias = "Restore_AddBlobParams"
    AddBlobResults: _rt.TypeAlias = "_rt.Empty"
    CommitParams: _rt.TypeAlias = "_rt.Empty"
    CommitResults: _rt.TypeAlias = "Restore_CommitResults"
    Server: _rt.TypeAlias = "Restore_Server"
    @_rt.method(0)
    def write(self, **params: _rt.Unpack[Restore_WriteParams_Fields]) -> _rt.Empty_Promise: ...
    @_rt.method(1)
    def add_blob(self, **params: _rt.Unpack[Restore_AddBlobParams_Fields]) -> _rt.Empty_Promise:
        """After the last chunk, fetch and replicate a blob. Has no effect if no item references it."""
        ...
    @_rt.method(2)
    def commit(self) -> Restore_CommitResults_Promise:
        """Start serving the restored store. `warnings` describe restored data that this cluster cannot use."""
        ...
class Restore_Server(_rt.Server, client=Restore):
    __slots__ = ()
    @_rt.abstractmethod
    async def write(
        self, *, chunk: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def add_blob(
        self, *, cid: memoryview, source: blobs_capnp.BlobSource, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def commit(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Restore_CommitResults, Restore_CommitResults_Fields]: ...

if _rt.TYPE_CHECKING:
    from . import blobs_capnp
else:
    blobs_capnp = _rt.schema_module(globals(), 'blobs.capnp', 'blobs_capnp', 0xd1f0c53b7a2e9b46)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Backups_SnapshotResults_Fields = _rt.TypedDict("Backups_SnapshotResults_Fields", {
        "snapshot": "Snapshot | Snapshot_Server | None", "revision": "int", "keys": "int", "unsaved": "int",
    }, total=False)
    Backups_RestoreParams_Fields = _rt.TypedDict("Backups_RestoreParams_Fields", {
        "revision": "int",
    }, total=False)
    Backups_RestoreResults_Fields = _rt.TypedDict("Backups_RestoreResults_Fields", {
        "restore": "Restore | Restore_Server | None",
    }, total=False)
    Backups_RetainParams_Fields = _rt.TypedDict("Backups_RetainParams_Fields", {"save": "bool"}, total=False)
    Backups_RetainResults_Fields = _rt.TypedDict("Backups_RetainResults_Fields", {
        "retention": "_rt.AnyClient | _rt.AnyServer | None", "pins": "_rt.Iterable[_rt.Bytes]",
        "sessions": "_rt.Iterable[_rt.Bytes]", "unsaved": "int",
    }, total=False)
    Snapshot_ReadResults_Fields = _rt.TypedDict("Snapshot_ReadResults_Fields", {
        "chunk": "_rt.Bytes",
    }, total=False)
    Snapshot_BlobsParams_Fields = _rt.TypedDict("Snapshot_BlobsParams_Fields", {"start": "int"}, total=False)
    Snapshot_BlobsResults_Fields = _rt.TypedDict("Snapshot_BlobsResults_Fields", {
        "cids": "_rt.Iterable[_rt.Bytes]", "omitted_pins": "int", "omitted_sessions": "int",
    }, total=False)
    Snapshot_SourceParams_Fields = _rt.TypedDict("Snapshot_SourceParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    Snapshot_SourceResults_Fields = _rt.TypedDict("Snapshot_SourceResults_Fields", {
        "source": "blobs_capnp.BlobSource | blobs_capnp.BlobSource_Server | None",
    }, total=False)
    Restore_WriteParams_Fields = _rt.TypedDict("Restore_WriteParams_Fields", {
        "chunk": "_rt.Bytes | None",
    }, total=False)
    Restore_AddBlobParams_Fields = _rt.TypedDict("Restore_AddBlobParams_Fields", {
        "cid": "_rt.Bytes | None", "source": "blobs_capnp.BlobSource | blobs_capnp.BlobSource_Server | None",
    }, total=False)
    Restore_CommitResults_Fields = _rt.TypedDict("Restore_CommitResults_Fields", {
        "revision": "int", "warnings": "_rt.Iterable[str]",
    }, total=False)
