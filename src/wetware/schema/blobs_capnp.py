"""Generated from blobs.capnp by `python -m wetware.capnp.generate`; do not edit.

Content-addressed files and directories, and their transfer between nodes.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd1f0c53b7a2e9b46

class Manifest_Entry(_rt.StructReader, size=(2, 2), id=0xe8aa96f683d1f24b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Manifest_Entry_Builder"
    path: _rt.Text = _rt.at(0, doc="""A slash-separated path.""")
    size: _rt.UInt64 = _rt.at(0)
    pieces: _rt.Data = _rt.at(1, doc="""The BLAKE3 hash of each chunk, 32 bytes each.""")
    executable: _rt.Bool = _rt.at(64)
    directory: _rt.Bool = _rt.at(65)
    @staticmethod
    def new(**fields: _rt.Unpack[Manifest_Entry_Fields]) -> Manifest_Entry_Builder:
        return _rt.new_message(Manifest_Entry_Builder, fields)
class Manifest_Entry_Builder(Manifest_Entry, _rt.StructBuilder): __slots__ = ()
class Manifest_Entry_Promise(_rt.PendingCall[Manifest_Entry]): __slots__ = ()

class Manifest(_rt.StructReader, size=(1, 1), id=0xbc6d5093dccbc89b):
    """The contents of a blob. Its CID (version 1, codec 0x300b10) is the BLAKE3 hash of this struct's canonical
    form.
    """
    __slots__ = ()
    Entry: _rt.TypeAlias = "Manifest_Entry"
    Builder: _rt.TypeAlias = "Manifest_Builder"
    piece_size: _rt.UInt32 = _rt.at(0, doc="""The size of a chunk in bytes. The last chunk of a file may be shorter.""")
    directory: _rt.Bool = _rt.at(32, doc="""True for a directory. Otherwise the blob is a single file without a path.""")
    entries: _rt.StructList[Manifest_Entry, Manifest_Entry_Builder, Manifest_Entry_Fields] = _rt.at(0, doc="""Files and empty directories, sorted by path components.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Manifest_Fields]) -> Manifest_Builder:
        return _rt.new_message(Manifest_Builder, fields)
class Manifest_Builder(Manifest, _rt.StructBuilder):
    __slots__ = ()
    init_entries: _rt.InitList[Manifest_Entry_Builder] = _rt.init("entries")
class Manifest_Promise(_rt.PendingCall[Manifest]): __slots__ = ()

class BlobSource_ManifestParams(_rt.StructReader, size=(0, 1), id=0xe8d814dad5f8ab3e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BlobSource_ManifestParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BlobSource_ManifestParams_Fields]) -> BlobSource_ManifestParams_Builder:
        return _rt.new_message(BlobSource_ManifestParams_Builder, fields)
class BlobSource_ManifestParams_Builder(BlobSource_ManifestParams, _rt.StructBuilder): __slots__ = ()

class BlobSource_ManifestResults(_rt.StructReader, size=(0, 1), id=0x8a618d45199f0ae2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BlobSource_ManifestResults_Builder"
    manifest: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BlobSource_ManifestResults_Fields]) -> BlobSource_ManifestResults_Builder:
        return _rt.new_message(BlobSource_ManifestResults_Builder, fields)
class BlobSource_ManifestResults_Builder(BlobSource_ManifestResults, _rt.StructBuilder): __slots__ = ()
class BlobSource_ManifestResults_Promise(_rt.PendingCall[BlobSource_ManifestResults]): __slots__ = ()

class BlobSource_HeldParams(_rt.StructReader, size=(0, 1), id=0xd5587e38b801acae):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BlobSource_HeldParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BlobSource_HeldParams_Fields]) -> BlobSource_HeldParams_Builder:
        return _rt.new_message(BlobSource_HeldParams_Builder, fields)
class BlobSource_HeldParams_Builder(BlobSource_HeldParams, _rt.StructBuilder): __slots__ = ()

class BlobSource_HeldResults(_rt.StructReader, size=(1, 3), id=0x9a2a37d595bd6508):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BlobSource_HeldResults_Builder"
    all: _rt.Bool = _rt.at(0)
    pieces: _rt.Data = _rt.at(0)
    owner: _rt.Text = _rt.at(1)
    holders: _rt.TextList = _rt.at(2)
    private: _rt.Bool = _rt.at(1)
    unclaimed: _rt.Bool = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[BlobSource_HeldResults_Fields]) -> BlobSource_HeldResults_Builder:
        return _rt.new_message(BlobSource_HeldResults_Builder, fields)
