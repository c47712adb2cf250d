"""A node reads only a limited number of list elements from one call."""

import struct

import pytest
from lab import pair

from wetware import leash
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.transport import Options
from wetware.capnp.wire.listtypes import BoolListType, ScalarListType, TextListType
from wetware.capnp.wire.message_reader import MessageReader, Sender
from wetware.errors import LimitError
from wetware.schema.cluster_capnp import View
from wetware.schema.store_capnp import Store, Transaction

BOOL, TEXT, UINT8 = BoolListType(), TextListType(), ScalarListType("UInt8", "B", "B")
LIMITED = Options(limits=Limits(copied_pointers=100))


def limited(message):
    message.sender = Sender(100)
    return message


def list_of(kind, count):
    segment = struct.pack("<II", 1, count << 3 | kind.wire) + bytes(8 * count)
    return limited(MessageReader([segment])).get_root()


@pytest.mark.parametrize(("kind", "count"), [(TEXT, 100), (UINT8, 1615), (BOOL, 1615)])
def test_list_counts_once_and_a_refusal_is_repeated(kind, count):
    fitting, longer = list_of(kind, count), list_of(kind, count + 1)
    for _ in range(2):
        assert len(list(fitting.as_list(kind))) == count
        with pytest.raises(LimitError, match="too many list elements"):
            list(longer.as_list(kind))


def test_view_of_numbers_is_not_limited():
    assert len(list_of(UINT8, 5000).as_list(UINT8).view()) == 5000


def test_lists_of_a_message_share_the_limit():
    read = limited(Transaction.new(deletes=["a"] * 60, blobs=[b"b"] * 60)._m.reader()).root(Transaction)
    assert len(read.deletes) == 60
    for use in (lambda: read.blobs, read.to_dict):
        with pytest.raises(LimitError, match="at least 120"):
            use()


def test_conversion_counts_nested_structs_and_starts_afresh():
    def constraints(count):
        built = View.LookupParams.new(constraints=[{"to": {"peer": "a"}}] * count)
        return limited(built._m.reader()).root(View.LookupParams)

    fitting = constraints(50)
    assert fitting.to_dict() == fitting.to_dict()
    with pytest.raises(LimitError, match="too many list elements"):
        constraints(51).to_dict()


class Keys(Store.Server):
    async def get(self, *, keys, context):
        return {"items": [{}] * 2 * len(keys)}

    async def commit(self, *, transaction, context):
        return {"done": True}


Keys.__abstractmethods__ = frozenset()


async def test_long_list_fails_only_its_call_and_results_are_not_limited():
    store = pair(Keys(), options=LIMITED)[0].bootstrap(Store)
    with pytest.raises(LimitError, match="too many list elements"):
        await store.get(keys=["a"] * 101)
    assert len((await store.get(keys=["a"] * 100)).items) == 200


async def test_leash_reads_only_what_it_needs_and_records_what_is_too_large(monkeypatch):
    monkeypatch.setitem(leash.__globals__, "NODE_COPIED_POINTERS", 100)
    records, long = [], {"deletes": ["a"] * 101}
    silent, recorded = (
        pair(leash(Keys(), record=record).client, options=LIMITED)[0].bootstrap(Store)
        for record in (None, records.append)
    )
    assert (await silent.commit(transaction=long)).done
    with pytest.raises(LimitError):
        await recorded.commit(transaction=long)
    assert len((await recorded.get(keys=["a"] * 100)).items) == 200
    assert "too many list elements" in records[0].error
    assert records[1].result == {"results": "too large to record"}
