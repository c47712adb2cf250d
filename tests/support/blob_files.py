"""Helpers that create blobs from names and bytes, store them, and verify stores."""

from wetware.services.blobs.incoming import IncomingBlob
from wetware.services.blobs.local_files import scan
from wetware.services.blobs.store import BlobStore


def write_files(folder, files):
    """Create files from a mapping of paths to contents. None creates a folder."""
    folder.mkdir(parents=True, exist_ok=True)
    for path, content in files.items():
        place = folder / path
        if content is None:
            place.mkdir(parents=True)
        else:
            place.parent.mkdir(parents=True, exist_ok=True)
            place.write_bytes(content)
    return folder


def read_files(folder):
    """Return the mapping that `write_files` would take to create this folder."""
    found = {}
    for path in folder.rglob("*"):
        if path.is_file():
            found[str(path.relative_to(folder))] = path.read_bytes()
        elif not any(path.iterdir()):
            found[str(path.relative_to(folder))] = None
    return found


def put(store, path, *, private=False, **pin):
    """Put a file or a directory into a store, as a transfer would, and return its CID."""
    blob = scan(path)
    incoming = IncomingBlob(store, blob.cid, blob.manifest, private=private)
    try:
        for number in range(blob.manifest.count):
            if not incoming.present_pieces[number]:
                incoming.write(number, 1, blob.read_pieces(number, 1))
        incoming.finish()
    finally:
        incoming.close()
    if pin:
        store.pin(blob.cid, **pin)
    return blob.cid


def check(store):
    """Verify every chunk of every blob that a store lists."""
    for cid in store.cids():
        manifest = store.manifest(cid)
        for number in range(manifest.count):
            piece = manifest.piece(number)
            from wetware.services.blobs.core.blob_cid import digest_of

            content = store.read_pieces(cid, number, 1)
            assert digest_of(content) == manifest.entries[piece.entry].content.digest(piece.number)


__all__ = ["BlobStore", "check", "put", "read_files", "write_files"]