class BlobSource_HeldResults_Builder(BlobSource_HeldResults, _rt.StructBuilder):
    __slots__ = ()
    init_holders: _rt.InitList[str] = _rt.init("holders")
class BlobSource_HeldResults_Promise(_rt.PendingCall[BlobSource_HeldResults]): __slots__ = ()

class BlobSource_PiecesParams(_rt.StructReader, size=(1, 1), id=0xf3fe6aae54f24f4f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BlobSource_PiecesParams_Builder"
    cid: _rt.Data = _rt.at(0)
    first: _rt.UInt32 = _rt.at(0)
    count: _rt.UInt32 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[BlobSource_PiecesParams_Fields]) -> BlobSource_PiecesParams_Builder:
        return _rt.new_message(BlobSource_PiecesParams_Builder, fields)
class BlobSource_PiecesParams_Builder(BlobSource_PiecesParams, _rt.StructBuilder): __slots__ = ()

class BlobSource_PiecesResults(_rt.StructReader, size=(0, 1), id=0xd761e37c5b57701a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "BlobSource_PiecesResults_Builder"
    content: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[BlobSource_PiecesResults_Fields]) -> BlobSource_PiecesResults_Builder:
        return _rt.new_message(BlobSource_PiecesResults_Builder, fields)
class BlobSource_PiecesResults_Builder(BlobSource_PiecesResults, _rt.StructBuilder): __slots__ = ()
class BlobSource_PiecesResults_Promise(_rt.PendingCall[BlobSource_PiecesResults]): __slots__ = ()

class BlobSource(_rt.Client, id=0x87983952b5f85d45):
    """A provider of blobs or parts of blobs: a node, or a client that uploads one."""
    __slots__ = ()
    ManifestParams: _rt.TypeAlias = "BlobSource_ManifestParams"
    ManifestResults: _rt.TypeAlias = "BlobSource_ManifestResults"
    HeldParams: _rt.TypeAlias = "BlobSource_HeldParams"
    HeldResults: _rt.TypeAlias = "BlobSource_HeldResults"
    PiecesParams: _rt.TypeAlias = "BlobSource_PiecesParams"
    PiecesResults: _rt.TypeAlias = "BlobSource_PiecesResults"
    Server: _rt.TypeAlias = "BlobSource_Server"
    @_rt.method(0)
    def manifest(self, **params: _rt.Unpack[BlobSource_ManifestParams_Fields]) -> BlobSource_ManifestResults_Promise:
        """Return the canonical form of a blob's manifest, or null if the blob is unknown."""
        ...
    @_rt.method(1)
    def held(self, **params: _rt.Unpack[BlobSource_HeldParams_Fields]) -> BlobSource_HeldResults_Promise:
        """Report which chunks are available: `all`, or those set in the bitmap `pieces` (lowest bit of each byte
        first). If the blob is a saved session, `owner` is its account. Between nodes, `holders` are the accounts
        that hold the blob, `private` means that other accounts cannot read it, and `unclaimed` means that an
        earlier version pinned it without an owner.
        """
        ...
    @_rt.method(2)
    def pieces(self, **params: _rt.Unpack[BlobSource_PiecesParams_Fields]) -> BlobSource_PiecesResults_Promise:
        """Return consecutive chunks, numbered across all files of the manifest: at most 1 MiB, or a single chunk.
        Fails if one of them is missing.
        """
        ...
class BlobSource_Server(_rt.Server, client=BlobSource):
    __slots__ = ()
    @_rt.abstractmethod
    async def manifest(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[BlobSource_ManifestResults, BlobSource_ManifestResults_Fields]: ...
    @_rt.abstractmethod
    async def held(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[BlobSource_HeldResults, BlobSource_HeldResults_Fields]: ...
    @_rt.abstractmethod
    async def pieces(
        self, *, cid: memoryview, first: int, count: int, context: _rt.CallContext,
    ) -> _rt.Returns[BlobSource_PiecesResults, BlobSource_PiecesResults_Fields]: ...

class Blobs_FetchParams(_rt.StructReader, size=(1, 4), id=0xf9484f8747c8aa4a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_FetchParams_Builder"
    cid: _rt.Data = _rt.at(0)
    source: _rt.Interface[BlobSource, BlobSource_Server] = _rt.at(1)
    progress: _rt.Interface[Progress, Progress_Server] = _rt.at(2)
    pin: _rt.Bool = _rt.at(0)
    name: _rt.Text = _rt.at(3)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_FetchParams_Fields]) -> Blobs_FetchParams_Builder:
        return _rt.new_message(Blobs_FetchParams_Builder, fields)
class Blobs_FetchParams_Builder(Blobs_FetchParams, _rt.StructBuilder): __slots__ = ()

class Blobs_ListParams(_rt.StructReader, size=(1, 1), id=0xcd43b14db67556bb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_ListParams_Builder"
    after: _rt.Data = _rt.at(0)
    limit: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_ListParams_Fields]) -> Blobs_ListParams_Builder:
        return _rt.new_message(Blobs_ListParams_Builder, fields)
