"""The Rust SDK, through a project that `ww new rust` creates and `ww build` compiles."""

import asyncio
import os
import re
import shutil
import subprocess

import pytest
from rust_sdk import CHEAP_BUILD, skip_without_rust_sdk
from ww_process import SRC

import wetware
from wetware.capnp.generate.compiler import find_compiler
from wetware.capnp.loading import load
from wetware.services.channels.server import NodeChannels
from wetware.toolchains.rust import find_rust
from wetware.toolchains.schemas import INCLUDE

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

ROOT = SRC.parent
POLYGLOT = ROOT / "tests" / "guests" / "polyglot"


@pytest.fixture(scope="module")
def project(ww, tmp_path_factory):
    skip_without_rust_sdk()
    folder = tmp_path_factory.mktemp("rust") / "sdk-test"
    assert ww("new", "rust", folder).returncode == 0
    shutil.copy(folder / "src" / "main.rs", folder / "template.rs")
    return folder


def build(ww, project, source, *options):
    shutil.copy(source, project / "src" / "main.rs")
    output = project / f"{source.stem}.wasm"
    built = ww("build", "-o", output, *options, cwd=project, env=CHEAP_BUILD, timeout=1500)
    assert built.returncode == 0, built.stderr.decode()
    return output


@pytest.fixture(scope="module")
def guest(ww, project):
    return build(ww, project, POLYGLOT / "main.rs", "--schema", POLYGLOT / "schema")


@pytest.fixture
async def node(shared_node):
    async with shared_node(wetware.Node) as node:
        yield node


@pytest.mark.usefixtures("fresh_node")
@pytest.mark.parametrize("isolation", [{"isolation": "process"}, {}])
async def test_provided_interface_answers_concurrent_and_large_calls(guest, node, isolation):
    process = await node.spawn(guest, **isolation)
    worker = await process.capability(load(POLYGLOT / "schema" / "work.capnp", imports=[INCLUDE]).Worker)
    assert (await worker.double(item={"number": 21})).number == 42
    contents = [os.urandom(size) for size in (0, 3 << 20, 10, 1 << 20)]
    replies = await asyncio.gather(*(worker.echo(content=content) for content in contents))
    assert [bytes(reply.content) for reply in replies] == contents


async def test_executor_spawns_and_controls_processes(guest, node):
    process = await node.spawn(guest, args=["processes"], executor=True)
    assert await process.wait() == 0


async def test_capability_store_sets_claims_and_deletes(guest, node):
    process = await node.spawn(guest, args=["store"], cap_store=True)
    assert await process.wait() == 0


async def test_value_is_requeued_until_it_is_accepted(guest, node):
    process = await node.spawn(
        guest, args=["channel"], capabilities={"channels": NodeChannels().factory_for("test")}
    )
    assert await process.wait() == 0


async def test_value_of_a_crashed_worker_returns_to_the_channel(guest, node):
    jobs, results = wetware.Channel.make(str, 2), wetware.Channel.make(str, 2)
    await jobs.send("first")
    await jobs.send("poison")
    await jobs.close()
    granted = {"jobs": jobs.capability, "results": results.capability}
    process = await node.spawn(guest, args=["relay"], capabilities=granted, stderr="capture")
    assert await process.wait() != 0
    assert b"panicked at src/main.rs" in await process.stderr.read()
    assert await results.receive() == "FIRST"
    assert [job async for job in jobs] == ["poison"]


@pytest.mark.parametrize(("part", "name"), [("processes", "executor"), ("relay", "jobs")])
async def test_missing_grant_is_named(guest, node, part, name):
    process = await node.spawn(guest, args=[part], stderr="capture")
    assert await process.wait() == 1
    assert f"'{name}' was not granted".encode() in await process.stderr.read()


def test_program_contains_no_local_paths(guest):
    for path in (guest.parent, CHEAP_BUILD["CARGO_TARGET_DIR"], ROOT):
        assert guest.read_bytes().count(os.fsencode(path)) == 0


def test_template_runs_with_and_without_grants(ww, project):
    program = build(ww, project, project / "template.rs")
    done = ww("run", "--dir", project, program, "Ada", timeout=600)
    assert (done.returncode, done.stdout) == (0, b"hello, Ada\n"), done.stderr
    done = ww("run", "--grant", "executor", "--dir", project, program, "Ada")
    assert done.stdout == b"hello, Ada\nAda has a process of its own\nthe child exited with code 0\n"


def test_readme_examples_compile(ww, project, tmp_path):
    readme = (ROOT / "sdk" / "rust" / "README.md").read_text()
    schema = re.search(r"```capnp\n(.*?)```", (ROOT / "docs" / "guides/schemas.md").read_text(), re.DOTALL)
    (tmp_path / "work.capnp").write_text(schema[1])
    (tmp_path / "readme.rs").write_text("".join(re.findall(r"```rust\n(.*?)```", readme, re.DOTALL)))
    build(ww, project, tmp_path / "readme.rs", "--schema", tmp_path)


@pytest.mark.nightly
def test_unit_tests_run_natively_with_all_bindings(project):
    shutil.copy(project / "template.rs", project / "src" / "main.rs")
    rust = find_rust()
    done = subprocess.run(
        [rust.cargo, "test", "--release", "--features", "ww/services"],
        cwd=project,
        env={**os.environ, **CHEAP_BUILD, "RUSTC": rust.rustc, "CAPNP": find_compiler()},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "2 passed" in done.stdout, done.stderr
