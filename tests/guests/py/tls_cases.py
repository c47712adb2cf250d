"""Uses of `ssl` that must have the same outcome in a guest as in CPython."""

import asyncio
import contextlib
import select
import socket
import ssl
import warnings
from pathlib import Path

PORTS = {}


def trusting(cafile="ca.pem", **settings):
    context = ssl.create_default_context(cafile=cafile)
    with warnings.catch_warnings(action="ignore"):
        for name, value in settings.items():
            setattr(context, name, value)
    return context


def after(method, *args):
    context = trusting()
    getattr(context, method)(*args)
    return context


def connect(context, server="echo", name="db.test", **options):
    with socket.create_connection(("127.0.0.1", PORTS[server])) as plain:
        return context.wrap_socket(plain, server_hostname=name, **options)


def talk(*args, **options):
    with connect(*args, **options) as link:
        link.sendall(b"ping")
        first = link.recv(1), link.pending(), link.recv(3)
        return (
            first,
            link.version(),
            link.cipher(),
            link.selected_alpn_protocol(),
            link.getpeercert(),
            link.getpeercert(True),
        )


def read_twice(server):
    with connect(trusting(), server, suppress_ragged_eofs=False) as link:
        return link.recv(9), link.recv(9)


def unwrap():
    with connect(trusting()) as link:
        return link.unwrap().recv(9)


def without_blocking():
    content = bytes(range(251)) * 8000
    unsent, received = memoryview(content), bytearray()
    with connect(trusting()) as link:
        link.setblocking(False)
        while len(received) < len(content):
            select.select([link], [link] * bool(unsent), [])
            with contextlib.suppress(ssl.SSLWantWriteError):
                unsent = unsent[link.send(unsent) :] if unsent else unsent
            with contextlib.suppress(ssl.SSLWantReadError):
                received += link.recv(1 << 16)
    return received == content


def starttls(server):
    with socket.create_connection(("127.0.0.1", PORTS[server])) as plain:
        plain.sendall(b"?")
        plain.recv(1)
        with trusting().wrap_socket(plain, server_hostname="db.test") as link:
            link.sendall(b"ping")
            return link.recv(4)


async def streams(server, name="db.test"):
    reader, writer = await asyncio.open_connection("127.0.0.1", PORTS[server])
    with contextlib.closing(writer):
        if server in ("starttls", "injecting"):
            writer.write(b"?")
            await reader.readexactly(1)
        await writer.start_tls(trusting(), server_hostname=name)
        if server == "truncating":
            return await reader.read()
        writer.write(b"x" * 300_000)
        content = await reader.readexactly(300_000)
    await writer.wait_closed()
    return set(content)


def from_der():
    return ssl.create_default_context(
        cadata=b"".join(ssl.PEM_cert_to_DER_cert(Path(name).read_text()) for name in ("other.pem", "ca.pem"))
    )


ACCEPTED = {
    "own CA": lambda: talk(trusting()),
    "joined files with byte order marks": lambda: talk(trusting("joined.pem")),
    "CAs as DER": lambda: talk(from_der()),
    "handshake at the first write": lambda: talk(trusting(), do_handshake_on_connect=False),
    "any name": lambda: talk(trusting(check_hostname=False), name="other.test"),
    "no verification": lambda: talk(trusting(check_hostname=False, verify_mode=ssl.CERT_NONE), "expired"),
    "ALPN": lambda: talk(after("set_alpn_protocols", ["unknown", "h2"])),
    "maximum version": lambda: talk(trusting(maximum_version=ssl.TLSVersion.TLSv1_2)),
    "cipher": lambda: talk(after("set_ciphers", "ECDHE+CHACHA20"), "old"),
    "client certificate": lambda: talk(after("load_cert_chain", "client.pem"), "mutual"),
    "encrypted key": lambda: talk(
        after("load_cert_chain", "locked.pem", "locked.pem", lambda: "sésame"), "mutual"
    ),
    "not revoked": lambda: talk(trusting("unrevoked.pem", verify_flags=ssl.VERIFY_CRL_CHECK_LEAF)),
    "clean end": lambda: read_twice("closing"),
    "unwrap": unwrap,
    "without blocking": without_blocking,
    "STARTTLS": lambda: starttls("starttls"),
    "asyncio STARTTLS": lambda: asyncio.run(streams("starttls")),
    "asyncio abrupt end": lambda: asyncio.run(streams("truncating")),
}
REFUSED = {
    "wrong CA": lambda: talk(trusting("other.pem")),
    "no CA": lambda: talk(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)),
    "optional verification": lambda: talk(trusting("other.pem", verify_mode=ssl.CERT_OPTIONAL)),
    "verification by check_hostname": lambda: talk(checking_again()),
    "wrong name": lambda: talk(trusting(), name="other.test"),
    "asyncio wrong name": lambda: asyncio.run(streams("echo", "other.test")),
    "expired": lambda: talk(trusting(), "expired"),
    "revoked": lambda: talk(trusting("revoked.pem", verify_flags=ssl.VERIFY_CRL_CHECK_LEAF)),
    "minimum version": lambda: talk(trusting(minimum_version=ssl.TLSVersion.TLSv1_3), "old"),
    "version by option": lambda: talk(trusting(options=ssl.OP_NO_TLSv1_2), "old"),
    "no common cipher": lambda: talk(after("set_ciphers", "aRSA"), "old"),
    "no common curve": lambda: talk(after("set_ecdh_curve", "secp521r1"), "old"),
    "no client certificate": lambda: read_twice("mutual"),
    "truncation": lambda: read_twice("truncating"),
    "plain text before the handshake": lambda: starttls("injecting"),
    "missing file": lambda: trusting("missing.pem"),
}


def checking_again():
    context = trusting("other.pem", check_hostname=False, verify_mode=ssl.CERT_NONE)
    context.check_hostname = True
    return context


def outcome(case):
    try:
        return ["accepted", repr(case())]
    except (OSError, ValueError) as error:
        return ["refused", type(error).__name__, getattr(error, "verify_code", None)]


def outcomes(kind):
    return {name: outcome(case) for name, case in (ACCEPTED if kind == "accepted" else REFUSED).items()}