class Blobs_ListParams_Builder(Blobs_ListParams, _rt.StructBuilder): __slots__ = ()

class Blobs_ListResults(_rt.StructReader, size=(1, 1), id=0xc3acb9bf841d79d9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_ListResults_Builder"
    blobs: _rt.StructList[Blob, Blob_Builder, Blob_Fields] = _rt.at(0)
    more: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_ListResults_Fields]) -> Blobs_ListResults_Builder:
        return _rt.new_message(Blobs_ListResults_Builder, fields)
class Blobs_ListResults_Builder(Blobs_ListResults, _rt.StructBuilder):
    __slots__ = ()
    init_blobs: _rt.InitList[Blob_Builder] = _rt.init("blobs")
class Blobs_ListResults_Promise(_rt.PendingCall[Blobs_ListResults]): __slots__ = ()

class Blobs_PinParams(_rt.StructReader, size=(0, 2), id=0xb6cdf0ee5761b58a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_PinParams_Builder"
    cid: _rt.Data = _rt.at(0)
    name: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_PinParams_Fields]) -> Blobs_PinParams_Builder:
        return _rt.new_message(Blobs_PinParams_Builder, fields)
class Blobs_PinParams_Builder(Blobs_PinParams, _rt.StructBuilder): __slots__ = ()

class Blobs_UnpinParams(_rt.StructReader, size=(0, 1), id=0xfe52c8659fbc4be4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_UnpinParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_UnpinParams_Fields]) -> Blobs_UnpinParams_Builder:
        return _rt.new_message(Blobs_UnpinParams_Builder, fields)
class Blobs_UnpinParams_Builder(Blobs_UnpinParams, _rt.StructBuilder): __slots__ = ()

class Blobs_UnpinResults(_rt.StructReader, size=(1, 0), id=0xb7337b728e6b2cdf):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_UnpinResults_Builder"
    unpinned: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_UnpinResults_Fields]) -> Blobs_UnpinResults_Builder:
        return _rt.new_message(Blobs_UnpinResults_Builder, fields)
class Blobs_UnpinResults_Builder(Blobs_UnpinResults, _rt.StructBuilder): __slots__ = ()
class Blobs_UnpinResults_Promise(_rt.PendingCall[Blobs_UnpinResults]): __slots__ = ()

class Blobs_RemoveParams(_rt.StructReader, size=(0, 1), id=0xc86c440fc6e9db75):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_RemoveParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_RemoveParams_Fields]) -> Blobs_RemoveParams_Builder:
        return _rt.new_message(Blobs_RemoveParams_Builder, fields)
class Blobs_RemoveParams_Builder(Blobs_RemoveParams, _rt.StructBuilder): __slots__ = ()

class Blobs_RemoveResults(_rt.StructReader, size=(1, 0), id=0xe7924ee12763f281):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_RemoveResults_Builder"
    removed: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_RemoveResults_Fields]) -> Blobs_RemoveResults_Builder:
        return _rt.new_message(Blobs_RemoveResults_Builder, fields)
class Blobs_RemoveResults_Builder(Blobs_RemoveResults, _rt.StructBuilder): __slots__ = ()
class Blobs_RemoveResults_Promise(_rt.PendingCall[Blobs_RemoveResults]): __slots__ = ()

class Blobs_ReadParams(_rt.StructReader, size=(2, 2), id=0xd5e9d2db68f2eb12):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_ReadParams_Builder"
    cid: _rt.Data = _rt.at(0)
    path: _rt.Text = _rt.at(1)
    offset: _rt.UInt64 = _rt.at(0)
    limit: _rt.UInt32 = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_ReadParams_Fields]) -> Blobs_ReadParams_Builder:
        return _rt.new_message(Blobs_ReadParams_Builder, fields)
class Blobs_ReadParams_Builder(Blobs_ReadParams, _rt.StructBuilder): __slots__ = ()

class Blobs_ReadResults(_rt.StructReader, size=(0, 1), id=0xe9cfc1412c89d36f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_ReadResults_Builder"
    content: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_ReadResults_Fields]) -> Blobs_ReadResults_Builder:
        return _rt.new_message(Blobs_ReadResults_Builder, fields)
