"""The fast transaction decoder, compared with the generated classes."""

import random

import pytest

from wetware.capnp.wire.message import MessageReader
from wetware.errors import LocalError, WetwareError
from wetware.kv.transaction_reader import read_transaction
from wetware.schema.store_capnp import Transaction


def generated(rng):
    keys = rng.sample(["a", "b/c", "é", "日本/x", "k" * 200], 5)
    return Transaction.new(
        expected=[{"key": key, "version": rng.getrandbits(64)} for key in keys[: rng.randint(0, 5)]],
        puts=[{"key": key, "value": rng.randbytes(rng.randint(0, 40))} for key in keys[: rng.randint(0, 3)]],
        deletes=keys[3 : rng.randint(3, 5)],
        lease=rng.choice([0, 7, (1 << 64) - 1]),
        blobs=[rng.randbytes(64) for _ in range(rng.randint(0, 2))],
    )


def words(builder):
    (segment,) = builder._m.segments_for_sending()
    return bytes(segment)


@pytest.mark.seeds(range(20))
def test_transaction_decoder_reads_the_same_values_as_the_generated_classes(seed):
    message = MessageReader([words(generated(random.Random(seed)))]).root(Transaction)
    (expected, puts, deletes, lease, space), blobs = read_transaction(message, "p/")
    assert space == 0  # no message can select the reserve
    assert expected == {f"p/{each.key}": each.version for each in message.expected}
    assert puts == {f"p/{each.key}": bytes(each.value) for each in message.puts}
    assert deletes == tuple(f"p/{key}" for key in message.deletes)
    assert (lease, blobs) == (message.lease, list(map(bytes, message.blobs)))


def test_an_empty_message_is_an_empty_transaction():
    message = MessageReader([bytes(8)]).root(Transaction)
    assert read_transaction(message, "") == (({}, {}, (), 0, 0), [])


@pytest.mark.parametrize("names", ["expected", "puts"])
def test_duplicate_key_is_rejected(names):
    message = MessageReader([words(Transaction.new(**{names: [{"key": "a"}, {"key": "a"}]}))])
    with pytest.raises(LocalError, match="once"):
        read_transaction(message.root(Transaction), "")


@pytest.mark.seeds(range(20))
def test_damaged_transaction_is_rejected_or_decodes_as_it_does_with_the_generated_classes(seed):
    rng = random.Random(seed)
    whole = words(generated(rng))
    for _ in range(50):
        damaged = bytearray(whole)
        damaged[rng.randrange(len(damaged))] ^= 1 << rng.randrange(8)
        try:
            (_, puts, *_), _ = read_transaction(MessageReader([bytes(damaged)]).root(Transaction), "")
        except WetwareError:
            continue
        message = MessageReader([bytes(damaged)]).root(Transaction)
        assert puts == {each.key: bytes(each.value) for each in message.puts}
