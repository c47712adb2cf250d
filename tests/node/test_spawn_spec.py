"""Spawn arguments: one declaration, both forms of directories, and clear errors."""

from pathlib import Path

import pytest

from wetware import Dir, Limits, Node
from wetware.errors import LocalError

HELLO = Path(__file__).parents[2] / "examples" / "hello.wat"


async def test_unknown_argument_raises_type_error(node):
    with pytest.raises(TypeError, match="unexpected keyword argument 'argv'; its options include name, args"):
        await node.spawn(HELLO, argv=["x"])


async def test_spec_can_be_reused_and_is_not_modified(node):
    spec = {"stdout": "capture", "limits": {"memory": 1 << 20}}
    for _ in range(2):
        process = await node.spawn(HELLO, **spec)
        assert await process.wait() == 0
        assert process.fiber.limits == Limits(memory=1 << 20)
    assert spec == {"stdout": "capture", "limits": {"memory": 1 << 20}}


async def test_unknown_limit_is_rejected(node):
    with pytest.raises(LocalError, match="no limit 'ram'; the valid limits are memory"):
        await node.spawn(HELLO, limits={"ram": 1})


@pytest.mark.parametrize("as_mapping", [True, False])
async def test_directories_can_be_given_as_a_mapping_or_as_a_sequence(node, c_program, tmp_path, as_mapping):
    (tmp_path / "note").write_text("x")
    dirs = {"/data": tmp_path} if as_mapping else [Dir(tmp_path, "/data")]
    process = await node.spawn(c_program("files"), args=["list", "/data"], dirs=dirs, stdout="capture")
    assert await process.stdout.read() == b"note\n"


async def test_string_is_rejected_as_a_host_directory(node):
    with pytest.raises(LocalError, match="pass a Dir, or a Path"):
        await node.spawn(HELLO, dirs={"/data": "data"})


@pytest.mark.parametrize(
    ("spec", "says"),
    [
        ({"args": "abc"}, "invalid args 'abc': use a list of strings"),
        ({"env": ["LANG=C"]}, "use a mapping of names to strings"),
        ({"dirs": "data"}, r"use dirs=\[Dir\('data', '/data'\)\]"),
        ({"dirs": ["data"]}, r"use dirs=\[Dir\('data', '/data'\)\]"),
        ({"dirs": 3}, "invalid dirs 3"),
        ({"dirs": [Dir("/", "/data"), Dir("/tmp", "/data")]}, "two directories are mounted at /data"),
        ({"limits": "64MiB"}, "invalid limits '64MiB'"),
        ({"executor": "al"}, "invalid executor 'al'"),
        ({"capabilities": ["http"]}, "use a mapping of names to capabilities"),
        ({"link": 3}, "3 is not a process of this node"),
    ],
)
async def test_invalid_argument_value_is_rejected(node, spec, says):
    with pytest.raises(LocalError, match=says):
        await node.spawn(HELLO, **spec)
    assert node.ps() == []


async def test_same_directory_may_be_granted_twice_at_the_same_guest_path(node, tmp_path):
    process = await node.spawn(
        HELLO, dirs=[Dir(tmp_path, "/data"), Dir(tmp_path, "/data/")], stdout="capture"
    )
    assert await process.wait() == 0


async def test_node_accepts_directory_paths_as_strings(tmp_path):
    async with Node(data=str(tmp_path / "data"), blob_dir=str(tmp_path / "blobs")) as node:
        await node.blobs.put(b"content")
    assert any((tmp_path / "blobs").iterdir())
