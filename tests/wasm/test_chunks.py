"""The content of large in-memory files."""

import random

import pytest

from wetware.wasm.common.buffers import CHUNK_BYTES, copy_range
from wetware.wasm.files.file_nodes import StorageSpace
from wetware.wasm.files.file_tree import FileTree

CREATE = 1


def new_file():
    tree = FileTree(StorageSpace(), lambda _size: True)
    tree.mount("tmp", tree.new_folder(StorageSpace()))
    return tree, tree.open(3, 1, "f", CREATE, read=True, write=True)


@pytest.mark.parametrize("seed", range(8))
def test_file_matches_a_bytearray_and_earlier_saves_stay_unchanged(seed):
    rng = random.Random(seed)
    tree, file = new_file()
    node = tree.get_open_file(file).node
    model, saves = bytearray(), []

    def place():
        return max(0, rng.randrange(5) * CHUNK_BYTES + rng.choice([-1, 0, 0, 1, rng.randrange(CHUNK_BYTES)]))

    for _ in range(150):
        at, size = place(), rng.choice([1, 100, place()])
        match rng.choice(["write", "write", "resize", "read", "save"]):
            case "write":
                content = rng.randbytes(size)
                tree.write(file, content, at)
                if content:  # as on Linux, an empty write does not extend the file
                    model.extend(bytes(max(0, at - len(model))))
                model[at : at + size] = content
            case "resize":
                tree.set_size(file, at)
                model = model[:at].ljust(at, b"\0")
            case "read":
                assert copy_range(node.content, at, at + size) == model[at : at + size]
            case "save":
                saves.append((tree.saved_files(), bytes(model)))
        assert bytes(node.content) == model
        assert tree.stat(file).size == len(model)
    for saved, content in saves:
        assert b"".join(saved.nodes[node.inode].chunks) == content


def test_large_file_shares_its_chunks_with_its_save_and_with_a_restored_tree():
    tree, file = new_file()
    for number in range(3):
        tree.write(file, bytes([number]) * CHUNK_BYTES, number * CHUNK_BYTES)
    saved = tree.saved_files()
    chunks = saved.nodes[tree.stat(file).number].chunks
    other = FileTree(StorageSpace(), lambda _size: True)
    other.restore(saved)
    copy = other.open(3, 1, "f", 0, read=True, write=False)

    for number, chunk in enumerate(chunks):
        assert tree.read(file, CHUNK_BYTES, number * CHUNK_BYTES) is chunk
        assert other.read(copy, CHUNK_BYTES, number * CHUNK_BYTES) is chunk
