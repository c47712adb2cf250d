"""TLS with peer keys verified during the handshake, between two in-memory endpoints."""

import datetime as dt
import ssl
from hashlib import sha256
from unittest.mock import Mock

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
from listeners import key

from wetware.cluster.net.certificate import (
    CertificateError,
    authority_pem,
    key_hash,
    node_pem,
    peer_of_certificate,
)
from wetware.cluster.net.secure_connection import start_tls
from wetware.cluster.net.tls import Tls
from wetware.errors import BrokenError

ANNA, BERT, ROGUE = key(1), key(2), key(3)


class Handshake:
    """Two ends that pass bytes to each other."""

    def __init__(self, client, server):
        self.ends = []
        for context, is_server in ((client, False), (server, True)):
            incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
            self.ends.append(
                (context.wrap_bio(incoming, outgoing, server_side=is_server), incoming, outgoing)
            )

    def run(self):
        """Exchange bytes until neither end has any to send. Errors propagate to the caller."""
        done = [False, False]
        for _ in range(10):
            for at, (end, _, outgoing) in enumerate(self.ends):
                if not done[at]:
                    try:
                        end.do_handshake()
                        done[at] = True
                    except ssl.SSLWantReadError:
                        pass
                other = self.ends[1 - at]
                other[1].write(outgoing.read())
            if all(done):
                return [end for end, _, _ in self.ends]
        raise AssertionError("the handshake does not end")


def shake(client=ANNA, server=BERT, *, client_expects=BERT, server_expects=ANNA):
    return Handshake(
        Tls(client).context(client_expects.peer, server=False),
        Tls(server).context(server_expects.peer, server=True),
    ).run()


@pytest.mark.guarantee("encryption")
def test_handshake_identifies_both_ends():
    client, server = shake()
    assert client.peer == BERT.peer
    assert server.peer == ANNA.peer


@pytest.mark.guarantee("encryption")
def test_tls_13_and_alpn_are_negotiated_without_tickets():
    client, server = shake()
    assert client.version() == server.version() == "TLSv1.3"
    assert client.selected_alpn_protocol() == "ww/1"
    assert server.context.num_tickets == 0


def test_all_data_is_read_regardless_of_chunking():
    handshake = Handshake(
        Tls(ANNA).context(BERT.peer, server=False), Tls(BERT).context(ANNA.peer, server=True)
    )
    client, server = handshake.run()
    said, heard = handshake.ends[0][2], handshake.ends[1][1]
    client.write(b"one")
    client.write(b"two")
    with pytest.raises(ssl.SSLWantReadError):
        client.unwrap()
    read = bytearray()
    buffer = bytearray(100)
    for byte in said.read():
        heard.write(bytes([byte]))
        try:
            while count := server.read(2, memoryview(buffer)):
                read += buffer[:count]
        except ssl.SSLWantReadError:
            continue
        break
    else:
        raise AssertionError("the end was not seen")
    assert read == b"onetwo"


@pytest.mark.guarantee("encryption")
def test_the_wrong_peer_is_refused():
    with pytest.raises(ssl.SSLError, match="but the peer is"):
        shake(server=ROGUE)
    with pytest.raises(ssl.SSLError, match="but the peer is"):
        shake(client=ROGUE)


def test_client_aborts_before_sending_its_certificate_to_a_wrong_server():
    client = Tls(ANNA).context(BERT.peer, server=False)
    handshake = Handshake(client, Tls(ROGUE).context(ANNA.peer, server=True))
    with pytest.raises(ssl.SSLError, match="but the peer is"):
        handshake.run()


