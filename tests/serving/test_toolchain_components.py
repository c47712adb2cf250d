"""Unchanged programs that use wasi:http, built by their own toolchains (`tests/guests/web`)."""

import asyncio
import hashlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from http_client import Client, get
from rust_sdk import CHEAP_BUILD, ROOT
from web_server import WebServer

from wetware import Node

pytestmark = pytest.mark.upstream

SOURCES = ROOT / "tests" / "guests" / "web"


def run(*command, cwd):
    return subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)


def build(*command, cwd):
    done = run(*command, cwd=cwd)
    assert done.returncode == 0, done.stderr


@pytest.fixture(scope="module")
def wstd():
    """Return the folder with `client.wasm` and `server.wasm`."""
    folder, target = SOURCES / "rust", ("--target", "wasm32-wasip2")
    if not (shutil.which("cargo") and shutil.which("rustc")):
        pytest.skip("cargo or rustc is not on PATH")
    libraries = run("rustc", "--print", "target-libdir", *target, cwd=folder).stdout.strip()
    if not libraries or not any(Path(libraries).glob("libstd-*.rlib")):
        pytest.skip("Rust lacks the target wasm32-wasip2")
    if int((version := run("rustc", "--version", cwd=folder).stdout).split(".")[1]) < 100:
        pytest.skip(f"needs Rust 1.100, not {version.strip()}")
    if (fetched := run("cargo", "fetch", "--locked", *target, cwd=folder)).returncode:
        pytest.skip(f"cargo cannot fetch wstd: {fetched.stderr[-300:]}")
    built = CHEAP_BUILD["CARGO_TARGET_DIR"]
    build("cargo", "build", "--release", "--locked", *target, "--target-dir", built, cwd=folder)
    return Path(built, "wasm32-wasip2", "release")


def build_hono():
    sources = sorted(path for path in (SOURCES / "js").iterdir() if path.is_file())
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sources)).hexdigest()[:16]
    folder = ROOT / "build" / "hono" / digest
    if (folder / "server.wasm").exists():
        return folder / "server.wasm"
    if not shutil.which("npm"):
        pytest.skip("npm is not on PATH")
    shutil.copytree(SOURCES / "js", folder, dirs_exist_ok=True)
    if (installed := run("npm", "install", cwd=folder)).returncode:
        pytest.skip(f"npm cannot install componentize-js: {installed.stderr[-300:]}")
    # jco has a later version of the same interfaces than the one that componentize-js exports.
    for wit in folder.glob("node_modules/@bytecodealliance/jco/lib/wit/builtin/0.2.12/*/*.wit"):
        (copy := folder / "wit" / "deps" / wit.parent.name / wit.name).parent.mkdir(
            parents=True, exist_ok=True
        )
        copy.write_text(wit.read_text().replace("0.2.12", "0.2.10"))
    shutil.copy(folder / "server.wit", folder / "wit")
    tools = folder / "node_modules" / ".bin"
    build(tools / "esbuild", "--bundle", "--format=esm", "--outfile=bundle.js", "server.js", cwd=folder)
    build(tools / "componentize-js", "--wit", "wit", "-o", "server.wasm", "bundle.js", cwd=folder)
    return folder / "server.wasm"


@pytest.fixture(scope="module", params=["wstd", "hono"])
def server(request):
    return request.getfixturevalue("wstd") / "server.wasm" if request.param == "wstd" else build_hono()


@pytest.mark.timeout(900)
@pytest.mark.parametrize("isolation", ["shared", "process", "account"])
async def test_server_streams_fetches_and_survives_a_failure(server, isolation):
    async with (
        Node(command=True) as node,
        WebServer({"/": b"u" * 2_000_000}) as granted,
        WebServer({}) as other,
    ):
        process = await node.spawn(server, serve="127.0.0.1:0", http=granted.at, isolation=isolation)
        assert await process.site.ready()
        url, content = process.site.address, os.urandom(3 << 20)
        assert (await get(url, "/panic")).status in (500, 502)
        assert {each.body for each in await asyncio.gather(*(get(url, "/count") for _ in range(12)))} == {
            b"1"
        }
        assert (await get(url, "/big?5000000")).body == b"x" * 5_000_000
        assert (await get(url, f"/proxy?http://{granted.at}/")).body == b"u" * 2_000_000
        assert ((await get(url, f"/proxy?http://{other.at}/")).status, other.connections) == (500, 0)
        async with Client(url) as client:
            sending = asyncio.ensure_future(client.send("/echo", method="POST", body=content))
            assert (await client.answer()).body == content
            await sending
        has_later = (await get(url, f"/later?http://{granted.at}/later")).body == b"soon"
        await process.site.drain(200)
        assert (granted.asked[-1].target == "/later") == has_later == ("hono" in server.parts)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("isolation", ["shared", "process", "account"])
async def test_client_posts_to_a_granted_host_only(wstd, isolation):
    async with Node(command=True) as node, WebServer({"/": "thanks"}) as granted:
        spec = {"args": [f"http://{granted.at}/", "3000000"], "stdout": "capture", "stderr": "capture"}
        allowed = await node.spawn(wstd / "client.wasm", http=granted.at, isolation=isolation, **spec)
        denied = await node.spawn(wstd / "client.wasm", isolation=isolation, **spec)
        assert (await allowed.wait(), await allowed.stdout.read()) == (0, b"200 OK thanks\n")
        assert (await denied.wait(), await denied.stderr.read()) == (
            1,
            b"Error: ErrorCode::HttpRequestDenied\n",
        )
        assert [len(each.body) for each in granted.asked] == [3_000_000]
