"""A blob is divided into few objects, which other versions of it share."""

import random

import pytest

from wetware.kv.bucket.parts import divide
from wetware.services.blobs.core.blob_cid import digest_of
from wetware.services.blobs.core.manifest import PIECE_BYTES, Entry, Manifest


def entry(path, size, version=0):
    pieces = (digest_of(f"{path} {version} {at}".encode()) for at in range(0, size, PIECE_BYTES))
    return Entry(path, size, b"".join(pieces))


def source_tree():
    chance = random.Random(0)
    return {f"src/{n:04}.py": entry(f"src/{n:04}.py", chance.randrange(15_000)) for n in range(7000)}


@pytest.mark.slow
def test_thousands_of_small_files_take_few_parts_and_an_edit_changes_few():
    files = source_tree()
    before = divide(Manifest(files.values(), directory=True), "ada")
    assert len(before) < 20
    assert sum(part.size for part in before[1:]) == sum(each.size for each in files.values())
    files["src/0100.py"] = entry("src/0100.py", 200_000, 1)
    after = divide(Manifest(files.values(), directory=True), "ada")
    assert len({part.id for part in after} - {part.id for part in before}) <= 3  # with the manifest


def test_accounts_share_no_parts():
    manifest = Manifest([entry("", 20 << 20)], directory=False)
    ada, bob = ({part.id for part in divide(manifest, account)} for account in ("ada", "bob"))
    assert len(ada) == 4
    assert ada.isdisjoint(bob)


@pytest.mark.slow
def test_division_is_the_one_that_stored_buckets_have():
    few = [
        entry("large", 9 << 20),
        entry("medium", 20_000),
        entry("small", 5),
        entry("tiny", 1),
        Entry("empty"),
    ]
    parts = divide(Manifest([*few, few[1]._replace(path="same")], directory=True), "ada")
    assert [part.size for part in parts[1:]] == [8 << 20, 1 << 20, 20_000, 6]
    parts += divide(Manifest(source_tree().values(), directory=True), "ada")
    assert digest_of(repr([(part.id, part.size) for part in parts]).encode()).hex()[:16] == "7c30d199b768ff59"
