"""Generated from capstore.capnp by `python -m wetware.capnp.generate`; do not edit.

The capability store: capabilities registered by name.

Wire-compatible with capstore.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
are the same. Additions come last in each interface.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xbbe22aa2756d2943

class VersionedStore_State(_rt.CapnpEnum):
    LIVE = 0
    LOST = 1
    DELETED = 2

class CapStore_SetParams(_rt.StructReader, size=(0, 2), id=0x936bc1015cfb6c3c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "CapStore_SetParams_Builder"
    id: _rt.Text = _rt.at(0)
    cap: _rt.Capability = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[CapStore_SetParams_Fields]) -> CapStore_SetParams_Builder:
        return _rt.new_message(CapStore_SetParams_Builder, fields)
class CapStore_SetParams_Builder(CapStore_SetParams, _rt.StructBuilder): __slots__ = ()

class CapStore_SetResults(_rt.StructReader, size=(1, 0), id=0xbbb39de5aadd52fa):
    __slots__ = ()
    Builder: _rt.TypeAlias = "CapStore_SetResults_Builder"
    version: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[CapStore_SetResults_Fields]) -> CapStore_SetResults_Builder:
        return _rt.new_message(CapStore_SetResults_Builder, fields)
class CapStore_SetResults_Builder(CapStore_SetResults, _rt.StructBuilder): __slots__ = ()
class CapStore_SetResults_Promise(_rt.PendingCall[CapStore_SetResults]): __slots__ = ()

class CapStore_GetParams(_rt.StructReader, size=(0, 1), id=0x84593aa9eaf7e35f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "CapStore_GetParams_Builder"
    id: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[CapStore_GetParams_Fields]) -> CapStore_GetParams_Builder:
        return _rt.new_message(CapStore_GetParams_Builder, fields)
class CapStore_GetParams_Builder(CapStore_GetParams, _rt.StructBuilder): __slots__ = ()

class CapStore_GetResults(_rt.StructReader, size=(1, 1), id=0xd18d94ef56d454f3):
    __slots__ = ()
    Builder: _rt.TypeAlias = "CapStore_GetResults_Builder"
    cap: _rt.Capability = _rt.at(0)
    version: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[CapStore_GetResults_Fields]) -> CapStore_GetResults_Builder:
        return _rt.new_message(CapStore_GetResults_Builder, fields)
class CapStore_GetResults_Builder(CapStore_GetResults, _rt.StructBuilder): __slots__ = ()
class CapStore_GetResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    cap: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
class CapStore_GetResults_Promise(CapStore_GetResults_Pipeline, _rt.PendingCall[CapStore_GetResults]): __slots__ = ()

class CapStore(_rt.Client, id=0xe2a50b868aef45c6):
    """A node's registry of named capabilities. A name is 1 to 255 bytes of text. Nodes implement
    `VersionedStore`.
    """
    __slots__ = ()
    SetParams: _rt.TypeAlias = "CapStore_SetParams"
    SetResults: _rt.TypeAlias = "CapStore_SetResults"
    GetParams: _rt.TypeAlias = "CapStore_GetParams"
    GetResults: _rt.TypeAlias = "CapStore_GetResults"
    Server: _rt.TypeAlias = "CapStore_Server"
    @_rt.method(0)
    def set(self, **params: _rt.Unpack[CapStore_SetParams_Fields]) -> CapStore_SetResults_Promise:
        """Store a capability, replacing any entry with the same name."""
        ...
    @_rt.method(1)
    def get(self, **params: _rt.Unpack[CapStore_GetParams_Fields]) -> CapStore_GetResults_Promise:
        """Fails if the entry does not exist, or with `disconnected` if it is lost."""
        ...
class CapStore_Server(_rt.Server, client=CapStore):
    __slots__ = ()
    @_rt.abstractmethod
    async def set(
        self, *, id: str, cap: _rt.AnyClient, context: _rt.CallContext,
    ) -> _rt.Returns[CapStore_SetResults, CapStore_SetResults_Fields]: ...
    @_rt.abstractmethod
    async def get(
        self, *, id: str, context: _rt.CallContext,
    ) -> _rt.Returns[CapStore_GetResults, CapStore_GetResults_Fields]: ...

class VersionedStore_Entry(_rt.StructReader, size=(2, 1), id=0xec4b0f0c21c8797c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_Entry_Builder"
    id: _rt.Text = _rt.at(0)
    version: _rt.UInt64 = _rt.at(0)
    state: _rt.Enum[VersionedStore_State] = _rt.at(4)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_Entry_Fields]) -> VersionedStore_Entry_Builder:
        return _rt.new_message(VersionedStore_Entry_Builder, fields)
class VersionedStore_Entry_Builder(VersionedStore_Entry, _rt.StructBuilder): __slots__ = ()
class VersionedStore_Entry_Promise(_rt.PendingCall[VersionedStore_Entry]): __slots__ = ()

class VersionedStore_DeleteParams(_rt.StructReader, size=(1, 1), id=0x8285e170e5a686fc):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_DeleteParams_Builder"
    id: _rt.Text = _rt.at(0)
    version: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_DeleteParams_Fields]) -> VersionedStore_DeleteParams_Builder:
        return _rt.new_message(VersionedStore_DeleteParams_Builder, fields)
class VersionedStore_DeleteParams_Builder(VersionedStore_DeleteParams, _rt.StructBuilder): __slots__ = ()

class VersionedStore_DeleteResults(_rt.StructReader, size=(1, 0), id=0xb1f1bac53111d671):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_DeleteResults_Builder"
    deleted: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_DeleteResults_Fields]) -> VersionedStore_DeleteResults_Builder:
        return _rt.new_message(VersionedStore_DeleteResults_Builder, fields)
class VersionedStore_DeleteResults_Builder(VersionedStore_DeleteResults, _rt.StructBuilder): __slots__ = ()
class VersionedStore_DeleteResults_Promise(_rt.PendingCall[VersionedStore_DeleteResults]): __slots__ = ()

class VersionedStore_ListParams(_rt.StructReader, size=(1, 2), id=0xf8831febefd15729):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_ListParams_Builder"
    prefix: _rt.Text = _rt.at(0)
    after: _rt.Text = _rt.at(1)
    limit: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_ListParams_Fields]) -> VersionedStore_ListParams_Builder:
        return _rt.new_message(VersionedStore_ListParams_Builder, fields)
class VersionedStore_ListParams_Builder(VersionedStore_ListParams, _rt.StructBuilder): __slots__ = ()

class VersionedStore_ListResults(_rt.StructReader, size=(2, 1), id=0x8292076088ab1475):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_ListResults_Builder"
    entries: _rt.StructList[VersionedStore_Entry, VersionedStore_Entry_Builder, VersionedStore_Entry_Fields] = _rt.at(0)
    more: _rt.Bool = _rt.at(0)
    revision: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_ListResults_Fields]) -> VersionedStore_ListResults_Builder:
        return _rt.new_message(VersionedStore_ListResults_Builder, fields)
class VersionedStore_ListResults_Builder(VersionedStore_ListResults, _rt.StructBuilder):
    __slots__ = ()
    init_entries: _rt.InitList[VersionedStore_Entry_Builder] = _rt.init("entries")
class VersionedStore_ListResults_Promise(_rt.PendingCall[VersionedStore_ListResults]): __slots__ = ()

class VersionedStore_CompareAndSetParams(_rt.StructReader, size=(1, 2), id=0xc1ac65c9ab6f68d8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_CompareAndSetParams_Builder"
    id: _rt.Text = _rt.at(0)
    cap: _rt.Capability = _rt.at(1)
    version: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_CompareAndSetParams_Fields]) -> VersionedStore_CompareAndSetParams_Builder:
        return _rt.new_message(VersionedStore_CompareAndSetParams_Builder, fields)
class VersionedStore_CompareAndSetParams_Builder(VersionedStore_CompareAndSetParams, _rt.StructBuilder): __slots__ = ()

class VersionedStore_CompareAndSetResults(_rt.StructReader, size=(2, 0), id=0xdc85244c7fd81fcb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_CompareAndSetResults_Builder"
    done: _rt.Bool = _rt.at(0)
    version: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_CompareAndSetResults_Fields]) -> VersionedStore_CompareAndSetResults_Builder:
        return _rt.new_message(VersionedStore_CompareAndSetResults_Builder, fields)
class VersionedStore_CompareAndSetResults_Builder(VersionedStore_CompareAndSetResults, _rt.StructBuilder): __slots__ = ()
class VersionedStore_CompareAndSetResults_Promise(_rt.PendingCall[VersionedStore_CompareAndSetResults]): __slots__ = ()

class VersionedStore_WatchParams(_rt.StructReader, size=(1, 1), id=0xbbfc7a330cf09594):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_WatchParams_Builder"
    prefix: _rt.Text = _rt.at(0)
    since: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_WatchParams_Fields]) -> VersionedStore_WatchParams_Builder:
        return _rt.new_message(VersionedStore_WatchParams_Builder, fields)
class VersionedStore_WatchParams_Builder(VersionedStore_WatchParams, _rt.StructBuilder): __slots__ = ()

class VersionedStore_WatchResults(_rt.StructReader, size=(2, 1), id=0xe313561d370401d6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_WatchResults_Builder"
    changes: _rt.StructList[VersionedStore_Entry, VersionedStore_Entry_Builder, VersionedStore_Entry_Fields] = _rt.at(0)
    revision: _rt.UInt64 = _rt.at(0)
    relist: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_WatchResults_Fields]) -> VersionedStore_WatchResults_Builder:
        return _rt.new_message(VersionedStore_WatchResults_Builder, fields)
class VersionedStore_WatchResults_Builder(VersionedStore_WatchResults, _rt.StructBuilder):
    __slots__ = ()
    init_changes: _rt.InitList[VersionedStore_Entry_Builder] = _rt.init("changes")
class VersionedStore_WatchResults_Promise(_rt.PendingCall[VersionedStore_WatchResults]): __slots__ = ()

class VersionedStore_NamespaceParams(_rt.StructReader, size=(0, 1), id=0xc8934e8acae4e804):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_NamespaceParams_Builder"
    name: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_NamespaceParams_Fields]) -> VersionedStore_NamespaceParams_Builder:
        return _rt.new_message(VersionedStore_NamespaceParams_Builder, fields)
class VersionedStore_NamespaceParams_Builder(VersionedStore_NamespaceParams, _rt.StructBuilder): __slots__ = ()

class VersionedStore_NamespaceResults(_rt.StructReader, size=(0, 1), id=0x8edd026c3e66607e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_NamespaceResults_Builder"
    store: _rt.Interface[VersionedStore, VersionedStore_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_NamespaceResults_Fields]) -> VersionedStore_NamespaceResults_Builder:
        return _rt.new_message(VersionedStore_NamespaceResults_Builder, fields)
class VersionedStore_NamespaceResults_Builder(VersionedStore_NamespaceResults, _rt.StructBuilder): __slots__ = ()
class VersionedStore_NamespaceResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    store: _rt.Pipelined[VersionedStore] = _rt.pipelined(0)
class VersionedStore_NamespaceResults_Promise(VersionedStore_NamespaceResults_Pipeline, _rt.PendingCall[VersionedStore_NamespaceResults]): __slots__ = ()

class VersionedStore_ReadOnlyResults(_rt.StructReader, size=(0, 1), id=0xd35eda443e2e2afc):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_ReadOnlyResults_Builder"
    store: _rt.Interface[VersionedStore, VersionedStore_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_ReadOnlyResults_Fields]) -> VersionedStore_ReadOnlyResults_Builder:
        return _rt.new_message(VersionedStore_ReadOnlyResults_Builder, fields)
class VersionedStore_ReadOnlyResults_Builder(VersionedStore_ReadOnlyResults, _rt.StructBuilder): __slots__ = ()
class VersionedStore_ReadOnlyResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    store: _rt.Pipelined[VersionedStore] = _rt.pipelined(0)
class VersionedStore_ReadOnlyResults_Promise(VersionedStore_ReadOnlyResults_Pipeline, _rt.PendingCall[VersionedStore_ReadOnlyResults]): __slots__ = ()

class VersionedStore_WriteOnlyResults(_rt.StructReader, size=(0, 1), id=0xf75adb72ad7c0f0b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "VersionedStore_WriteOnlyResults_Builder"
    store: _rt.Interface[VersionedStore, VersionedStore_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[VersionedStore_WriteOnlyResults_Fields]) -> VersionedStore_WriteOnlyResults_Builder:
        return _rt.new_message(VersionedStore_WriteOnlyResults_Builder, fields)
class VersionedStore_WriteOnlyResults_Builder(VersionedStore_WriteOnlyResults, _rt.StructBuilder): __slots__ = ()
class VersionedStore_WriteOnlyResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    store: _rt.Pipelined[VersionedStore] = _rt.pipelined(0)
class VersionedStore_WriteOnlyResults_Promise(VersionedStore_WriteOnlyResults_Pipeline, _rt.PendingCall[VersionedStore_WriteOnlyResults]): __slots__ = ()

class VersionedStore(CapStore, id=0xf9f0173385a11449):
    """Each change increments the store's revision. An entry's version is the revision at which it was last set.
    An entry is lost once its provider has ended or is unreachable. A lost entry cannot be read, and is
    evicted if its account reaches its quota.
    """
    __slots__ = ()
    Entry: _rt.TypeAlias = "VersionedStore_Entry"
    State: _rt.TypeAlias = "VersionedStore_State"
    DeleteParams: _rt.TypeAlias = "VersionedStore_DeleteParams"
    DeleteResults: _rt.TypeAlias = "VersionedStore_DeleteResults"
    ListParams: _rt.TypeAlias = "VersionedStore_ListParams"
    ListResults: _rt.TypeAlias = "VersionedStore_ListResults"
    CompareAndSetParams: _rt.TypeAlias = "VersionedStore_CompareAndSetParams"
    CompareAndSetResults: _rt.TypeAlias = "VersionedStore_CompareAndSetResults"
    WatchParams: _rt.TypeAlias = "VersionedStore_WatchParams"
    WatchResults: _rt.TypeAlias = "VersionedStore_WatchResults"
    NamespaceParams: _rt.TypeAlias = "VersionedStore_NamespaceParams"
    NamespaceResults: _rt.TypeAlias = "VersionedStore_NamespaceResults"
    ReadOnlyParams: _rt.TypeAlias = "_rt.Empty"
    ReadOnlyResults: _rt.TypeAlias = "VersionedStore_ReadOnlyResults"
    WriteOnlyParams: _rt.TypeAlias = "_rt.Empty"
    WriteOnlyResults: _rt.TypeAlias = "VersionedStore_WriteOnlyResults"
    Server: _rt.TypeAlias = "VersionedStore_Server"
    @_rt.method(0)
    def delete(self, **params: _rt.Unpack[VersionedStore_DeleteParams_Fields]) -> VersionedStore_DeleteResults_Promise:
        """Delete an entry if it has this version, or unconditionally if `version` is 0."""
        ...
    @_rt.method(1)
    def list(self, **params: _rt.Unpack[VersionedStore_ListParams_Fields]) -> VersionedStore_ListResults_Promise:
        """List the entries whose names start with `prefix` and sort after `after`, by name: at most `limit`, up to
        1000. Use `watch` to get the changes made since the first page.
        """
        ...
    @_rt.method(2)
    def compare_and_set(self, **params: _rt.Unpack[VersionedStore_CompareAndSetParams_Fields]) -> VersionedStore_CompareAndSetResults_Promise:
        """Like `set`, but only if the entry has this version; 0 matches a missing or lost entry. Returns the current
        version.
        """
        ...
    @_rt.method(3)
    def watch(self, **params: _rt.Unpack[VersionedStore_WatchParams_Fields]) -> VersionedStore_WatchResults_Promise:
        """Wait for changes after a revision returned by `list` or `watch`. Returns the latest state of each changed
        entry, oldest first. If `relist` is true, the node no longer has the deletions since that revision.
        """
        ...
    @_rt.method(4)
    def namespace(self, **params: _rt.Unpack[VersionedStore_NamespaceParams_Fields]) -> VersionedStore_NamespaceResults_Promise:
        """Return a view restricted to the names that start with `name` and a slash, with that prefix removed."""
        ...
    @_rt.method(5)
    def read_only(self) -> VersionedStore_ReadOnlyResults_Promise:
        """Return a view that allows only `get`, `list` and `watch`."""
        ...
    @_rt.method(6)
    def write_only(self) -> VersionedStore_WriteOnlyResults_Promise:
        """Return a view that allows only `set`, `compareAndSet` and `delete`."""
        ...
class VersionedStore_Server(CapStore_Server, client=VersionedStore):
    __slots__ = ()
    @_rt.abstractmethod
    async def delete(
        self, *, id: str, version: int, context: _rt.CallContext,
    ) -> _rt.Returns[VersionedStore_DeleteResults, VersionedStore_DeleteResults_Fields]: ...
    @_rt.abstractmethod
    async def list(
        self, *, prefix: str, after: str, limit: int, context: _rt.CallContext,
    ) -> _rt.Returns[VersionedStore_ListResults, VersionedStore_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def compare_and_set(
        self, *, id: str, cap: _rt.AnyClient, version: int, context: _rt.CallContext,
    ) -> _rt.Returns[VersionedStore_CompareAndSetResults, VersionedStore_CompareAndSetResults_Fields]: ...
    @_rt.abstractmethod
    async def watch(
        self, *, prefix: str, since: int, context: _rt.CallContext,
    ) -> _rt.Returns[VersionedStore_WatchResults, VersionedStore_WatchResults_Fields]: ...
    @_rt.abstractmethod
    async def namespace(
        self, *, name: str, context: _rt.CallContext,
    ) -> _rt.Returns[VersionedStore_NamespaceResults, VersionedStore_NamespaceResults_Fields]: ...
    @_rt.abstractmethod
    async def read_only(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[VersionedStore_ReadOnlyResults, VersionedStore_ReadOnlyResults_Fields]: ...
    @_rt.abstractmethod
    async def write_only(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[VersionedStore_WriteOnlyResults, VersionedStore_WriteOnlyResults_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    CapStore_SetParams_Fields = _rt.TypedDict("CapStore_SetParams_Fields", {
        "id": "str | None", "cap": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    CapStore_SetResults_Fields = _rt.TypedDict("CapStore_SetResults_Fields", {"version": "int"}, total=False)
    CapStore_GetParams_Fields = _rt.TypedDict("CapStore_GetParams_Fields", {"id": "str | None"}, total=False)
    CapStore_GetResults_Fields = _rt.TypedDict("CapStore_GetResults_Fields", {
        "cap": "_rt.AnyClient | _rt.AnyServer | None", "version": "int",
    }, total=False)
    VersionedStore_Entry_Fields = _rt.TypedDict("VersionedStore_Entry_Fields", {
        "id": "str", "version": "int", "state": "VersionedStore_State",
    }, total=False)
    VersionedStore_DeleteParams_Fields = _rt.TypedDict("VersionedStore_DeleteParams_Fields", {
        "id": "str | None", "version": "int",
    }, total=False)
    VersionedStore_DeleteResults_Fields = _rt.TypedDict("VersionedStore_DeleteResults_Fields", {
        "deleted": "bool",
    }, total=False)
    VersionedStore_ListParams_Fields = _rt.TypedDict("VersionedStore_ListParams_Fields", {
        "prefix": "str | None", "after": "str | None", "limit": "int",
    }, total=False)
    VersionedStore_ListResults_Fields = _rt.TypedDict("VersionedStore_ListResults_Fields", {
        "entries": "_rt.Iterable[VersionedStore_Entry | VersionedStore_Entry_Fields]", "more": "bool",
        "revision": "int",
    }, total=False)
    VersionedStore_CompareAndSetParams_Fields = _rt.TypedDict("VersionedStore_CompareAndSetParams_Fields", {
        "id": "str | None", "cap": "_rt.AnyClient | _rt.AnyServer | None", "version": "int",
    }, total=False)
    VersionedStore_CompareAndSetResults_Fields = _rt.TypedDict("VersionedStore_CompareAndSetResults_Fields", {
        "done": "bool", "version": "int",
    }, total=False)
    VersionedStore_WatchParams_Fields = _rt.TypedDict("VersionedStore_WatchParams_Fields", {
        "prefix": "str | None", "since": "int",
    }, total=False)
    VersionedStore_WatchResults_Fields = _rt.TypedDict("VersionedStore_WatchResults_Fields", {
        "changes": "_rt.Iterable[VersionedStore_Entry | VersionedStore_Entry_Fields]", "revision": "int",
        "relist": "bool",
    }, total=False)
    VersionedStore_NamespaceParams_Fields = _rt.TypedDict("VersionedStore_NamespaceParams_Fields", {
        "name": "str | None",
    }, total=False)
    VersionedStore_NamespaceResults_Fields = _rt.TypedDict("VersionedStore_NamespaceResults_Fields", {
        "store": "VersionedStore | VersionedStore_Server | None",
    }, total=False)
    VersionedStore_ReadOnlyResults_Fields = _rt.TypedDict("VersionedStore_ReadOnlyResults_Fields", {
        "store": "VersionedStore | VersionedStore_Server | None",
    }, total=False)
    VersionedStore_WriteOnlyResults_Fields = _rt.TypedDict("VersionedStore_WriteOnlyResults_Fields", {
        "store": "VersionedStore | VersionedStore_Server | None",
    }, total=False)
