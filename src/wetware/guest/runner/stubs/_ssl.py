"""A replacement for the C layer of `ssl`: the node does TLS for a guest's connections (`tls_link.py`).

A context only collects settings. On a TCP grant, the node applies them. On an HTTP grant, its proxy sends the
requests over `https:`, and the grant decides which certificates to trust. The constants are OpenSSL's.
"""

from __future__ import annotations

import binascii
import contextlib
import os
import re
import socket
import weakref
from typing import TYPE_CHECKING, Any, Final, Self

from wetware.base.guest_protocol.tls_protocol import RELAYS_TLS

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.guest.runner.tls_link import TlsLink

_UNSUPPORTED_MESSAGE = (
    "a guest can only be a TLS client, with certificates: for HTTPS, use --serve --tls-cert"
)
_WOULD_BLOCK_MESSAGE: Final = "the operation did not complete"

_CONSTANTS_BY_PREFIX: Final = {
    "SSL_ERROR_": "SSL=1 WANT_READ=2 WANT_WRITE=3 WANT_X509_LOOKUP=4 SYSCALL=5 ZERO_RETURN=6 WANT_CONNECT=7 "
    "EOF=8 INVALID_ERROR_CODE=10",
    "CERT_": "NONE=0 OPTIONAL=1 REQUIRED=2",
    "VERIFY_": "DEFAULT=0 CRL_CHECK_LEAF=4 CRL_CHECK_CHAIN=12 X509_STRICT=32 ALLOW_PROXY_CERTS=64 "
    "X509_TRUSTED_FIRST=32768 X509_PARTIAL_CHAIN=524288",
    "ALERT_DESCRIPTION_": "CLOSE_NOTIFY=0 HANDSHAKE_FAILURE=40 INTERNAL_ERROR=80",
    "PROTOCOL_": "SSLv23=2 TLS=2 TLSv1=3 TLSv1_1=4 TLSv1_2=5 TLS_CLIENT=16 TLS_SERVER=17",
    "PROTO_": "MINIMUM_SUPPORTED=-2 MAXIMUM_SUPPORTED=-1 SSLv3=768 TLSv1=769 TLSv1_1=770 "
    "TLSv1_2=771 TLSv1_3=772",
    "OP_": "ALL=2147483728 NO_SSLv2=0 NO_SSLv3=33554432 NO_TLSv1=67108864 NO_TLSv1_1=268435456 "
    "NO_TLSv1_2=134217728 NO_TLSv1_3=536870912 CIPHER_SERVER_PREFERENCE=4194304 NO_TICKET=16384 "
    "SINGLE_DH_USE=0 SINGLE_ECDH_USE=0 LEGACY_SERVER_CONNECT=4 NO_COMPRESSION=131072 "
    "ENABLE_MIDDLEBOX_COMPAT=1048576 NO_RENEGOTIATION=1073741824 IGNORE_UNEXPECTED_EOF=128 ENABLE_KTLS=8",
    "HOSTFLAG_": "ALWAYS_CHECK_SUBJECT=1 NO_WILDCARDS=2 NEVER_CHECK_SUBJECT=32",
    "ENCODING_": "PEM=1 DER=2",
}
for _prefix, _values in _CONSTANTS_BY_PREFIX.items():  # `ssl` builds its enums from these names
    for _name, _, _value in (_each.partition("=") for _each in _values.split()):
        globals()[_prefix + _name] = int(_value)
_TLS_CLIENT: Final = 16
_TLS_SERVER: Final = 17
_CERT_REQUIRED: Final = 2
_NEVER_CHECK_SUBJECT: Final = 32
_OP_ALL: Final = 2_147_483_728
_VERSIONS: Final = {0x303: (1 << 27, (2, 5, _TLS_CLIENT)), 0x304: (1 << 29, (2, _TLS_CLIENT))}
"""For TLS 1.2 and 1.3, the option that excludes it, and the protocols that include it."""
_VERSION_ALIASES: Final = {-2: min(_VERSIONS), -1: max(_VERSIONS)}
_SYSTEM_ROOTS: Final = re.compile(r"/etc/(ssl|pki/tls)/(cert\.pem|certs(/|/ca-(certificates|bundle)\.crt)?)")
"""The usual places of a system's authorities. In a guest that lacks them, they stand for the node's."""