class Blobs_ReadResults_Builder(Blobs_ReadResults, _rt.StructBuilder): __slots__ = ()
class Blobs_ReadResults_Promise(_rt.PendingCall[Blobs_ReadResults]): __slots__ = ()

class Blobs_UploadResults(_rt.StructReader, size=(0, 1), id=0xa0b83d26fbabe875):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_UploadResults_Builder"
    upload: _rt.Interface[Upload, Upload_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_UploadResults_Fields]) -> Blobs_UploadResults_Builder:
        return _rt.new_message(Blobs_UploadResults_Builder, fields)
class Blobs_UploadResults_Builder(Blobs_UploadResults, _rt.StructBuilder): __slots__ = ()
class Blobs_UploadResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    upload: _rt.Pipelined[Upload] = _rt.pipelined(0)
class Blobs_UploadResults_Promise(Blobs_UploadResults_Pipeline, _rt.PendingCall[Blobs_UploadResults]): __slots__ = ()

class Blobs_DirectoryParams(_rt.StructReader, size=(0, 3), id=0xf0d3117b1278a5bd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_DirectoryParams_Builder"
    cid: _rt.Data = _rt.at(0)
    source: _rt.Interface[BlobSource, BlobSource_Server] = _rt.at(1)
    progress: _rt.Interface[Progress, Progress_Server] = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_DirectoryParams_Fields]) -> Blobs_DirectoryParams_Builder:
        return _rt.new_message(Blobs_DirectoryParams_Builder, fields)
class Blobs_DirectoryParams_Builder(Blobs_DirectoryParams, _rt.StructBuilder): __slots__ = ()

class Blobs_DirectoryResults(_rt.StructReader, size=(0, 1), id=0xd018186da96caae2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_DirectoryResults_Builder"
    volume: _rt.Interface[core_capnp.Volume, core_capnp.Volume_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_DirectoryResults_Fields]) -> Blobs_DirectoryResults_Builder:
        return _rt.new_message(Blobs_DirectoryResults_Builder, fields)
class Blobs_DirectoryResults_Builder(Blobs_DirectoryResults, _rt.StructBuilder): __slots__ = ()
class Blobs_DirectoryResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    volume: _rt.Pipelined[core_capnp.Volume] = _rt.pipelined(0)
class Blobs_DirectoryResults_Promise(Blobs_DirectoryResults_Pipeline, _rt.PendingCall[Blobs_DirectoryResults]): __slots__ = ()

class Blobs_ReadOnlyResults(_rt.StructReader, size=(0, 1), id=0xcc0417cca8e5824e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_ReadOnlyResults_Builder"
    blobs: _rt.Interface[Blobs, Blobs_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_ReadOnlyResults_Fields]) -> Blobs_ReadOnlyResults_Builder:
        return _rt.new_message(Blobs_ReadOnlyResults_Builder, fields)
class Blobs_ReadOnlyResults_Builder(Blobs_ReadOnlyResults, _rt.StructBuilder): __slots__ = ()
class Blobs_ReadOnlyResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    blobs: _rt.Pipelined[Blobs] = _rt.pipelined(0)
class Blobs_ReadOnlyResults_Promise(Blobs_ReadOnlyResults_Pipeline, _rt.PendingCall[Blobs_ReadOnlyResults]): __slots__ = ()

class Blobs_OnlyParams(_rt.StructReader, size=(0, 1), id=0xd53e7c122e85f518):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_OnlyParams_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_OnlyParams_Fields]) -> Blobs_OnlyParams_Builder:
        return _rt.new_message(Blobs_OnlyParams_Builder, fields)
class Blobs_OnlyParams_Builder(Blobs_OnlyParams, _rt.StructBuilder): __slots__ = ()

class Blobs_OnlyResults(_rt.StructReader, size=(0, 1), id=0xab181d9119b5d43e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_OnlyResults_Builder"
    blobs: _rt.Interface[Blobs, Blobs_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_OnlyResults_Fields]) -> Blobs_OnlyResults_Builder:
        return _rt.new_message(Blobs_OnlyResults_Builder, fields)
class Blobs_OnlyResults_Builder(Blobs_OnlyResults, _rt.StructBuilder): __slots__ = ()
class Blobs_OnlyResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    blobs: _rt.Pipelined[Blobs] = _rt.pipelined(0)
class Blobs_OnlyResults_Promise(Blobs_OnlyResults_Pipeline, _rt.PendingCall[Blobs_OnlyResults]): __slots__ = ()

