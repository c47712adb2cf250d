"""Benchmark blob transfer between two nodes against a plain copy over TLS.

    python benchmarks/blobs.py [PART …] [--json FILE] [--quick]

All endpoints are separate processes on loopback. The two methods alternate, and the ratio is the median of
the per-round ratios. The plain copy uses asyncio streams with `ssl` to read, send and write the file, without
verification. `put` measures a client that uploads a file to a node, and `small` a directory of small files.
"""

import asyncio
import json
import os
import shutil
import ssl
import sys
import tempfile
import time
from pathlib import Path

from package import PACKAGE

ROOT = Path(__file__).parent.parent
sys.path[:0] = [str(PACKAGE), str(ROOT / "tests" / "support")]

from node_fleet import Fleet, JsonLinesProcess

from report import Report, median, options
from sizes import sized
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect
from wetware.services.blobs import blobs_of
from wetware.services.blobs.local_files import scan

PARTS = ["fetch", "put", "small"]
CHUNK = 256 << 10


class Sizes:
    """The workload sizes."""

    rounds = 5
    large = 512 << 20
    files = 5000


def quick():
    Sizes.rounds, Sizes.large, Sizes.files = sized(3), sized(128 << 20, 1 << 20), sized(1000, 5)


# --- the plain copy ---
def self_signed(folder):
    """Return a key and a certificate for 127.0.0.1 as PEM, generating them on first use."""
    import datetime as dt
    import ipaddress

    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    if not (folder / "key.pem").exists():
        key = ec.generate_private_key(ec.SECP256R1())
        name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "bench")])
        now = dt.datetime.now(dt.UTC)
        certificate = (
            x509.CertificateBuilder()
            .subject_name(name)
            .issuer_name(name)
            .public_key(key.public_key())
            .serial_number(1)
            .not_valid_before(now - dt.timedelta(days=1))
            .not_valid_after(now + dt.timedelta(days=1))
            .add_extension(
                x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]),
                critical=False,
            )
            .sign(key, hashes.SHA256())
        )
        (folder / "cert.pem").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
        (folder / "key.pem").write_bytes(
            key.private_bytes(
                serialization.Encoding.PEM,
                serialization.PrivateFormat.PKCS8,
                serialization.NoEncryption(),
            )
        )
    return (folder / "key.pem").read_bytes(), (folder / "cert.pem").read_bytes()


def contexts(folder):
    key, certificate = self_signed(folder)
    (folder / "both.pem").write_bytes(key + certificate)
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(folder / "both.pem")
    client = ssl.create_default_context(cadata=certificate.decode())
    return server, client


async def serve(folder, path):
    async def send(_reader, writer):
        with Path(path).open("rb", buffering=0) as file:
            while chunk := file.read(CHUNK):
                writer.write(chunk)
                await writer.drain()
        writer.close()

    server = await asyncio.start_server(send, "127.0.0.1", 0, ssl=contexts(Path(folder))[0])
    print(json.dumps({"event": "up", "port": server.sockets[0].getsockname()[1]}), flush=True)
    await server.serve_forever()


async def receive(folder, port, target):
    """Copy the file once for each line on stdin, and print the seconds taken."""
    context = contexts(Path(folder))[1]
    print('{"event": "up"}', flush=True)
    while await asyncio.to_thread(sys.stdin.readline):
        began = time.perf_counter()
        reader, writer = await asyncio.open_connection("127.0.0.1", int(port), ssl=context, limit=4 * CHUNK)
        with Path(target).open("wb", buffering=0) as file:
            while chunk := await reader.read(CHUNK):
                file.write(chunk)
        writer.close()
        print(json.dumps({"event": "copied", "seconds": time.perf_counter() - began}), flush=True)
        Path(target).unlink()


class Copier(JsonLinesProcess):
    """This script, run as one end of the plain copy."""

    def __init__(self, *words):
        super().__init__([sys.executable, __file__, "--as", *map(str, words)], dict(os.environ))
        self.facts = self.event("up")


# --- the parts ---
def megabytes(size, seconds):
    return size / seconds / 1e6


async def measure(report, parts, folder):
    fleet = Fleet(folder)
    helpers = []
    try:
        nodes = [fleet.start("--data", str(folder / f"node{number}")) for number in range(2)]
        fleet.meet(nodes)
        runtime = RuntimeDirectory(folder / "run")
        async with (
            connect([nodes[0].address], runtime=runtime) as first,
            connect([nodes[1].address], runtime=runtime) as second,
        ):
            one, two = blobs_of(first.session), blobs_of(second.session)
            if "fetch" in parts or "put" in parts:
                await large(report, parts, folder, helpers, one, two)
            if "small" in parts:
                await small(report, folder, one, two)
    finally:
        for helper in helpers:
            helper.close()
        fleet.close()


async def large(report, parts, folder, helpers, one, two):
    source = folder / "large"
    with source.open("wb") as file:
        for _ in range(Sizes.large >> 20):
            file.write(os.urandom(1 << 20))
    server = Copier("serve", folder, source)
    helpers.append(server)
    command = [sys.executable, __file__, "--as", "receive", folder, server.facts["port"], folder / "copied"]
    client = await asyncio.create_subprocess_exec(
        *map(str, command), stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE
    )
    try:
        await client.stdout.readline()
        blob = scan(source)
        plain, fetched, put = [], [], []
        for _ in range(Sizes.rounds):
            began = time.perf_counter()
            await one.send(blob)
            put.append(time.perf_counter() - began)
            began = time.perf_counter()
            await two.fetch(blob.cid)
            fetched.append(time.perf_counter() - began)
            client.stdin.write(b"\n")
            plain.append(json.loads(await client.stdout.readline())["seconds"])
            await one.remove(blob.cid)
            await two.remove(blob.cid)
    finally:
        client.stdin.close()
        await client.wait()
    report.add("plain copy over TLS", megabytes(Sizes.large, median(plain)), "MB/s")
    for what, seconds in (("fetch", fetched), ("put", put)):
        if what in parts:
            ratio = median([p / s for p, s in zip(plain, seconds, strict=True)])
            report.add(what, megabytes(Sizes.large, median(seconds)), "MB/s")
            report.add(f"{what} / plain copy", ratio, "x")


async def small(report, folder, one, two):
    source = folder / "small"
    for number in range(Sizes.files):
        path = source / str(number % 50) / str(number)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"%d\n" % number * 100)
    blob = scan(source)
    await one.send(blob)
    began = time.perf_counter()
    await two.fetch(blob.cid)
    report.add("fetch small files", Sizes.files / (time.perf_counter() - began), "files/s")


def main():
    chosen = options(__doc__, PARTS)
    if chosen.quick:
        quick()
    report = Report("blobs")
    folder = Path(tempfile.mkdtemp(prefix="ww-blobs-"))
    try:
        asyncio.run(measure(report, chosen.parts, folder))
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    report.finish(chosen.json)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--as"]:
        asyncio.run({"serve": serve, "receive": receive}[sys.argv[2]](*sys.argv[3:]))
    else:
        main()
