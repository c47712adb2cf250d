"""CIDs: test vectors, both text encodings, and the error for each invalid form."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware.errors import LocalError
from wetware.wasm.binary.cid import Cid, CidMismatchError, InvalidCidError

VECTORS = [
    (b"", "z26L4mZw1szCohpH1T53HGUzYU33DMrDPtMhSDeivtSAnSgKgLBN48ym516NYAbP2EpX9VV51CQjSTqHRsXmMnKtQ1JdqVs"),
    (
        b"\0asm\1\0\0\0",
        "z26L4mZsnQH9fhHXBmsac9xDimcPH3fCfa5ArsDyWfnWu9nTcWDQtwbibUDM8Yj78eWM9J3QNeKDPrsAfbQoBk7FXSczYzT",
    ),
    (
        b"hello",
        "z26L4mZxCrgZS9jzR6vXYBxYkpxS5crp3zt9NFAhuzRWy5mmK2HzcHJfmT4edrHfiSetvLnj1dzp9i8QcrJT6us3v64eS8T",
    ),
]


@pytest.mark.parametrize(("content", "text"), VECTORS)
def test_cid_matches_test_vectors(content, text):
    cid = Cid.of(content)
    assert str(cid) == text
    assert Cid.parse(text) == cid
    assert hash(Cid.parse(text)) == hash(cid)
    assert cid.binary[:5] == bytes.fromhex("01e40f1e40")
    assert cid.digest == cid.binary[5:]
    cid.verify(content)
    assert text in repr(cid)


@given(st.binary(max_size=300))
def test_base58_and_base32_round_trip(content):
    cid = Cid.of(content)
    assert Cid.parse(str(cid)) == Cid.parse(cid.base32) == Cid(cid.binary) == cid
    assert cid.base32[0] == "b"
    assert cid.base32 == cid.base32.lower()
    assert Cid.of(memoryview(content)) == cid


def test_verifying_different_bytes_raises_a_mismatch_error():
    with pytest.raises(CidMismatchError, match="fetch them again"):
        Cid.of(b"hello").verify(b"hullo")


@given(st.binary(min_size=64, max_size=64))
def test_any_digest_round_trips_through_text(digest):
    cid = Cid(bytes.fromhex("01e40f1e40") + digest)
    assert Cid.parse(str(cid)) == cid
    assert str(cid).startswith("z26L4m")


WRONG = {
    "": "does not begin like a CID",
    "hello": "does not begin like a CID",
    "Qmf412jQZiuVUtdgnB36FXFX7xg5V6KEbSJ4dpQuhkLyfD": "does not begin like a CID",
    "z": "not a CID of version 1",
    "b": "not a CID of version 1",
    "z" + "0" * 90: "not a base58btc digit",
    "z1" + VECTORS[0][1][1:]: "zero byte",
    VECTORS[0][1][:-1]: "not a CID of version 1",
    VECTORS[0][1] + "s": "not a CID of version 1",
    VECTORS[0][1] * 2: "too long",
    "z" * 1_000_000: "too long",
    "zb2rhe5P4gXftAwvA4eXQ5HJwsER2owDyS9sKaQRRVQPn93bA": "codec is not 2020",
    "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy": "codec is not 2020",
    Cid.of(b"").base32.upper().replace("B", "b", 1): "must be lowercase",
    Cid.of(b"").base32 + "!": "not valid base32",
    Cid.of(b"").base32 + "a": "65 bytes",
    Cid.of(b"").base32 + "aa": "not valid base32",
    Cid.of(b"").base32[:-1] + "z": "non-zero padding bits",
}


@pytest.mark.parametrize("text", WRONG, ids=lambda text: text[:30] or "empty")
def test_invalid_cid_text_is_refused_with_an_error_that_says_why(text):
    with pytest.raises(InvalidCidError, match=WRONG[text]) as error:
        Cid.parse(text)
    assert isinstance(error.value, LocalError)
    assert len(str(error.value)) < 200


@pytest.mark.parametrize(
    ("binary", "reason"),
    [
        (b"", "not a CID of version 1"),
        (b"\x12\x20" + b"x" * 32, "version 0"),
        (bytes.fromhex("01551e40") + b"x" * 64, "codec"),
        (bytes.fromhex("01e40f1e20") + b"x" * 32, "another hash"),
        (bytes.fromhex("01e40f1240") + b"x" * 64, "another hash"),
        (bytes.fromhex("01e40f1e40") + b"x" * 63, "63 bytes"),
        (bytes.fromhex("01e40f1e40") + b"x" * 65, "65 bytes"),
    ],
)
def test_invalid_binary_cid_is_refused_with_an_error_that_says_why(binary, reason):
    with pytest.raises(InvalidCidError, match=reason):
        Cid(binary)


@pytest.mark.slow
@given(st.text(max_size=130))
def test_arbitrary_text_parses_or_raises_invalid_cid(text):
    try:
        cid = Cid.parse(text)
    except InvalidCidError:
        return
    assert text in (str(cid), cid.base32)


def test_cid_is_hashable_and_does_not_compare_equal_to_its_text_form():
    assert Cid.of(b"") != str(Cid.of(b""))
    assert {Cid.of(b"a"): 1}[Cid.of(b"a")] == 1