HAS_SNI = HAS_ECDH = HAS_ALPN = HAS_TLSv1_2 = HAS_TLSv1_3 = True  # callers refuse a context without these
HAS_NPN = HAS_SSLv2 = HAS_SSLv3 = HAS_TLSv1 = HAS_TLSv1_1 = HAS_TLS_UNIQUE = HAS_PSK = HAS_PHA = False

OPENSSL_VERSION_NUMBER = 0x3000_0000
OPENSSL_VERSION_INFO = _OPENSSL_API_VERSION = (3, 0, 0, 0, 0)
OPENSSL_VERSION = "OpenSSL 3.0.0 (none: TLS ends in the host)"
_DEFAULT_CIPHERS = "DEFAULT"

_ASN1_OBJECTS: Final = (
    (129, "serverAuth", "TLS Web Server Authentication", "1.3.6.1.5.5.7.3.1"),
    (130, "clientAuth", "TLS Web Client Authentication", "1.3.6.1.5.5.7.3.2"),
)


class SSLError(OSError):
    """The exception that the `ssl` module raises."""

    library = reason = None

    def __str__(self) -> str:
        return self.strerror if isinstance(self.strerror, str) else super().__str__()


class SSLZeroReturnError(SSLError):
    """The TLS connection was closed cleanly."""


class SSLWantReadError(SSLError):
    """More data must be received before the operation can complete."""


class SSLWantWriteError(SSLError):
    """More data must be sent before the operation can complete."""


class SSLSyscallError(SSLError):
    """A system call failed."""


class SSLEOFError(SSLError):
    """The connection ended unexpectedly."""


class SSLCertVerificationError(SSLError, ValueError):
    """Certificate verification failed."""


for _error in (
    SSLError,
    SSLZeroReturnError,
    SSLWantReadError,
    SSLWantWriteError,
    SSLSyscallError,
    SSLEOFError,
    SSLCertVerificationError,
):
    _error.__module__ = "ssl"  # as CPython names them, also in tracebacks


def _raise_unsupported(*_arguments: Any, **_options: Any) -> Any:
    raise SSLError(_UNSUPPORTED_MESSAGE)


def _ignore(*_arguments: Any, **_options: Any) -> None:
    """Accept and ignore a call that makes no client stricter."""


def _read_pem(path: str) -> bytes:
    with open(path, "rb") as file:  # noqa: PTH123 - the path may be bytes
        return _checked_pem(file.read())


def _checked_pem(content: bytes) -> bytes:
    if b"-----BEGIN " not in content:
        raise SSLError(1, "no certificate or key was found: use the PEM format")
    return content.replace(b"\xef\xbb\xbf", b"")  # a byte order mark would hide the next block


def _der_to_pem(der: bytes) -> bytes:
    """Convert a series of certificates. Each starts with a tag, the size of its length, and that length."""
    blocks = []
    while len(der) > 4 and der[0] == 0x30:
        start = 2 + (der[1] & 0x7F)
        end = start + int.from_bytes(der[2:start])
        blocks.append(
            b"-----BEGIN CERTIFICATE-----\n%s-----END CERTIFICATE-----\n" % binascii.b2a_base64(der[:end])
        )
        der = der[end:]
    return b"".join(blocks)


class MemoryBIO:
    """A buffer between `ssl` and the transport that carries the bytes."""

    def __init__(self) -> None:
        self._content = bytearray()
        self._ended = False

    @property
    def pending(self) -> int:
        """The number of buffered bytes."""
        return len(self._content)

    @property
    def eof(self) -> bool:
        """Whether the buffer is empty and closed for writing."""
        return self._ended and not self._content

    def read(self, size: int = -1) -> bytes:
        """Remove and return up to `size` bytes, or b"" if the buffer is empty."""
        taken = bytes(self._content if size < 0 else self._content[:size])
        del self._content[: len(taken)]
        return taken

    def write(self, content: Any) -> int:
        """Append bytes."""
        if self._ended:
            raise SSLError("cannot write() after write_eof()")
        self._content += content
        return len(content)

    def write_eof(self) -> None:
        """Close the buffer for writing."""
        self._ended = True


class SSLSession:
    """A placeholder: TLS sessions do not exist in a guest."""


class Certificate:
    """A placeholder: certificates do not exist in a guest."""


