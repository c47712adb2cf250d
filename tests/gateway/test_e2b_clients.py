"""E2B's API, through its official clients."""

import asyncio
import re
import shutil
from pathlib import Path

import pytest
from certificates import make_certificate
from gateways import client_environment, node_project, running_gateway
from git_server import GitBackend, on_host
from tiny_wheels import make_wheel
from web_server import WebServer

from wetware.wasm.python.command_files import shell_commands

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed"),
]

ENVIRONMENTS = {
    "e2b": ("e2b==2.68.0", "e2b-code-interpreter==2.11.15"),
    "openai-agents": ("openai-agents[e2b]==0.30.0",),
}

PYTHON = r"""
import sys, time
from unittest import TestCase
from e2b import CommandExitException, NotFoundException, SandboxException
from e2b_code_interpreter import Sandbox

same, raises = TestCase().assertEqual, TestCase().assertRaisesRegex
box = Sandbox.create(sys.argv[1], timeout=3000, envs={"A": "1"}, request_timeout=250)
box.files.write("data/é.bin", bytes(range(256)))
same(box.run_code("x = len(open('data/é.bin', 'rb').read()); x + 1").text, "257")
same("".join(box.run_code("print('hi')").logs.stdout), "hi\n")
same(box.run_code("1 / 0").error.name, "ZeroDivisionError")
same(box.run_code("class T: _repr_html_ = lambda _: '<b>'\nT()").results[0].html, "<b>")
done = box.commands.run("echo $A$B ~; wc -c < data/é.bin", envs={"B": "2"}, timeout=0)
same(done.stdout, "12 /home/user\n256\n")
same("".join(box.run_code("pwd", language="bash").logs.stdout), "/home/user\n")
with raises(CommandExitException, "code 3"):
    box.commands.run("exit 3")
cat = box.commands.run("cat", background=True, stdin=True, timeout=0)
same([each.pid for each in box.commands.list()], [cat.pid])
box.commands.send_stdin(cat.pid, "typed")
same(next(iter(cat))[0], "typed")
same([cat.kill(), cat.kill()], [True, False])
same([box.files.make_dir("d"), box.files.make_dir("d")], [True, False])
same(box.files.rename("data/é.bin", "/tmp/moved").size, 256)
box.files.remove("data")
same([each.path for each in box.files.list(".", depth=2)], ["/home/user/d"])
with raises(NotFoundException, "gone"):
    box.files.read("gone")
with raises(SandboxException, "not supported"):
    box.create_code_context()
box.pause()
same([box.is_running(), box.get_info().state.value], [False, "paused"])
box = Sandbox.connect(box.sandbox_id, timeout=3000)
same([box.run_code("x").text, box.files.read("/tmp/moved", format="bytes")], ["256", bytes(range(256))])
with raises(Exception, "(?i)time"):
    box.commands.run("sleep 1000", timeout=4)
while box.commands.list():
    time.sleep(0.1)
same([each.sandbox_id for each in Sandbox.list().next_items()], [box.sandbox_id])
same([box.kill(), box.kill(), box.is_running()], [True, False, False])
print("done")
"""

REPOSITORY = """
git init -qb main tea; cd tea; mkdir -p src/tea tests; echo '*.egg-info' >.gitignore
printf '[project]\\nname = "tea"\\nversion = "1"\\ndependencies = ["leaf"]\\n' >pyproject.toml
printf 'import leaf\\nCUPS = leaf.N - 1\\n' >src/tea/__init__.py
cat >tests/test_tea.py <<END
import tea, unittest
class Test(unittest.TestCase):
    def test_cups(self): self.assertEqual(tea.CUPS, 8)
END
git add .; git commit -qm start
"""

CODING_AGENT = r"""
from unittest import TestCase
from e2b import CommandExitException
from e2b_code_interpreter import Sandbox

def run(command):
    return box.commands.run(command, cwd="/home/user/tea", timeout=0)

box = Sandbox.create("coding", timeout=3000, request_timeout=250)
box.commands.run("git clone http://git.test/tea/.git tea", timeout=0)
run("pip install -e .")
with TestCase().assertRaisesRegex(CommandExitException, "6 != 8"):
    run("python -m unittest discover tests")
box.files.write(path := "tea/src/tea/__init__.py", box.files.read(path).replace("-", "+"))
box.pause()
box = Sandbox.connect(box.sandbox_id, timeout=3000)
print(run("python -m unittest discover tests").stderr.split()[-1], box.run_code("import tea; tea.CUPS").text)
print(run("git commit -qam fix && git status -s && git log --format=%s").stdout.split())
"""

NOTEBOOK = r"""
from e2b_code_interpreter import Sandbox

box = Sandbox.create("notebook", timeout=3000, request_timeout=250)
box.run_code("numbers = (n for n in range(6, 9))")
source = "%pip install -q shapes\nimport shapes; print(shapes.area(next(numbers), 7)); 1"
cell = box.run_code(source, timeout=900)
print(*cell.logs.stdout, cell.error, cell.text, sep="")
"""

FORKS = """
from e2b_code_interpreter import Sandbox

box = Sandbox.create(timeout=3000, request_timeout=250, network={"deny_out": ["0.0.0.0/0"]})
box.run_code("x = [1]")
print(*(each.run_code("x.append(2); x").text for each in box.fork(count=2, request_timeout=250)))
"""

RESOLVER = """
import socket
resolve = socket.getaddrinfo
socket.getaddrinfo = lambda host, port, *more: resolve("127.0.0.1", {port}, *more)
"""

