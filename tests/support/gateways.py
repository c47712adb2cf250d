"""Gateways on loopback, and the environments of third-party clients."""

import asyncio
import contextlib
import fcntl
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace

import httpx2
import pytest
from fastapi.routing import iter_route_contexts
from node_fleet import START, WAIT_SECONDS
from waiting import block_until

from wetware import Cluster, Node
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.gateway.server import HttpGateway
from wetware.gateway.sessions import EmbeddedBackend
from wetware.gateway.settings import Settings
from wetware.tokens.client import TokenAdmin

CLIENTS = Path(__file__).parents[2] / "build" / "clients"


def client_environment(name, *requirements):
    """Return the Python of a virtual environment with these packages. It is built once."""
    folder = CLIENTS / name
    python = folder / "bin" / "python"
    create = [sys.executable, "-m", "venv", "--clear", "--without-pip", folder]
    install = [sys.executable, "-m", "pip", "--python", python, "install", "--quiet", "--no-compile"]
    _build_once(name, [f"# {sys.version_info[:2]}", *requirements], create, [*install, *requirements])
    return python


def node_project(name, *packages):
    """Return a folder with these npm packages. It is built once. Skips the test without Node 26."""
    version = shutil.which("npm") and subprocess.check_output(["node", "--version"], text=True)
    if not version or int(version[1:].partition(".")[0]) < 26:
        pytest.skip("needs Node 26 and npm (conda-forge: nodejs)")
    install = ["npm", "install", "--prefix", CLIENTS / name, "--ignore-scripts", "--no-audit", "--no-fund"]
    _build_once(name, packages, [*install, *packages])
    return CLIENTS / name


def _build_once(name, requirements, *commands):
    stamp, wanted = CLIENTS / name / "requirements.txt", "\n".join(requirements)
    CLIENTS.mkdir(parents=True, exist_ok=True)
    with (CLIENTS / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != wanted:
            for command in commands:
                subprocess.run(command, check=True)
            stamp.write_text(wanted)


async def run_client(environment, *command, cwd=None):
    """Run a client with only these settings, and return its output. It must succeed."""
    # The domain keeps a client that ignores the URLs from calling its vendor.
    env = {"PATH": os.environ["PATH"], "E2B_DOMAIN": "localhost", **environment}
    done = await asyncio.to_thread(
        subprocess.run, command, env=env, cwd=cwd, capture_output=True, text=True, timeout=280, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def routes_of(app):
    """Return all routes of an application, including those of its routers."""
    return list(iter_route_contexts(app.routes))


class RunningGateway:
    def __init__(self, server, node, cluster, runtime, admin, token):
        self.server, self.node, self.cluster, self.runtime, self.admin = server, node, cluster, runtime, admin
        self.token_id, self.account, self.token = token
        self.url = server.url
        self.environment = server.client_environment(self.token)

    async def new_token(self, account=""):
        """Return the secret of a new token; by default it has an account of its own."""
        return (await self.admin.create_token("other", account)).secret

    def client(self, token=None, **options):
        """Return an HTTP client that sends a token: by default the first one, and none for ""."""
        headers = {} if token == "" else {"authorization": f"Bearer {token or self.token}"}
        options.setdefault("verify", False)  # loading the system's certificates is slow
        return httpx2.AsyncClient(base_url=self.url, headers=headers, timeout=280, trust_env=False, **options)

    async def run_client(self, *command, cwd=None, **variables):
        return await run_client({**self.environment, **variables}, *command, cwd=cwd)


@contextlib.asynccontextmanager
async def running_gateway(folder, *, policy=None, account="", http=None, tcp=None, **settings):
    """Run a node and a gateway in this event loop. The template "default" is shared, "isolated" is not."""
    runtime = RuntimeDirectory(folder / "run")
    async with (
        Node(data=folder / "node", blob_dir=folder / "blobs") as node,
        Cluster(node, runtime=runtime, policy=policy, http=http, tcp=tcp) as cluster,
    ):
        admin = TokenAdmin(node.features.tokens.admin())
        await admin.set_template("default", {"accounts": "all", "isolation": "shared"})
        await admin.set_template("isolated", {"accounts": "all"})
        token = await admin.create_token("first", account)
        with contextlib.closing(HttpGateway(Settings(**{"listen": "127.0.0.1:0", **settings}))) as server:
            async with server.serving(EmbeddedBackend(node)):
                yield RunningGateway(server, node, cluster, runtime, admin, token)


@contextlib.contextmanager
def gateway_process(env, *words):
    """Run `ww gateway`. Yield its `process`, its `url`, the `environment` that it prints, and `log()`."""
    command = [sys.executable, "-c", START, "gateway", "--listen", "127.0.0.1:0", *map(str, words)]
    with (
        tempfile.NamedTemporaryFile() as output,
        subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process,
    ):
        log = Path(output.name).read_text
        try:
            block_until(
                lambda: process.poll() is not None or re.search(r"(ENDPOINT=.*|create NAME`)\n", log())
            )
            assert process.poll() is None, log()
            exports = re.findall(r"(?m)^export (\w+)=(.*)", log())
            yield SimpleNamespace(
                process=process,
                url=re.search(r"listens at (\S+)", log())[1],
                environment={name: shlex.split(value)[0] for name, value in exports},
                log=log,
            )
        finally:
            process.terminate()
            try:
                process.wait(WAIT_SECONDS)
            finally:
                process.kill()
