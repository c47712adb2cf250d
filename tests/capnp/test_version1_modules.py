"""Modules written by version 1 of the generator keep working unchanged."""

import copy
import pickle

from lab import pair
from version1_capnp import File, Mail

from wetware.capnp import from_dict, from_json, to_dict, to_json
from wetware.capnp.wire.framing import frame


async def test_version_1_interface_supports_calls_and_pipelining():
    class Disk(File.Server):
        def __init__(self):
            self.data = b""

        async def write(self, *, data, context):
            self.data += bytes(data)

        async def read_(self, *, size, message_, context):
            return {"data": self.data[:size] + message_.encode(), "next": self}

    disk = Disk()
    file = pair(disk)[0].bootstrap(File)
    for _ in range(3):
        await file.write(data=b"ab")
    assert bytes((await file.read_(size=5, message_="!").next.read_(size=9)).data) == b"ababab"
    assert bytes((await file.read_(size=5, message_="!")).data) == b"ababa!"


def test_version_1_struct_supports_reading_copying_and_conversion():
    made = Mail.new(message_="x", id=1 << 60, parts=[{"name": "y"}], address={"street": "z", "number": 3})
    read = Mail.read(bytes(frame(made)))
    assert (read.message_, read.which, read.address.street, read.kind.name) == ("x", "address", "z", "LETTER")
    assert read == made == copy.copy(made) == pickle.loads(pickle.dumps(read))
    assert from_dict(Mail, to_dict(read)) == from_json(Mail, to_json(read)) == read
    address = 'address = (street = "z", number = 3)'
    expected = f'(message = "x", id = {1 << 60}, kind = letter, parts = [(name = "y")], {address})'
    assert str(read) == expected
