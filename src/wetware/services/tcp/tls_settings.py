"""Turns a guest's TLS settings, which are hostile, into a client's context.

Invariants:

1. A context has only the guest's own key, and no setting names a file of the node.
2. OpenSSL gets only PEM blocks of the listed kinds. The time to parse them, a key's size and the cost of
   decrypting it are bounded, because OpenSSL cannot be interrupted.
3. An unknown setting is refused.

Tested in `tests/services/test_tls_relay.py`.
"""

from __future__ import annotations

import base64
import json
import re
import ssl
import time
from typing import Final, NamedTuple

from wetware.base.system.scratch import scratch_path
from wetware.services.outbound.trusted_roots import load_node_roots

__all__ = ["TlsSettings"]

MAX_CERTIFICATES: Final = 1000
MAX_PARSING_SECONDS: Final = 2.0
MAX_KEY_BYTES: Final = 2600
"""The size of a key as DER: enough for RSA with 4,096 bits. The cost of signing grows with its cube."""
MAX_KEY_ITERATIONS: Final = 1_000_000
_CONTEXT_BYTES: Final = 64 << 10
_NODE_ROOTS_BYTES: Final = 1 << 20
_BYTES_PER_PEM_BYTE: Final = 16
_VERSIONS: Final = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
_VERIFY_FLAGS: Final = (
    ssl.VERIFY_CRL_CHECK_CHAIN
    | ssl.VERIFY_X509_STRICT
    | ssl.VERIFY_ALLOW_PROXY_CERTS
    | ssl.VERIFY_X509_TRUSTED_FIRST
    | ssl.VERIFY_X509_PARTIAL_CHAIN
).value
_BASE64: Final = rb"[A-Za-z0-9+/=\s]*+"
_CERTIFICATE: Final = re.compile(
    rb"^-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE|X509 CRL)-----%s-----END \1-----" % _BASE64, re.MULTILINE
)
_KEY: Final = re.compile(rb"-----BEGIN ((?:RSA |EC |ENCRYPTED )?PRIVATE KEY)-----(%s)-----END " % _BASE64)
_SEQUENCE: Final = rb"\x30(?:[\x00-\x7f]|\x81.|\x82..)"
_PLAIN_KEY: Final = re.compile(_SEQUENCE + rb"\x02", re.DOTALL)
"""An unencrypted key starts with its version."""
_PKCS5: Final = rb"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x05"
_PBKDF2_HEAD: Final = re.compile(
    2 * _SEQUENCE + _PKCS5 + rb"\x0d" + 2 * _SEQUENCE + _PKCS5 + rb"\x0c" + _SEQUENCE + rb"\x04([\x00-\x7f])",
    re.DOTALL,
)
"""A key that is encrypted with PBES2 and PBKDF2, up to the length of its salt (RFC 8018, appendix A)."""
_SMALL_INTEGER: Final = re.compile(rb"\x02(\x01[\x00-\x7f]|\x02[\x00-\x7f].|\x03[\x00-\x7f]..)", re.DOTALL)


