@0xd1f0c53b7a2e9b46;
# Content-addressed files and directories, and their transfer between nodes.

using Core = import "core.capnp";

struct Manifest {
  # The contents of a blob. Its CID (version 1, codec 0x300b10) is the BLAKE3 hash of this struct's canonical
  # form.

  pieceSize @0 :UInt32;
  # The size of a chunk in bytes. The last chunk of a file may be shorter.
  directory @1 :Bool;
  # True for a directory. Otherwise the blob is a single file without a path.
  entries @2 :List(Entry);
  # Files and empty directories, sorted by path components.

  struct Entry {
    path @0 :Text;
    # A slash-separated path.
    size @1 :UInt64;
    pieces @2 :Data;
    # The BLAKE3 hash of each chunk, 32 bytes each.
    executable @3 :Bool;
    directory @4 :Bool;
  }
}

interface BlobSource {
  # A provider of blobs or parts of blobs: a node, or a client that uploads one.

  manifest @0 (cid :Data) -> (manifest :Data);
  # Return the canonical form of a blob's manifest, or null if the blob is unknown.

  held @1 (cid :Data) -> (all :Bool, pieces :Data, owner :Text, holders :List(Text), private :Bool, unclaimed :Bool);
  # Report which chunks are available: `all`, or those set in the bitmap `pieces` (lowest bit of each byte
  # first). If the blob is a saved session, `owner` is its account. Between nodes, `holders` are the accounts
  # that hold the blob, `private` means that other accounts cannot read it, and `unclaimed` means that an
  # earlier version pinned it without an owner.

  pieces @2 (cid :Data, first :UInt32, count :UInt32) -> (content :Data);
  # Return consecutive chunks, numbered across all files of the manifest: at most 1 MiB, or a single chunk.
  # Fails if one of them is missing.
}

interface Blobs extends(BlobSource) {
  # A node's blob store.

  fetch @0 (cid :Data, source :BlobSource, progress :Progress, pin :Bool, name :Text) -> ();
  # Download a blob to this node, from `source` and from any nodes of the cluster that have it. Only missing
  # chunks are transferred. For `pin` and `name`, see the method `pin`.

  list @1 (after :Data, limit :UInt32) -> (blobs :List(Blob), more :Bool);
  # List the blobs on this node, sorted by CID.

  pin @2 (cid :Data, name :Text) -> ();
  # Retain a local blob until it is unpinned. Unpinned blobs are evicted when the node needs space.

  unpin @3 (cid :Data) -> (unpinned :Bool);

  remove @4 (cid :Data) -> (removed :Bool);
  # Unpin a blob and delete it immediately. Fails if a program is using it.

  read @5 (cid :Data, path :Text, offset :UInt64, limit :UInt32) -> (content :Data);
  # Read part of a file: at most `limit` bytes, up to 1 MiB; empty past the end. `path` is empty for a
  # single-file blob.

  upload @6 () -> (upload :Upload);
  # Create a blob from streamed content, for programs that do not compute the hashes themselves.

  directory @7 (cid :Data, source :BlobSource, progress :Progress) -> (volume :Core.Volume);
  # Fetch a directory as `fetch` does, and return it as a read-only volume for programs on this node.

  readOnly @8 () -> (blobs :Blobs);
  # Return a read-only view. It rejects `fetch`, `pin`, `unpin`, `remove` and `upload`, and `directory` for
  # blobs that are not on this node.

  only @9 (cid :Data) -> (blobs :Blobs);
  # Like `readOnly`, but restricted to one blob.

  missing @10 (manifest :Data) -> (size :UInt64);
  # Return how many bytes of file content this node lacks for the blob with this manifest. Chunks that it has
  # from other blobs are not counted.
}

interface Upload {
  # An upload in progress. Releasing it before `finish` discards the content.

  file @0 (path :Text, executable :Bool) -> stream;
  # Start a file of a directory; subsequent writes are its content. Without this call, the blob is a single
  # file.

  write @1 (content :Data) -> stream;

  finish @2 () -> (cid :Data);
}

interface Progress {
  # Receives periodic progress reports for a transfer.

  update @0 (done :UInt64, total :UInt64) -> stream;
  # `done` of the blob's `total` bytes are on the node.
}

struct Blob {
  cid @0 :Data;
  size @1 :UInt64;
  files @2 :UInt32;
  directory @3 :Bool;
  pinned @4 :Bool;
  name @5 :Text;
  # The name given when the blob was pinned.
  used @6 :Int64;
  # The time of last use, in milliseconds since the epoch.
}
