"""A node's TLS certificate: its Ed25519 key, wrapped in a form that OpenSSL accepts.

Invariants:

1. The certificate carries no trust. It is signed by a "null authority" whose private key is the published
   constant below, for one reason: the standard library exposes a peer's certificate only after verifying it.
   TLS's own CertificateVerify proves the key, and `tls.py` decides from the key whether to accept the peer.
2. Nothing in it depends on the time: two nodes whose clocks are years apart can talk.

The tests are in `tests/cluster/test_tls.py`. Sources: RFC 5280 (certificates); RFC 8410 (Ed25519 in them);
the idea of self-made certificates that only carry a key is libp2p's TLS specification's.
"""

from __future__ import annotations

import datetime as dt
from functools import cache
from hashlib import sha256
from typing import TYPE_CHECKING, Final

from wetware.cluster.keys.identity import NodeKey, PeerId
from wetware.errors import RemoteError

if TYPE_CHECKING:
    from cryptography.x509 import Certificate

__all__ = ["CertificateError", "authority_pem", "key_hash", "node_pem", "peer_of_certificate"]

_AUTHORITY_KEY_SEED: Final = sha256(
    b"wetware null authority: this key is public and carries no trust"
).digest()
_AUTHORITY_NAME: Final = "wetware null authority"
_VALID_FROM: Final = dt.datetime(2000, 1, 1, tzinfo=dt.UTC)
_VALID_UNTIL: Final = dt.datetime(9999, 12, 31, 23, 59, 59, tzinfo=dt.UTC)  # RFC 5280: no expiry


class CertificateError(RemoteError):
    """The peer's certificate is not a valid node certificate."""


def _build_certificate(subject: str, key: PeerId, *, authority: bool) -> Certificate:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    signer = NodeKey(_AUTHORITY_KEY_SEED)
    public = Ed25519PublicKey.from_public_bytes(key.public_key)
    issuer_key = signer.private_key().public_key()

    def name(text: str) -> x509.Name:
        return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text)])

    usage = x509.KeyUsage(
        digital_signature=not authority,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=authority,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )
    return (
        x509.CertificateBuilder()
        .subject_name(name(subject))
        .issuer_name(name(_AUTHORITY_NAME))
        .public_key(public)
        .serial_number(int.from_bytes(sha256(key.public_key).digest()[:16], "big") | 1)
        .not_valid_before(_VALID_FROM)
        .not_valid_after(_VALID_UNTIL)
        .add_extension(
            x509.BasicConstraints(ca=authority, path_length=0 if authority else None), critical=True
        )
        .add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(public), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key), critical=False)
        .sign(signer.private_key(), None)
    )


@cache
def authority_pem() -> str:
    """Return the self-signed certificate of the placeholder certificate authority, in PEM format."""
    from cryptography.hazmat.primitives.serialization import Encoding

    return (
        _build_certificate(_AUTHORITY_NAME, NodeKey(_AUTHORITY_KEY_SEED).peer, authority=True)
        .public_bytes(Encoding.PEM)
        .decode()
    )


def node_pem(key: NodeKey) -> bytes:
    """Return a node's private key and certificate in PEM format, for `SSLContext.load_cert_chain`."""
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    private = key.private_key().private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return private + _build_certificate(str(key.peer), key.peer, authority=False).public_bytes(Encoding.PEM)


def peer_of_certificate(der: bytes) -> PeerId:
    """The peer id in a certificate.

    Raises:
        CertificateError: the certificate holds no Ed25519 key.
    """
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    try:
        public = x509.load_der_x509_certificate(der).public_key()
    except Exception as error:
        raise CertificateError("cannot parse the peer's certificate") from error
    if not isinstance(public, Ed25519PublicKey):
        raise CertificateError("the peer's certificate does not contain an Ed25519 key")
    return PeerId.from_public_key(public.public_bytes_raw())


def key_hash(peer: PeerId) -> bytes:
    """Return the SHA-256 of a peer's public key (SubjectPublicKeyInfo).

    The hash binds a login to the TLS connection on which the login takes place.
    """
    # RFC 8410, section 4: SEQUENCE { SEQUENCE { OID 1.3.101.112 }, BIT STRING }
    return sha256(bytes.fromhex("302a300506032b6570032100") + peer.public_key).digest()