class TlsSettings(NamedTuple):
    """The settings of one connection. Each default also gives the type of its field."""

    server_hostname: str = ""
    check_hostname: bool = True
    checks_common_name: bool = False
    verify_mode: int = ssl.CERT_REQUIRED.value
    verify_flags: int = 0
    minimum_version: int = ssl.TLSVersion.TLSv1_2.value
    maximum_version: int = ssl.TLSVersion.TLSv1_3.value
    ciphers: str = ""
    curve: str = ""
    alpn: str = ""  # in TLS's format, as Latin-1
    password: str = ""  # as Latin-1
    node_roots: bool = False
    roots: bytes = b""
    identity: bytes = b""

    @classmethod
    def parse(cls, content: bytes, *, roots: bytes, identity: bytes) -> TlsSettings:
        """Return the settings in a guest's frames. Raises `ValueError`."""
        try:
            settings = cls(**json.loads(content), roots=roots, identity=identity)
        except TypeError, RecursionError:
            raise ValueError("this node does not know these settings: upgrade it") from None
        for name, default in cls._field_defaults.items():
            if type(getattr(settings, name)) is not type(default):
                raise ValueError(f"{name} must be of type {type(default).__name__}")
        if settings.minimum_version not in _VERSIONS or settings.maximum_version not in _VERSIONS:
            raise ValueError("the context allows no version that the node supports: allow TLS 1.2 or 1.3")
        if settings.verify_flags & ~_VERIFY_FLAGS:
            raise ValueError(f"verify_flags is {settings.verify_flags}: use only members of ssl.VerifyFlags")
        if settings.check_hostname and not settings.server_hostname:  # OpenSSL would check no name
            raise ValueError("check_hostname requires server_hostname")
        if not settings.server_hostname.isascii():  # encoding it would block the event loop for seconds
            raise ValueError("server_hostname is not ASCII: encode it with IDNA")
        return settings

    @property
    def context_bytes(self) -> int:
        """An estimate of the memory of these settings and their context."""
        parsed = _BYTES_PER_PEM_BYTE * (len(self.roots) + len(self.identity))
        return _CONTEXT_BYTES + parsed + _NODE_ROOTS_BYTES * self.node_roots

    def create_context(self) -> ssl.SSLContext:
        """Return a new context. This is slow. Raises `ValueError` or `OSError`."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        # A server could repeat handshakes on the event loop by renegotiating. No session is ever resumed.
        context.options |= ssl.OP_NO_RENEGOTIATION | ssl.OP_NO_TICKET
        context.check_hostname = self.check_hostname
        context.hostname_checks_common_name = self.checks_common_name
        context.verify_mode = ssl.VerifyMode(self.verify_mode)
        context.verify_flags = ssl.VerifyFlags(self.verify_flags)
        context.minimum_version = ssl.TLSVersion(self.minimum_version)
        context.maximum_version = ssl.TLSVersion(self.maximum_version)
        if self.ciphers:
            context.set_ciphers(self.ciphers)
        if self.curve:
            context.set_ecdh_curve(self.curve)
        if self.alpn:
            context._set_alpn_protocols(self.alpn.encode("latin-1"))  # type: ignore[attr-defined]  # noqa: SLF001 - takes TLS's format
        if self.node_roots:
            load_node_roots(context)
        if self.roots:
            _load_certificates(context, self.roots)
        if self.identity:
            key = _key(self.identity)
            # A trial, because `load_cert_chain` parses the whole chain in one call.
            chain = _load_certificates(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), self.identity)
            with scratch_path() as path:
                path.write_bytes(key + chain)
                try:  # with None as the password, OpenSSL would prompt on the node's terminal
                    context.load_cert_chain(path, password=self.password.encode("latin-1"))
                except OSError as error:
                    problem = f"cannot load the client's certificate and key ({error})"
                    raise ValueError(f"{problem}: check their password, and that they match") from None
        return context


def _load_certificates(context: ssl.SSLContext, pem: bytes) -> bytes:
    """Load certificates one at a time, and return them. One with a crafted curve takes half a second."""
    blocks = [found[0] + b"\n" for found in _CERTIFICATE.finditer(pem)]
    if not 0 < len(blocks) <= MAX_CERTIFICATES:
        raise ValueError(f"{len(blocks)} certificates were loaded: load 1 to {MAX_CERTIFICATES}, as PEM")
    deadline = time.thread_time() + MAX_PARSING_SECONDS
    with scratch_path() as path:  # `cadata` would hold the GIL, and skip revocation lists
        for block in blocks:
            path.write_bytes(block)
            context.load_verify_locations(path)
            if time.thread_time() > deadline:
                raise ValueError(f"parsing the certificates takes over {MAX_PARSING_SECONDS:g} s: load fewer")
    return b"".join(blocks)


def _key(pem: bytes) -> bytes:
    found = _KEY.search(pem)
    key = base64.b64decode(found[2]) if found else b""
    if len(key) > MAX_KEY_BYTES:
        raise ValueError(f"the private key of {len(key)} bytes is too large: use at most 4,096 bits")
    # The content decides, because OpenSSL decrypts a key whatever its label says.
    if found is None or not (_PLAIN_KEY.match(key) or _has_few_iterations(key)):
        raise ValueError(
            "the private key is missing, or its encryption is not supported: use PBKDF2 with at most "
            f"{MAX_KEY_ITERATIONS} iterations, as `openssl pkcs8 -topk8` does"
        )
    # Encoded again, or OpenSSL might find other bytes in the block than were checked.
    return b"-----BEGIN %s-----\n%s-----END %s-----\n" % (found[1], base64.encodebytes(key), found[1])


def _has_few_iterations(key: bytes) -> bool:
    head = _PBKDF2_HEAD.match(key)
    count = head and _SMALL_INTEGER.match(key, head.end() + ord(head[1]))
    return count is not None and int.from_bytes(count[1][1:]) <= MAX_KEY_ITERATIONS
