"""Directories are read completely, and returned in chunks of any size."""

import struct

import pytest

from wetware.wasm.files import listing
from wetware.wasm.files.file_store import FileStore
from wetware.wasm.files.listing import Listing, Listings, entries
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.runtime.wasi_setup import Directory, WasiSetup
from wetware.wasm.wasi2.descriptors import Entries


def raw(count, first=1):
    return b"".join(
        struct.pack("<QQIBxxx", number, 7, len(name), 4) + name
        for number in range(first, first + count)
        for name in [b"n" * (number % 30)]
    )


def cookies(content):
    return [following for following, *_ in entries(content)]


@pytest.mark.parametrize("length", [24, 60, 100, 4096, 10**6])
def test_chunked_reads_return_every_entry(length):
    """Like C libraries, the reader continues from the last complete entry."""
    whole, listings, cookie, seen = raw(300), Listings(HostMemory()), 0, []
    listings.cache_listing(3, Listing(0, whole, complete=True))
    while True:
        piece = listings.read_chunk(3, cookie, length)
        seen += cookies(piece)
        if len(piece) < length:
            break
        if not cookies(piece):
            length *= 2
        cookie = seen[-1] if seen else 0
    assert seen == list(range(1, 301))
    assert listings.read_chunk(3, cookie, length) is None, "what was read to its end is forgotten"


def test_listing_can_seek_to_any_cookie():
    found = Listing(0, raw(100), complete=True)
    later = found.read_chunk(70, 200)
    assert cookies(found.read_chunk(5, 200))[0] == 6
    assert found.read_chunk(70, 200) == later
    assert found.read_chunk(1000, 200) is None


def test_partial_listing_is_not_treated_as_complete():
    part = Listing(0, raw(100), complete=False)
    assert part.read_chunk(0, 100) is not None
    assert part.read_chunk(99, 100) is None


def test_oldest_cached_listings_are_evicted_when_their_total_size_exceeds_the_limit(monkeypatch):
    monkeypatch.setattr(listing, "MAX_CACHED_BYTES", 3 * len(raw(100)))
    listings = Listings(HostMemory())
    for descriptor in range(10):
        listings.cache_listing(descriptor, Listing(0, raw(100), complete=True))
    kept = [listings.read_chunk(descriptor, 0, 24) is not None for descriptor in range(10)]
    assert kept == [False] * 7 + [True] * 3


@pytest.mark.parametrize("damage", [b"", bytes(23), b"\xff" * 24, b"\xff" * 1000])
def test_malformed_entry_ends_the_listing(damage):
    assert cookies(raw(3) + damage) == [1, 2, 3]


@pytest.mark.parametrize("window", [4096, listing.MAX_LISTING_BYTES])
def test_directory_listing_for_a_component_returns_every_file(tmp_path, monkeypatch, window):
    monkeypatch.setattr("wetware.wasm.files.file_store.MAX_LISTING_BYTES", window)
    names = {f"file-{number}" for number in range(500)}
    for name in names:
        (tmp_path / name).touch()
    directories = [Directory(tmp_path, "/", writable=True)]
    files = FileStore(64, WasiSetup(["a"], directories=directories).directories)
    files.lock.acquire()
    found = Entries(Descriptor(files, files.roots[0], frozenset()), HostMemory())
    seen = set()
    while (entry := found.next()) is not None:
        seen.add(name := entry[1].decode())
        if window == listing.MAX_LISTING_BYTES:  # deleting entries while reading skips none
            files.create_or_remove("path_unlink_file", files.roots[0], name)
    assert seen == names
    files.release()