class Blobs_MissingParams(_rt.StructReader, size=(0, 1), id=0x88b094c0df973eef):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_MissingParams_Builder"
    manifest: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_MissingParams_Fields]) -> Blobs_MissingParams_Builder:
        return _rt.new_message(Blobs_MissingParams_Builder, fields)
class Blobs_MissingParams_Builder(Blobs_MissingParams, _rt.StructBuilder): __slots__ = ()

class Blobs_MissingResults(_rt.StructReader, size=(1, 0), id=0x8c932a802ac717fa):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blobs_MissingResults_Builder"
    size: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Blobs_MissingResults_Fields]) -> Blobs_MissingResults_Builder:
        return _rt.new_message(Blobs_MissingResults_Builder, fields)
class Blobs_MissingResults_Builder(Blobs_MissingResults, _rt.StructBuilder): __slots__ = ()
class Blobs_MissingResults_Promise(_rt.PendingCall[Blobs_MissingResults]): __slots__ = ()

class Blobs(BlobSource, id=0x801c86cc20e06a2a):
    """A node's blob store."""
    __slots__ = ()
    FetchParams: _rt.TypeAlias = "Blobs_FetchParams"
    FetchResults: _rt.TypeAlias = "_rt.Empty"
    ListParams: _rt.TypeAlias = "Blobs_ListParams"
    ListResults: _rt.TypeAlias = "Blobs_ListResults"
    PinParams: _rt.TypeAlias = "Blobs_PinParams"
    PinResults: _rt.TypeAlias = "_rt.Empty"
    UnpinParams: _rt.TypeAlias = "Blobs_UnpinParams"
    UnpinResults: _rt.TypeAlias = "Blobs_UnpinResults"
    RemoveParams: _rt.TypeAlias = "Blobs_RemoveParams"
    RemoveResults: _rt.TypeAlias = "Blobs_RemoveResults"
    ReadParams: _rt.TypeAlias = "Blobs_ReadParams"
    ReadResults: _rt.TypeAlias = "Blobs_ReadResults"
    UploadParams: _rt.TypeAlias = "_rt.Empty"
    UploadResults: _rt.TypeAlias = "Blobs_UploadResults"
    DirectoryParams: _rt.TypeAlias = "Blobs_DirectoryParams"
    DirectoryResults: _rt.TypeAlias = "Blobs_DirectoryResults"
    ReadOnlyParams: _rt.TypeAlias = "_rt.Empty"
    ReadOnlyResults: _rt.TypeAlias = "Blobs_ReadOnlyResults"
    OnlyParams: _rt.TypeAlias = "Blobs_OnlyParams"
    OnlyResults: _rt.TypeAlias = "Blobs_OnlyResults"
    MissingParams: _rt.TypeAlias = "Blobs_MissingParams"
    MissingResults: _rt.TypeAlias = "Blobs_MissingResults"
    Server: _rt.TypeAlias = "Blobs_Server"
    @_rt.method(0)
    def fetch(self, **params: _rt.Unpack[Blobs_FetchParams_Fields]) -> _rt.Empty_Promise:
        """Download a blob to this node, from `source` and from any nodes of the cluster that have it. Only missing
        chunks are transferred. For `pin` and `name`, see the method `pin`.
        """
        ...
    @_rt.method(1)
    def list(self, **params: _rt.Unpack[Blobs_ListParams_Fields]) -> Blobs_ListResults_Promise:
        """List the blobs on this node, sorted by CID."""
        ...
    @_rt.method(2)
    def pin(self, **params: _rt.Unpack[Blobs_PinParams_Fields]) -> _rt.Empty_Promise:
        """Retain a local blob until it is unpinned. Unpinned blobs are evicted when the node needs space."""
        ...
    @_rt.method(3)
    def unpin(self, **params: _rt.Unpack[Blobs_UnpinParams_Fields]) -> Blobs_UnpinResults_Promise: ...
    @_rt.method(4)
    def remove(self, **params: _rt.Unpack[Blobs_RemoveParams_Fields]) -> Blobs_RemoveResults_Promise:
        """Unpin a blob and delete it immediately. Fails if a program is using it."""
        ...
    @_rt.method(5)
    def read(self, **params: _rt.Unpack[Blobs_ReadParams_Fields]) -> Blobs_ReadResults_Promise:
        """Read part of a file: at most `limit` bytes, up to 1 MiB; empty past the end. `path` is empty for a
        single-file blob.
        """
        ...
    @_rt.method(6)
    def upload(self) -> Blobs_UploadResults_Promise:
        """Create a blob from streamed content, for programs that do not compute the hashes themselves."""
        ...
    @_rt.method(7)
    def directory(self, **params: _rt.Unpack[Blobs_DirectoryParams_Fields]) -> Blobs_DirectoryResults_Promise:
        """Fetch a directory as `fetch` does, and return it as a read-only volume for programs on this node."""
        ...
    @_rt.method(8)
    def read_only(self) -> Blobs_ReadOnlyResults_Promise:
        """Return a read-only view. It rejects `fetch`, `pin`, `unpin`, `remove` and `upload`, and `directory` for
        blobs that are not on this node.
        """
        ...
    @_rt.method(9)
    def only(self, **params: _rt.Unpack[Blobs_OnlyParams_Fields]) -> Blobs_OnlyResults_Promise:
        """Like `readOnly`, but restricted to one blob."""
        ...
    @_rt.method(10)
    def missing(self, **params: _rt.Unpack[Blobs_MissingParams_Fields]) -> Blobs_MissingResults_Promise:
        """Return how many bytes of file content this node lacks for the blob with this manifest. Chunks that it has
        from other blobs are not counted.
        """
        ...
