"""The shared cluster key."""

import copy
import pickle

import pytest

from wetware.cluster.keys.cluster_key import SEAL_OVERHEAD_BYTES, ClusterKey, KeyRing, SealError
from wetware.errors import LocalError

A, B = ClusterKey(bytes(range(32))), ClusterKey(bytes(range(1, 33)))
N1, N2 = bytes(24), bytes(range(24))


def test_encrypted_bytes_can_be_decrypted_only_unmodified_and_with_the_same_cluster_key():
    sealed = KeyRing([A]).seal("gossip", b"hello", N1)
    assert b"hello" not in sealed
    assert len(sealed) == 5 + SEAL_OVERHEAD_BYTES
    assert KeyRing([A]).open("gossip", sealed) == b"hello"
    with pytest.raises(SealError, match="another cluster"):
        KeyRing([B]).open("gossip", sealed)
    for at in range(len(sealed)):
        changed = bytearray(sealed)
        changed[at] ^= 1
        with pytest.raises(SealError):
            KeyRing([A]).open("gossip", bytes(changed))
    for short in range(len(sealed)):
        with pytest.raises(SealError):
            KeyRing([A]).open("gossip", sealed[:short])


def test_data_sealed_for_one_purpose_cannot_be_opened_for_another():
    sealed = KeyRing([A]).seal("gossip", b"hello", N1)
    with pytest.raises(SealError):
        KeyRing([A]).open("discovery", sealed)


def test_different_nonces_give_different_ciphertexts():
    ring = KeyRing([A])
    one, two = ring.seal("gossip", b"hello", N1), ring.seal("gossip", b"hello", N2)
    assert one[-21:] != two[-21:]
    with pytest.raises(LocalError, match="24 bytes"):
        ring.seal("gossip", b"", bytes(12))


def test_key_rings_interoperate_at_each_rotation_step():
    old, both, reversed_, new = KeyRing([A]), KeyRing([A, B]), KeyRing([B, A]), KeyRing([B])
    for sender, receiver in [
        (old, both),
        (both, old),
        (both, reversed_),
        (reversed_, both),
        (reversed_, new),
    ]:
        assert receiver.open("gossip", sender.seal("gossip", b"x", N1)) == b"x"
    with pytest.raises(SealError):
        new.open("gossip", both.seal("gossip", b"x", N1))
    with pytest.raises(LocalError, match="twice"):
        KeyRing([A, A])
    with pytest.raises(LocalError, match="at least one"):
        KeyRing([])


def test_key_text_round_trips_and_invalid_text_is_rejected():
    shown = A.show()
    assert ClusterKey.parse(shown) == A
    assert ClusterKey.parse(f" {shown}\n") == A
    assert A != B
    assert shown.startswith("ww1-")
    for at in range(4, len(shown)):
        if shown[at] != "-":
            wrong = shown[:at] + ("a" if shown[at] != "a" else "b") + shown[at + 1 :]
            with pytest.raises(LocalError, match="invalid cluster key"):
                ClusterKey.parse(wrong)
    for wrong in ("", shown[:-1], shown[4:], "ww1-", "ww1-ä", shown + "a"):
        with pytest.raises(LocalError, match="invalid cluster key") as caught:
            ClusterKey.parse(wrong)
        assert not wrong or wrong[4:] not in str(caught.value) or len(wrong) < 6


def test_key_is_hidden_from_repr_pickle_and_copy():
    secret = bytes(range(32))
    shown = repr(A) + str(A)
    assert "hidden" in shown
    assert secret.hex() not in shown
    for leak in (pickle.dumps, copy.copy):
        with pytest.raises(LocalError):
            leak(A)


def test_derived_keys_differ_by_purpose():
    assert A.derive("ca") != A.derive("gossip")
    assert A.derive("ca", b"1") != A.derive("ca", b"2")
    assert A.id != B.id


def test_reply_is_encrypted_only_with_the_cluster_key_that_encrypted_the_request():
    ring = KeyRing([A, B])
    assert ring.with_only_the_key_that_sealed(KeyRing([B]).seal("gossip", b"x", N1)).keys == (B,)
    assert ring.with_only_the_key_that_sealed(KeyRing([A]).seal("gossip", b"x", N1)).keys == (A,)
    for foreign in (b"", b"\x01", KeyRing([ClusterKey(bytes(32))]).seal("gossip", b"x", N1)):
        with pytest.raises(SealError, match="another cluster"):
            ring.with_only_the_key_that_sealed(foreign)
