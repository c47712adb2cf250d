"""Reading and writing messages in files."""

import gzip
import subprocess
from pathlib import Path

import everything_capnp as e
import pytest

from wetware.capnp.errors import DecodeError, EncodeError, MessageLimitError
from wetware.capnp.files import read_file, write_file
from wetware.capnp.generate.compiler import find_compiler, standard_imports
from wetware.capnp.wire.segments import Limits

PEOPLE = [e.Person.new(id=number, name="x" * size) for number, size in enumerate((0, 5, 300, 200_000, 1))]


@pytest.mark.parametrize("packed", [False, True])
def test_file_with_any_number_of_messages_is_read_back_unchanged(tmp_path, packed):
    path = tmp_path / "people.bin"
    write_file(path, PEOPLE[0], packed=packed)
    assert list(read_file(path, e.Person, packed=packed)) == PEOPLE[:1]
    write_file(path, *PEOPLE, packed=packed)
    write_file(str(path), *PEOPLE, packed=packed, append=True)
    assert list(read_file(str(path), e.Person, packed=packed)) == PEOPLE * 2
    write_file(path, packed=packed)
    assert list(read_file(path, e.Person, packed=packed)) == []


@pytest.mark.parametrize("packed", [False, True])
def test_truncated_file_yields_complete_messages_then_raises(tmp_path, packed):
    path = tmp_path / "people.bin"
    write_file(path, *PEOPLE[:3], packed=packed)
    whole = path.read_bytes()
    for missing in (1, 8, 100):
        path.write_bytes(whole[:-missing])
        people = read_file(path, e.Person, packed=packed)
        assert [next(people), next(people)] == PEOPLE[:2]
        with pytest.raises(DecodeError, match=r"ends in the middle of"):
            next(people)


def test_messages_can_be_written_to_and_read_from_an_open_file_object(tmp_path):
    path = tmp_path / "people.gz"
    with gzip.open(path, "wb") as file:
        write_file(file, *PEOPLE)
    with gzip.open(path) as file:
        assert list(read_file(file, e.Person)) == PEOPLE


def test_missing_file_or_invalid_message_or_exceeded_limit_raises_an_error(tmp_path):
    with pytest.raises(FileNotFoundError):
        read_file(tmp_path / "missing", e.Person)
    path = tmp_path / "kept"
    write_file(path, PEOPLE[1])
    with pytest.raises((EncodeError, AttributeError, TypeError)):
        write_file(path, PEOPLE[0], "no struct")
    assert list(read_file(path, e.Person)) == [PEOPLE[1]]
    with pytest.raises(MessageLimitError):
        list(read_file(path, e.Person, limits=Limits(message_bytes=8)))


def test_capnp_tool_reads_packed_files(tmp_path):
    path = tmp_path / "people.packed"
    write_file(path, *PEOPLE[:2], packed=True)
    schema = Path(__file__).parent / "everything.capnp"
    command = [
        find_compiler(),
        "decode",
        "--packed",
        "--short",
        "--no-standard-import",
        f"-I{standard_imports()}",
    ]
    with path.open("rb") as file:
        done = subprocess.run([*command, schema, "Person"], stdin=file, capture_output=True, check=True)
    assert done.stdout.count(b"\n") == 2
    assert b'name = "xxxxx"' in done.stdout