class Blobs_Server(BlobSource_Server, client=Blobs):
    __slots__ = ()
    @_rt.abstractmethod
    async def fetch(
        self, *, cid: memoryview, source: BlobSource, progress: Progress, pin: bool, name: str,
        context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def list(
        self, *, after: memoryview, limit: int, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_ListResults, Blobs_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def pin(
        self, *, cid: memoryview, name: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def unpin(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_UnpinResults, Blobs_UnpinResults_Fields]: ...
    @_rt.abstractmethod
    async def remove(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_RemoveResults, Blobs_RemoveResults_Fields]: ...
    @_rt.abstractmethod
    async def read(
        self, *, cid: memoryview, path: str, offset: int, limit: int, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_ReadResults, Blobs_ReadResults_Fields]: ...
    @_rt.abstractmethod
    async def upload(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_UploadResults, Blobs_UploadResults_Fields]: ...
    @_rt.abstractmethod
    async def directory(
        self, *, cid: memoryview, source: BlobSource, progress: Progress, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_DirectoryResults, Blobs_DirectoryResults_Fields]: ...
    @_rt.abstractmethod
    async def read_only(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_ReadOnlyResults, Blobs_ReadOnlyResults_Fields]: ...
    @_rt.abstractmethod
    async def only(
        self, *, cid: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_OnlyResults, Blobs_OnlyResults_Fields]: ...
    @_rt.abstractmethod
    async def missing(
        self, *, manifest: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Blobs_MissingResults, Blobs_MissingResults_Fields]: ...

class Upload_FileParams(_rt.StructReader, size=(1, 1), id=0xf15308a21b4b53c7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Upload_FileParams_Builder"
    path: _rt.Text = _rt.at(0)
    executable: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Upload_FileParams_Fields]) -> Upload_FileParams_Builder:
        return _rt.new_message(Upload_FileParams_Builder, fields)
class Upload_FileParams_Builder(Upload_FileParams, _rt.StructBuilder): __slots__ = ()

class Upload_WriteParams(_rt.StructReader, size=(0, 1), id=0x9cba04d4bbf24f5b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Upload_WriteParams_Builder"
    content: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Upload_WriteParams_Fields]) -> Upload_WriteParams_Builder:
        return _rt.new_message(Upload_WriteParams_Builder, fields)
class Upload_WriteParams_Builder(Upload_WriteParams, _rt.StructBuilder): __slots__ = ()

class Upload_FinishResults(_rt.StructReader, size=(0, 1), id=0xc57192149c16446b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Upload_FinishResults_Builder"
    cid: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Upload_FinishResults_Fields]) -> Upload_FinishResults_Builder:
        return _rt.new_message(Upload_FinishResults_Builder, fields)
class Upload_FinishResults_Builder(Upload_FinishResults, _rt.StructBuilder): __slots__ = ()
class Upload_FinishResults_Promise(_rt.PendingCall[Upload_FinishResults]): __slots__ = ()