AGENTS = """
import asyncio, io
from pathlib import Path
from agents.extensions.sandbox import E2BSandboxClient, E2BSandboxClientOptions
from agents.sandbox import Manifest
from agents.sandbox.entries import File

async def main():
    client = E2BSandboxClient()
    manifest = Manifest(entries={"a.txt": File(content=b"b\\na\\n")})
    waits = dict.fromkeys(["keepalive_s", "cleanup_s", "fast_op_s", "file_upload_s", "snapshot_tar_s"], 250)
    options = E2BSandboxClientOptions(sandbox_type="e2b", timeout=3000, timeouts=waits)
    async with await client.create(manifest=manifest, options=options) as session:
        await session.write(Path("b.txt"), io.BytesIO(b"c\\n"))
        done = await session.exec("sort a.txt b.txt > c.txt")
        listed = sorted(Path(each.path).name for each in await session.ls("."))
        print(done.exit_code, (await session.read(Path("c.txt"))).read().split(), listed)
        print(b"c.txt" in (await session.persist_workspace()).read())

asyncio.run(main())
"""

JAVASCRIPT = """
import assert from "node:assert/strict";
import { Sandbox } from "@e2b/code-interpreter";

let box = await Sandbox.create({ timeoutMs: 3e6, requestTimeoutMs: 250e3 });
await box.files.write([{ path: "d/a.txt", data: "b\\na\\n" }, { path: "d/b.txt", data: "" }]);
assert.equal((await box.commands.run("sort d/a.txt", { timeoutMs: 250e3 })).stdout, "a\\nb\\n");
assert.deepEqual((await box.files.list("d")).map((each) => each.size), [4, 0]);
assert.equal(await box.files.exists("gone"), false);
assert.equal((await box.runCode("x = 2; 1 / 0")).error.name, "ZeroDivisionError");
await assert.rejects(box.files.watchDir("d", () => {}), /not supported/);
await box.pause();
box = await Sandbox.connect(box.sandboxId);
assert.deepEqual([(await box.runCode("x")).text, await box.files.read("d/b.txt")], ["2", ""]);
await box.kill();
console.log(await box.isRunning());
"""


async def test_python_client(gateway):
    python = await asyncio.to_thread(client_environment, "e2b", *ENVIRONMENTS["e2b"])
    assert await gateway.run_client(python, "-c", PYTHON, "isolated") == "done\n"
    assert await gateway.run_client(python, "-c", FORKS) == "[1, 2] [1, 2]\n"


@pytest.mark.skipif(not shutil.which("git"), reason="needs git on the host")
async def test_agent_clones_installs_fixes_and_commits_a_project(tmp_path, monkeypatch):
    python = await asyncio.to_thread(client_environment, "e2b", *ENVIRONMENTS["e2b"])
    on_host(REPOSITORY, tmp_path)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(make_wheel(tmp_path, "leaf", files={"leaf.py": "N = 7"})))
    async with (
        WebServer(GitBackend(tmp_path)) as web,
        running_gateway(tmp_path, http=[f"git.test={web.at}"]) as gateway,
    ):
        await gateway.admin.set_template("coding", {"accounts": "all", "network": True, "installable": ["*"]})
        assert await gateway.run_client(python, "-c", CODING_AGENT) == "OK 8\n['fix', 'start']\n"


async def test_cell_imports_the_native_module_that_it_installs(tmp_path, monkeypatch, python_extension):
    python = await asyncio.to_thread(client_environment, "e2b", *ENVIRONMENTS["e2b"])
    files = {
        "shapes/__init__.py": "from ._area import area",
        "shapes/_area.cpython-314-wasm32-wasi.so": python_extension("_area").read_bytes(),
    }
    wheel = make_wheel(tmp_path, "shapes", files=files, tag="cp314-cp314-wasi_0_0_0_wasm32")
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(wheel))
    async with running_gateway(tmp_path) as gateway:
        await gateway.admin.set_template("notebook", {"accounts": "all", "installable": ["*"]})
        assert await gateway.run_client(python, "-c", NOTEBOOK) == "42\nNone1\n"


async def test_older_python_client_finds_its_sandbox_by_host_name(tmp_path):
    python = await asyncio.to_thread(client_environment, "openai-agents", *ENVIRONMENTS["openai-agents"])
    (pem := tmp_path / "tls.pem").write_bytes(b"".join(make_certificate("*.box.localhost")))
    async with running_gateway(tmp_path, tls_cert=pem, domain="box.localhost") as gateway:
        resolver = RESOLVER.format(port=gateway.server.address.port)
        assert "E2B_API_URL" not in gateway.environment
        assert (
            await gateway.run_client(python, "-c", resolver + PYTHON, "base", SSL_CERT_FILE=str(pem))
            == "done\n"
        )


async def test_openai_agents_sdk(gateway):
    python = await asyncio.to_thread(client_environment, "openai-agents", *ENVIRONMENTS["openai-agents"])
    printed = await gateway.run_client(python, "-c", AGENTS, OPENAI_AGENTS_DISABLE_TRACING="1")
    assert printed == "0 [b'a', b'b', b'c'] ['a.txt', 'b.txt', 'c.txt']\nTrue\n"


async def test_javascript_client_and_the_example_of_the_readme(gateway):
    folder = await asyncio.to_thread(node_project, "e2b-js", "e2b@2.62.1", "@e2b/code-interpreter@2.9.1")
    example = re.search(r"(?s)```ts\n(.*?)```", (Path(__file__).parents[2] / "README.md").read_text())[1]
    for script, expected in (JAVASCRIPT, "false\n"), (example, "42\n"):
        assert await gateway.run_client("node", "--input-type=module", "-e", script, cwd=folder) == expected
