"""The guest's PBKDF2 and scrypt, compared with the host's OpenSSL."""

import contextlib
import io

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

RESULTS = """
import hashlib
for name in ("sha1", "SHA256", "sha512", "sha384", "sha3_512"):
    for password, iterations in ((b"", 1), (b"a" * 64, 2), (b"b" * 128, 3), (b"c" * 129, 2049), (b"d", 2050)):
        for length in (None, 1, 100):
            print(hashlib.pbkdf2_hmac(name, password, bytearray(iterations % 99), iterations, length).hex())
for n, r, p, length in ((2, 1, 1, 1), (16, 1, 1, 64), (1024, 8, 3, 64), (2048, 3, 2, 99), (2, 2049, 1, 8)):
    print(hashlib.scrypt(memoryview(b"tea"), salt=b"salt", n=n, r=r, p=p, dklen=length).hex())
print(hashlib.scrypt(b"", salt=b"", n=2**15, r=8, p=1, maxmem=132 * 2**15 * 8).hex())
print(hashlib.sha256(b"tea").copy().hexdigest())
"""
ERRORS = """
import hashlib
def attempt(function, **arguments):
    try:
        print(function(**arguments).hex())
    except (TypeError, ValueError, OverflowError) as error:
        print([isinstance(error, kind) for kind in (TypeError, ValueError)], "memory" in str(error))
for wrong in (
    {"password": ""}, {"salt": 5}, {"iterations": 0}, {"iterations": 2.0}, {"iterations": 2**31},
    {"dklen": 0}, {"hash_name": "x"},
):
    attempt(hashlib.pbkdf2_hmac, **dict(hash_name="sha1", password=b"", salt=b"", iterations=1) | wrong)
for wrong in (
    {"password": ""}, {"salt": None}, {"n": 1}, {"n": 6}, {"n": None}, {"r": 0}, {"p": 0}, {"dklen": 0},
    {"maxmem": -1}, {"maxmem": 2**31}, {"n": 2**15}, {"maxmem": 5119}, {"maxmem": 5120}, {"n": 2**16, "r": 1},
):
    attempt(hashlib.scrypt, **dict(password=b"", salt=b"", n=2, r=8, p=1) | wrong)
attempt(hashlib.sha256().copy, loop=1)
"""


@pytest.mark.parametrize("source", [RESULTS, ERRORS], ids=["results", "errors"])
async def test_key_derivation_matches_openssl(source):
    with contextlib.redirect_stdout(io.StringIO()) as expected:
        exec(source, {})
    async with Node() as node, node.interpreter() as session:
        result = await session.run(source)
    assert (result.stdout, result.stderr) == (expected.getvalue(), "")


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_state_survives_a_timeout_during_a_hash(isolation):
    async with Node() as node, node.interpreter(isolation=isolation) as session:
        await session.run("import hashlib; kept = 7")
        for call in (
            "pbkdf2_hmac('sha256', b'', b'', 2**31 - 1)",
            "scrypt(b'', salt=b'', n=2**16, r=8, p=1000, maxmem=2**27)",  # minutes, unless interrupted
        ):
            result = await session.run(f"while True: hashlib.{call}", timeout=0.5)
            assert "KeyboardInterrupt" in result.stderr
            assert (await session.run("kept")).value == 7