class Upload(_rt.Client, id=0xa30d44a7885852bf):
    """An upload in progress. Releasing it before `finish` discards the content."""
    __slots__ = ()
    FileParams: _rt.TypeAlias = "Upload_FileParams"
    WriteParams: _rt.TypeAlias = "Upload_WriteParams"
    FinishParams: _rt.TypeAlias = "_rt.Empty"
    FinishResults: _rt.TypeAlias = "Upload_FinishResults"
    Server: _rt.TypeAlias = "Upload_Server"
    @_rt.method(0)
    def file(self, **params: _rt.Unpack[Upload_FileParams_Fields]) -> _rt.Awaitable[None]:
        """Start a file of a directory; subsequent writes are its content. Without this call, the blob is a single
        file.
        """
        ...
    @_rt.method(1)
    def write(self, **params: _rt.Unpack[Upload_WriteParams_Fields]) -> _rt.Awaitable[None]: ...
    @_rt.method(2)
    def finish(self) -> Upload_FinishResults_Promise: ...
class Upload_Server(_rt.Server, client=Upload):
    __slots__ = ()
    @_rt.abstractmethod
    async def file(self, *, path: str, executable: bool, context: _rt.CallContext) -> None: ...
    @_rt.abstractmethod
    async def write(self, *, content: memoryview, context: _rt.CallContext) -> None: ...
    @_rt.abstractmethod
    async def finish(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Upload_FinishResults, Upload_FinishResults_Fields]: ...

class Progress_UpdateParams(_rt.StructReader, size=(2, 0), id=0xe71d8ed3dfe1e148):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Progress_UpdateParams_Builder"
    done: _rt.UInt64 = _rt.at(0)
    total: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Progress_UpdateParams_Fields]) -> Progress_UpdateParams_Builder:
        return _rt.new_message(Progress_UpdateParams_Builder, fields)
class Progress_UpdateParams_Builder(Progress_UpdateParams, _rt.StructBuilder): __slots__ = ()

class Progress(_rt.Client, id=0xd7b22530a3f16e9e):
    """Receives periodic progress reports for a transfer."""
    __slots__ = ()
    UpdateParams: _rt.TypeAlias = "Progress_UpdateParams"
    Server: _rt.TypeAlias = "Progress_Server"
    @_rt.method(0)
    def update(self, **params: _rt.Unpack[Progress_UpdateParams_Fields]) -> _rt.Awaitable[None]:
        """`done` of the blob's `total` bytes are on the node."""
        ...
class Progress_Server(_rt.Server, client=Progress):
    __slots__ = ()
    @_rt.abstractmethod
    async def update(self, *, done: int, total: int, context: _rt.CallContext) -> None: ...