class _SSLContext:
    """The TLS settings. `ssl.SSLContext` inherits from this class, and keeps its settings in these slots."""

    __slots__ = (
        *("_host_flags", "_msg_callback", "_check_hostname", "keylog_filename", "maximum_version"),
        *("minimum_version", "num_tickets", "options", "post_handshake_auth", "protocol", "security_level"),
        *("sni_callback", "verify_flags", "verify_mode", "_roots", "_loaded"),
    )

    _check_hostname: bool
    verify_mode: int
    _host_flags: int
    _roots: dict[bytes, None]  # without duplicates, because clients load their bundle for each connection
    _loaded: dict[str, object]  # the settings that methods have made
    minimum_version: int
    maximum_version: int
    options: int
    protocol: int
    verify_flags: int

    def __new__(cls, protocol: int, *_arguments: Any) -> Self:
        self = super().__new__(cls)
        client = protocol == _TLS_CLIENT
        settings = {
            "_host_flags": 0,
            "_msg_callback": None,
            "_check_hostname": client,
            "_roots": {},
            "_loaded": {"identity": b""},
            "keylog_filename": None,
            "maximum_version": -1,
            "minimum_version": 0x303,
            "num_tickets": 2,
            "protocol": protocol,
            "options": _OP_ALL,
            "post_handshake_auth": False,
            "security_level": 2,
            "sni_callback": None,
            "verify_flags": 1 << 15,
            "verify_mode": _CERT_REQUIRED if client else 0,
        }
        for name, value in settings.items():
            getattr(_SSLContext, name).__set__(self, value)
        return self

    load_dh_params = set_psk_server_callback = _ignore
    set_psk_client_callback = _raise_unsupported

    @property
    def check_hostname(self) -> bool:
        """Whether the server must prove its name. Enabling it enables verification."""
        return self._check_hostname

    @check_hostname.setter
    def check_hostname(self, value: bool) -> None:
        self._check_hostname = bool(value)
        if value and not self.verify_mode:
            self.verify_mode = _CERT_REQUIRED

    def set_ciphers(self, ciphers: str) -> None:
        """Restrict the ciphers of TLS 1.2."""
        self._loaded["ciphers"] = ciphers

    def set_ecdh_curve(self, name: str) -> None:
        """Restrict the key exchange to one curve."""
        self._loaded["curve"] = os.fsdecode(name)

    def _set_alpn_protocols(self, packed: bytes) -> None:
        self._loaded["alpn"] = packed.decode("latin-1")

    def set_default_verify_paths(self) -> None:
        """Trust the authorities that the guest's environment names, or else the node's."""
        paths = {"cafile": os.environ.get("SSL_CERT_FILE"), "capath": os.environ.get("SSL_CERT_DIR")}
        for kind in filter(paths.get, paths):
            with contextlib.suppress(OSError):  # as OpenSSL does; they are then not trusted
                _SSLContext.load_verify_locations(self, **{kind: paths[kind]})
        if not any(paths.values()):
            self._loaded["node_roots"] = True

    def load_verify_locations(
        self, cafile: str | None = None, capath: str | None = None, cadata: str | bytes | None = None
    ) -> None:
        """Trust the authorities in a file, in a folder with hashed names, or in PEM text or DER bytes."""
        from wetware.guest.runner.tls_link import node_denies

        if cafile is None and capath is None and cadata is None:
            raise TypeError("cafile, capath and cadata cannot be all omitted")
        if cadata is not None:
            pem = cadata.encode() if isinstance(cadata, str) else _der_to_pem(bytes(cadata))
            self._roots[_checked_pem(pem)] = None
        for path in filter(None, (cafile, capath)):
            if _SYSTEM_ROOTS.fullmatch(os.fsdecode(path)) and not os.access(path, os.F_OK):
                self._loaded["node_roots"] = True
            elif path is cafile:
                # The HTTP proxy needs no file, and a program may name one that only the host has.
                with contextlib.suppress(OSError) if node_denies(RELAYS_TLS) else contextlib.nullcontext():
                    self._roots[_read_pem(path)] = None
            elif os.access(path, os.F_OK):
                for entry in list(os.scandir(os.fsdecode(path))):
                    if re.fullmatch(r"[0-9a-f]{8}\.r?\d+", entry.name):  # OpenSSL trusts no other file
                        self._roots[_read_pem(entry.path)] = None

    def load_cert_chain(
        self,
        certfile: str,
        keyfile: str | None = None,
        password: str | bytes | Callable[[], str | bytes] | None = None,
    ) -> None:
        """Load a client's certificate and key. The node checks them during the handshake."""
        if self.protocol == _TLS_SERVER:
            _raise_unsupported()
        identity = _read_pem(certfile)
        if keyfile is not None:  # the node takes the first key, and all certificates
            key = _read_pem(keyfile).replace(b"-----BEGIN CERTIFICATE-----", b"")
            identity = key + b"\n" + identity
        if callable(password):
            password = password() if b"ENCRYPTED" in identity else None
        secret = password.encode() if isinstance(password, str) else password or b""
        self._loaded.update(identity=identity, password=secret.decode("latin-1"))

    def _node_settings(self) -> dict[str, object]:
        """Return the settings that a new connection must meet (`services/tcp/tls_settings.py`)."""
        lowest, highest = (
            _VERSION_ALIASES.get(each, each) for each in (self.minimum_version, self.maximum_version)
        )
        versions = [
            version
            for version, (excluded_by, protocols) in _VERSIONS.items()
            if lowest <= version <= highest and self.protocol in protocols and not self.options & excluded_by
        ]
        return self._loaded | {
            "roots": list(self._roots),
            "check_hostname": self._check_hostname,
            "checks_common_name": not self._host_flags & _NEVER_CHECK_SUBJECT,
            "verify_mode": self.verify_mode,
            "verify_flags": self.verify_flags,
            "minimum_version": min(versions, default=0),
            "maximum_version": max(versions, default=0),
        }

    def _wrap_socket(
        self, sock: Any, server_side: bool, server_hostname: str | None = None, *, owner: Any, session: Any
    ) -> TlsLink:
        from wetware.guest.runner.tls_link import TlsLink  # it imports `ssl`, which imports this module

        del session  # sessions cannot be resumed
        if server_side:
            _raise_unsupported()
        held = weakref.ref(sock)  # weak, because the socket refers to the result

        def take(size: int) -> bytes:
            try:
                return socket.socket.recv(held(), size)  # type: ignore[arg-type]  # alive during the call
            except BlockingIOError:
                raise SSLWantReadError(2, _WOULD_BLOCK_MESSAGE) from None

        def give(content: Any) -> int:
            try:
                return socket.socket.send(held(), content)  # type: ignore[arg-type]  # likewise
            except BlockingIOError:
                raise SSLWantWriteError(3, _WOULD_BLOCK_MESSAGE) from None

        return TlsLink(self, take, give, server_hostname, owner)

    def _wrap_bio(
        self,
        incoming: MemoryBIO,
        outgoing: MemoryBIO,
        server_side: bool,
        server_hostname: str | None = None,
        *,
        owner: Any,
        session: Any,
    ) -> TlsLink:
        from wetware.guest.runner.tls_link import TlsLink

        del session
        if server_side:
            _raise_unsupported()

        def take(size: int) -> bytes:
            if not incoming.pending and not incoming.eof:
                raise SSLWantReadError(2, _WOULD_BLOCK_MESSAGE)
            return incoming.read(size)

        return TlsLink(self, take, outgoing.write, server_hostname, owner, incoming=incoming)

    def get_ciphers(self) -> list[Any]:
        """Return an empty list of ciphers."""
        return []

    def get_ca_certs(self, binary_form: bool = False) -> list[Any]:
        """Return an empty list of certificates, because the host has the trust store."""
        del binary_form
        return []

    def cert_store_stats(self) -> dict[str, int]:
        """Count the loaded certificates. A client that found none might also trust the default ones."""
        count = sum(pem.count(b"CERTIFICATE-----") // 2 for pem in self._roots)
        lists = sum(pem.count(b"BEGIN X509 CRL") for pem in self._roots)
        return {"x509": count, "crl": lists, "x509_ca": count}

    def session_stats(self) -> dict[str, int]:
        """Return empty statistics."""
        return {}


def txt2obj(txt: str, name: bool = False) -> tuple[int, str, str, str]:
    """Look up a certificate purpose by its OID or name."""
    for found in _ASN1_OBJECTS:
        if txt == found[3] or (name and txt in found):
            return found
    raise ValueError(f"unknown object {txt!r}")


def nid2obj(nid: int) -> tuple[int, str, str, str]:
    """Look up a certificate purpose by OpenSSL's numeric id."""
    return txt2obj(next((found[3] for found in _ASN1_OBJECTS if found[0] == nid), str(nid)))


def get_default_verify_paths() -> tuple[str, str, str, str]:
    """Return the conventional certificate locations."""
    return "SSL_CERT_FILE", "/etc/ssl/cert.pem", "SSL_CERT_DIR", "/etc/ssl/certs"


def RAND_status() -> bool:  # noqa: N802 - its name in `ssl`
    """Return True: the host supplies randomness."""
    return True


RAND_add = _ignore
RAND_bytes = os.urandom
