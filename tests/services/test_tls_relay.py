"""The node's side of a guest's TLS, with input that the guest's `ssl` module would not send."""

import asyncio
import base64
import itertools
import json
import threading
from types import SimpleNamespace

import pytest
from authority import Authority
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption

from wetware.base.guest_protocol.tls_protocol import HEADER, REQUEST, Frame, frame
from wetware.services.tcp import tls_requests, tls_settings
from wetware.services.tcp.tls_relay import TlsRelay
from wetware.services.tcp.tls_requests import MAX_ANNOUNCEMENTS, TlsRequests
from wetware.services.tcp.tls_settings import TlsSettings
from wetware.services.tcp.tls_work import TlsWork

WORD, CONFIRMATION = b"a" * 32, b"b" * 32


class Chunks:
    """A guest's stream that returns these chunks, and then nothing."""

    body_bytes = 0

    def __init__(self, *chunks):
        self.chunks, self.written = [each for each in chunks if each], b""

    async def read(self, limit, exactly=False):
        chunk = self.chunks.pop(0) if self.chunks else await asyncio.Future()
        self.unread(chunk[limit:])
        return chunk[:limit]

    def unread(self, content):
        self.chunks[:0] = [content] * bool(content)

    async def write(self, content):
        self.written += content


def announced():
    requests = TlsRequests()
    assert requests.announce(f"{WORD.decode()}.{CONFIRMATION.decode()}.tls.invalid")
    return requests


async def test_request_is_found_once_however_it_is_split():
    before = REQUEST % (b"c" * 32) + b"^^"
    whole = before + REQUEST % WORD + b"after"
    for size in range(1, len(whole) + 1):
        requests, stream = announced(), Chunks(*(whole[at : at + size] for at in range(0, len(whole), size)))
        plain = confirmation = b""
        while not confirmation:
            content, confirmation = await requests.read(stream, 1000)
            plain += content
        assert (plain, confirmation, b"".join(stream.chunks)) == (before, CONFIRMATION, b"after")
        assert await requests.read(Chunks(whole), 1000) == (whole, b"")


async def test_data_that_resembles_the_start_of_a_request_is_sent(monkeypatch):
    monkeypatch.setattr(tls_requests, "HOLD_SECONDS", 0)
    assert await announced().read(Chunks(b"^TLS"), 1000) == (b"^TLS", b"")


def test_oldest_announcement_is_dropped_at_the_limit():
    requests = announced()
    for number in range(MAX_ANNOUNCEMENTS):
        requests.announce(f"{number:032}.{number:032}.tls.invalid")
    assert not requests.confirm(WORD)
    assert requests.confirm(b"0" * 32)


def frames(*, roots=b"", identity=b"", **settings):
    content = json.dumps({"server_hostname": "db.test"} | settings).encode()
    return frame(Frame.ROOTS, roots) + frame(Frame.IDENTITY, identity) + frame(Frame.SETTINGS, content)


def pem(label, content):
    return b"-----BEGIN %s-----\n%s-----END %s-----\n" % (label, base64.encodebytes(content), label)


CERTIFICATE = pem(b"CERTIFICATE", b"x")
HOSTILE = {
    "huge frame": (HEADER.pack(Frame.ROOTS, 1 << 31), "plain text"),
    "early data": (frame(Frame.DATA, b"sesame"), "plain text"),
    "file name": (frames(keylog_filename="keys"), "does not know"),
    "nesting": (
        frame(Frame.ROOTS) + frame(Frame.IDENTITY) + frame(Frame.SETTINGS, b"[" * 16_000),
        "SSLError",
    ),
    "wrong type": (frames(ciphers=[]), "must be of type"),
    "huge number": (frames(verify_mode=1 << 99), "VerifyMode"),
    "old version": (frames(minimum_version=0x301), "allow TLS 1.2"),
    "no name": (frames(server_hostname=""), "requires server_hostname"),
    "name to encode": (frames(server_hostname="é.test"), "not ASCII"),
    "many certificates": (frames(roots=CERTIFICATE * 1001), "1001 certificates"),
    "key as a root": (frames(roots=pem(b"PRIVATE KEY", b"x")), "0 certificates"),
    "huge key": (frames(identity=CERTIFICATE + pem(b"PRIVATE KEY", bytes(3000))), "too large"),
    "unknown encryption": (frames(identity=CERTIFICATE + pem(b"ENCRYPTED PRIVATE KEY", b"x")), "use PBKDF2"),
}


@pytest.mark.guarantee("tls")
@pytest.mark.parametrize("case", HOSTILE)
async def test_invalid_tls_settings_are_reported_and_nothing_is_sent(case):
    content, said = HOSTILE[case]
    guest, peer = Chunks(content), Chunks()
    with pytest.raises(ValueError, match=r"."):
        await TlsRelay(guest, peer, TlsWork()).from_guest(CONFIRMATION)
    assert said.encode() in guest.written
    assert not peer.written


@pytest.mark.guarantee("tls")
@pytest.mark.parametrize("label", [b"ENCRYPTED ", b"", b"EC ", b"RSA "])
def test_costly_key_is_not_decrypted_under_any_label(tmp_path, monkeypatch, label):
    identity = Authority(tmp_path).issue("me", encryption=BestAvailableEncryption(b"sesame")).read_bytes()
    TlsSettings(identity=identity, password="sesame").create_context()
    monkeypatch.setattr(tls_settings, "MAX_KEY_ITERATIONS", 100)
    with pytest.raises(ValueError, match="use PBKDF2"):
        TlsSettings(identity=identity.replace(b"ENCRYPTED ", label), password="sesame").create_context()


@pytest.mark.guarantee("tls")
@pytest.mark.parametrize("field", ["roots", "identity"])
def test_parsing_of_costly_certificates_stops_early(tmp_path, monkeypatch, field):
    content = Authority(tmp_path).issue("me").read_bytes() * 5 + CERTIFICATE  # the last one is invalid
    monkeypatch.setattr(tls_settings, "time", SimpleNamespace(thread_time=itertools.count().__next__))
    with pytest.raises(ValueError, match="load fewer"):
        TlsSettings(**{field: content}).create_context()


@pytest.mark.guarantee("tls")
async def test_cancelled_tls_work_is_charged_and_delays_only_its_account():
    own, sibling, stranger = TlsWork(), TlsWork(), TlsWork()
    stranger.account = "other"
    charges, release = [], threading.Event()
    own.on_cpu = charges.append
    first = asyncio.create_task(own.in_thread(release.wait))
    second = asyncio.create_task(sibling.in_thread(release.is_set))
    try:
        await stranger.in_thread(int)
        first.cancel()
        await stranger.in_thread(int)
    finally:
        release.set()
    assert await second
    assert first.cancelled()
    assert sum(charges) > 0