class Blob(_rt.StructReader, size=(3, 2), id=0xb691a7bbd7a37ceb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Blob_Builder"
    cid: _rt.Data = _rt.at(0)
    size: _rt.UInt64 = _rt.at(0)
    files: _rt.UInt32 = _rt.at(2)
    directory: _rt.Bool = _rt.at(96)
    pinned: _rt.Bool = _rt.at(97)
    name: _rt.Text = _rt.at(1, doc="""The name given when the blob was pinned.""")
    used: _rt.Int64 = _rt.at(2, doc="""The time of last use, in milliseconds since the epoch.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Blob_Fields]) -> Blob_Builder:
        return _rt.new_message(Blob_Builder, fields)
class Blob_Builder(Blob, _rt.StructBuilder): __slots__ = ()
class Blob_Promise(_rt.PendingCall[Blob]): __slots__ = ()

if _rt.TYPE_CHECKING:
    from . import core_capnp
else:
    core_capnp = _rt.schema_module(globals(), 'core.capnp', 'core_capnp', 0xe82706a772b0927b)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Manifest_Entry_Fields = _rt.TypedDict("Manifest_Entry_Fields", {
        "path": "str", "size": "int", "pieces": "_rt.Bytes", "executable": "bool", "directory": "bool",
    }, total=False)
    Manifest_Fields = _rt.TypedDict("Manifest_Fields", {
        "piece_size": "int", "directory": "bool",
        "entries": "_rt.Iterable[Manifest_Entry | Manifest_Entry_Fields]",
    }, total=False)
    BlobSource_ManifestParams_Fields = _rt.TypedDict("BlobSource_ManifestParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    BlobSource_ManifestResults_Fields = _rt.TypedDict("BlobSource_ManifestResults_Fields", {
        "manifest": "_rt.Bytes",
    }, total=False)
    BlobSource_HeldParams_Fields = _rt.TypedDict("BlobSource_HeldParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    BlobSource_HeldResults_Fields = _rt.TypedDict("BlobSource_HeldResults_Fields", {
        "all": "bool", "pieces": "_rt.Bytes", "owner": "str", "holders": "_rt.Iterable[str]",
        "private": "bool", "unclaimed": "bool",
    }, total=False)
    BlobSource_PiecesParams_Fields = _rt.TypedDict("BlobSource_PiecesParams_Fields", {
        "cid": "_rt.Bytes | None", "first": "int", "count": "int",
    }, total=False)
    BlobSource_PiecesResults_Fields = _rt.TypedDict("BlobSource_PiecesResults_Fields", {
        "content": "_rt.Bytes",
    }, total=False)
    Blobs_FetchParams_Fields = _rt.TypedDict("Blobs_FetchParams_Fields", {
        "cid": "_rt.Bytes | None", "source": "BlobSource | BlobSource_Server | None",
        "progress": "Progress | Progress_Server | None", "pin": "bool", "name": "str | None",
    }, total=False)
    Blobs_ListParams_Fields = _rt.TypedDict("Blobs_ListParams_Fields", {
        "after": "_rt.Bytes | None", "limit": "int",
    }, total=False)
    Blobs_ListResults_Fields = _rt.TypedDict("Blobs_ListResults_Fields", {
        "blobs": "_rt.Iterable[Blob | Blob_Fields]", "more": "bool",
    }, total=False)
    Blobs_PinParams_Fields = _rt.TypedDict("Blobs_PinParams_Fields", {
        "cid": "_rt.Bytes | None", "name": "str | None",
    }, total=False)
    Blobs_UnpinParams_Fields = _rt.TypedDict("Blobs_UnpinParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    Blobs_UnpinResults_Fields = _rt.TypedDict("Blobs_UnpinResults_Fields", {"unpinned": "bool"}, total=False)
    Blobs_RemoveParams_Fields = _rt.TypedDict("Blobs_RemoveParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    Blobs_RemoveResults_Fields = _rt.TypedDict("Blobs_RemoveResults_Fields", {"removed": "bool"}, total=False)
    Blobs_ReadParams_Fields = _rt.TypedDict("Blobs_ReadParams_Fields", {
        "cid": "_rt.Bytes | None", "path": "str | None", "offset": "int", "limit": "int",
    }, total=False)
    Blobs_ReadResults_Fields = _rt.TypedDict("Blobs_ReadResults_Fields", {
        "content": "_rt.Bytes",
    }, total=False)
    Blobs_UploadResults_Fields = _rt.TypedDict("Blobs_UploadResults_Fields", {
        "upload": "Upload | Upload_Server | None",
    }, total=False)
    Blobs_DirectoryParams_Fields = _rt.TypedDict("Blobs_DirectoryParams_Fields", {
        "cid": "_rt.Bytes | None", "source": "BlobSource | BlobSource_Server | None",
        "progress": "Progress | Progress_Server | None",
    }, total=False)
    Blobs_DirectoryResults_Fields = _rt.TypedDict("Blobs_DirectoryResults_Fields", {
        "volume": "core_capnp.Volume | core_capnp.Volume_Server | None",
    }, total=False)
    Blobs_ReadOnlyResults_Fields = _rt.TypedDict("Blobs_ReadOnlyResults_Fields", {
        "blobs": "Blobs | Blobs_Server | None",
    }, total=False)
    Blobs_OnlyParams_Fields = _rt.TypedDict("Blobs_OnlyParams_Fields", {
        "cid": "_rt.Bytes | None",
    }, total=False)
    Blobs_OnlyResults_Fields = _rt.TypedDict("Blobs_OnlyResults_Fields", {
        "blobs": "Blobs | Blobs_Server | None",
    }, total=False)
    Blobs_MissingParams_Fields = _rt.TypedDict("Blobs_MissingParams_Fields", {
        "manifest": "_rt.Bytes | None",
    }, total=False)
    Blobs_MissingResults_Fields = _rt.TypedDict("Blobs_MissingResults_Fields", {"size": "int"}, total=False)
    Upload_FileParams_Fields = _rt.TypedDict("Upload_FileParams_Fields", {
        "path": "str | None", "executable": "bool",
    }, total=False)
    Upload_WriteParams_Fields = _rt.TypedDict("Upload_WriteParams_Fields", {
        "content": "_rt.Bytes | None",
    }, total=False)
    Upload_FinishResults_Fields = _rt.TypedDict("Upload_FinishResults_Fields", {
        "cid": "_rt.Bytes",
    }, total=False)
    Progress_UpdateParams_Fields = _rt.TypedDict("Progress_UpdateParams_Fields", {
        "done": "int", "total": "int",
    }, total=False)
    Blob_Fields = _rt.TypedDict("Blob_Fields", {
        "cid": "_rt.Bytes", "size": "int", "files": "int", "directory": "bool", "pinned": "bool",
        "name": "str", "used": "int",
    }, total=False)
