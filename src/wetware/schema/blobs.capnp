@0xd1f0c53b7a2e9b46;
# Files and directories by the hash of their content, and their way from node to node.

using Core = import "core.capnp";

struct Manifest {
  # What a blob consists of. Its CID (version 1, codec 0x300b10) is the BLAKE3 of the canonical form of this struct.

  pieceSize @0 :UInt32;
  # Bytes of each piece of a file, but of its last one.
  directory @1 :Bool;
  # Whether it is a directory; else it is one file, without a path.
  entries @2 :List(Entry);
  # Files, and directories that are empty: ordered by the names in their paths.

  struct Entry {
    path @0 :Text;
    # Names with slashes between them.
    size @1 :UInt64;
    pieces @2 :Data;
    # The BLAKE3 of each piece, 32 bytes.
    executable @3 :Bool;
    directory @4 :Bool;
  }
}

interface BlobSource {
  # Whoever has blobs or parts of them: a node, or a client that sends one.

  manifest @0 (cid :Data) -> (manifest :Data);
  # The canonical form of a blob's manifest; null where it is not known.

  held @1 (cid :Data) -> (all :Bool, pieces :Data, owner :Text, holders :List(Text), private :Bool, unclaimed :Bool);
  # Which pieces are here: all, or those whose bits are set, the lowest bit of each byte first. `owner`: the account
  # whose saved session it is. Between nodes, `holders` are the accounts that hold the blob, `private` means that other
  # accounts cannot read it, and `unclaimed` that an earlier version pinned it without an owner.

  pieces @2 (cid :Data, first :UInt32, count :UInt32) -> (content :Data);
  # Pieces that follow each other, counted through all files of the manifest. At most 1 MiB, or one piece. Fails where
  # one of them is not here.
}

interface Blobs extends(BlobSource) {
  # The blobs of a node.

  fetch @0 (cid :Data, source :BlobSource, progress :Progress, pin :Bool, name :Text) -> ();
  # Have a blob on this node, from `source` and from whichever nodes of the cluster have it. Only what is missing here
  # is sent. `pin` and `name` as for `pin`.

  list @1 (after :Data, limit :UInt32) -> (blobs :List(Blob), more :Bool);
  # The blobs that are here, by CID.

  pin @2 (cid :Data, name :Text) -> ();
  # Keep a blob that is here until it is unpinned. Others make room when the node needs it.

  unpin @3 (cid :Data) -> (unpinned :Bool);

  remove @4 (cid :Data) -> (removed :Bool);
  # Unpin it, and remove it at once. Fails where a program uses it.

  read @5 (cid :Data, path :Text, offset :UInt64, limit :UInt32) -> (content :Data);
  # A part of a file: at most `limit` bytes, or 1 MiB; empty behind its end. `path` is empty for a blob that is a file.

  upload @6 () -> (upload :Upload);
  # Make a blob of what is written, for programs that do not hash it themselves.

  directory @7 (cid :Data, source :BlobSource, progress :Progress) -> (volume :Core.Volume);
  # A directory as a volume that programs of this node can be given, to read only. It is fetched as by `fetch`.

  readOnly @8 () -> (blobs :Blobs);
  # The same blobs, without `fetch`, `pin`, `unpin`, `remove`, `upload`, and `directory` of what is not here.

  only @9 (cid :Data) -> (blobs :Blobs);
  # As `readOnly`, with this blob and no other one.

  missing @10 (manifest :Data) -> (size :UInt64);
  # Bytes of files that would have to be sent to have the blob with this manifest here: other blobs may have most of it.
}

interface Upload {
  # A blob under way. What was written is dropped with it unless `finish` was called.

  file @0 (path :Text, executable :Bool) -> stream;
  # What follows is the content of this file of a directory. Without it, the blob is one file.

  write @1 (content :Data) -> stream;

  finish @2 () -> (cid :Data);
}

interface Progress {
  # Told now and then how far a transfer is.

  update @0 (done :UInt64, total :UInt64) -> stream;
  # Bytes that are here of those that the blob has.
}

struct Blob {
  cid @0 :Data;
  size @1 :UInt64;
  files @2 :UInt32;
  directory @3 :Bool;
  pinned @4 :Bool;
  name @5 :Text;
  # As whoever pinned it called it.
  used @6 :Int64;
  # When it was used last, in milliseconds from the epoch.
}