def plain(pem, path, *, server, verify=ssl.CERT_REQUIRED):
    """Return a context that does not verify the peer's key."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = verify
    context.load_verify_locations(cadata=authority_pem())
    if pem:
        path.write_bytes(pem)
        context.load_cert_chain(path)
    return context


@pytest.mark.guarantee("encryption")
def test_client_without_a_certificate_is_refused(tmp_path):
    with pytest.raises(ssl.SSLError):
        Handshake(plain(b"", tmp_path / "x", server=False), Tls(BERT).context(ANNA.peer, server=True)).run()


def test_certificate_does_not_load_without_its_private_key(tmp_path):
    mine, theirs = node_pem(ROGUE), node_pem(ANNA)
    mixed = mine[: mine.index(b"-----BEGIN CERT")] + theirs[theirs.index(b"-----BEGIN CERT") :]
    with pytest.raises(ssl.SSLError, match="KEY_VALUES_MISMATCH"):
        plain(mixed, tmp_path / "x", server=False)


def self_made(private, subject="x"):
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, subject)])
    now = dt.datetime(2020, 1, 1, tzinfo=dt.UTC)
    builder = x509.CertificateBuilder().subject_name(name).issuer_name(name).serial_number(1)
    builder = builder.not_valid_before(now).not_valid_after(now.replace(year=2090))
    return builder.public_key(private.public_key())


def test_certificate_not_signed_by_the_built_in_dummy_ca_is_refused(tmp_path):
    private = ANNA.private_key()
    certificate = self_made(private).sign(private, None)
    pem = private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    client = plain(pem + certificate.public_bytes(Encoding.PEM), tmp_path / "x", server=False)
    with pytest.raises(ssl.SSLError):
        Handshake(client, Tls(BERT).context(ANNA.peer, server=True)).run()


def test_non_ed25519_or_malformed_certificate_is_rejected():
    private = ec.generate_private_key(ec.SECP256R1())
    from cryptography.hazmat.primitives.hashes import SHA256

    certificate = self_made(private).sign(private, SHA256())
    with pytest.raises(CertificateError, match="does not contain an Ed25519 key"):
        peer_of_certificate(certificate.public_bytes(Encoding.DER))
    for junk in (b"", b"junk", b"\x30\x80" + bytes(100)):
        with pytest.raises(CertificateError, match="cannot parse"):
            peer_of_certificate(junk)


def test_key_hash_is_the_sha256_of_the_spki():
    der = ANNA.private_key().public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    assert key_hash(ANNA.peer) == sha256(der).digest()


def test_certificates_pass_strict_checks_and_never_expire():
    """They satisfy RFC 5280 and OpenSSL's strict mode, and are valid at any clock setting."""
    pem = node_pem(ANNA)
    certificate = x509.load_pem_x509_certificate(pem[pem.index(b"-----BEGIN CERT") :])
    assert certificate.not_valid_before_utc.year == 2000
    assert certificate.not_valid_after_utc.year == 9999
    context = Tls(ANNA).context(BERT.peer, server=False)
    other = Tls(BERT).context(ANNA.peer, server=True)
    for one in (context, other):
        one.verify_flags |= ssl.VERIFY_X509_STRICT
    Handshake(context, other).run()


def test_repr_hides_the_key():
    assert "hidden" in repr(Tls(ANNA))


@pytest.mark.parametrize("odd_end", [0, 1])
def test_peer_with_another_application_protocol_is_refused(odd_end):
    ends = Tls(ANNA).context(BERT.peer, server=False), Tls(BERT).context(ANNA.peer, server=True)
    ends[odd_end].set_alpn_protocols(["ww/2"])
    with pytest.raises(ssl.SSLError, match="does not offer the protocol ww/1"):
        Handshake(*ends).run()


def test_handshake_succeeds_with_a_clock_that_precedes_the_certificates(monkeypatch):
    authority_pem()  # it is cached, and must not get the date below
    monkeypatch.setattr("wetware.cluster.net.certificate._VALID_FROM", dt.datetime(9000, 1, 1, tzinfo=dt.UTC))
    assert [end.peer for end in shake()] == [BERT.peer, ANNA.peer]


async def test_lack_of_descriptors_for_a_context_closes_the_connection(monkeypatch):
    monkeypatch.setattr("wetware.cluster.net.secure_connection.from_asyncio_transport", lambda raw: raw)
    raw, tls = Mock(), Mock(context=Mock(side_effect=OSError(24, "Too many open files")))
    with pytest.raises(BrokenError, match="Too many open files"):
        await start_tls(raw, tls, Mock(), b"", server=True)
    raw.abort.assert_called_once()
