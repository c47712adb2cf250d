"""Drivers that start one process on each path, and return the fields of the executor's `SpawnPlan`.

    async with spawn_paths(tmp_path) as world:
        plan = await world.plan("job", limits={"cpu": 5})

A driver raises the path's error if the request is refused before it reaches an executor.
"""

import asyncio
import contextlib
import io
import itertools
import json
import os
from unittest import mock

from cluster_of_nodes import TIMEOUT_SECONDS
from session_parts import steps_of
from tenant_cluster import SLEEPER, TenantCluster

from wetware.cli.app import run_command_line
from wetware.cluster.keys.key_file import load_or_create_key
from wetware.errors import LocalError, WetwareError
from wetware.host.executor import Executor
from wetware.schema.gateway_capnp import Gateway
from wetware.tokens.client import TokenAdmin, TokenClient
from wetware.tokens.credentials import Credential

EMPTY = b'(module (memory (export "memory") 1) (func (export "_start")))'
MARKER = "SPAWN_PATH"
"""The variable that distinguishes a driver's process from those that a node starts for itself."""
GUEST = """
from wetware.guest import connect
if "host" not in globals():
    connection = connect()
    host = await connection.__aenter__()
await (await host.spawn({program!r}, **{options!r})).monitor()
None
"""


class World:
    """One node, and a client. `base` has the options of a guest's parent, and of saved sessions."""

    def __init__(self, cluster, user, base):
        self.cluster, self.base, self.folder = cluster, base, cluster.path
        self.node, self.client, self.remote = cluster.nodes[0], user.client, user.node
        self.name, self.started = "", None
        self._numbers, self._made = itertools.count(), {}

    async def plan(self, path, **options):
        self.name, self.started = f"n{next(self._numbers)}", asyncio.get_running_loop().create_future()
        if isinstance(env := options.get("env") or {}, dict):
            options["env"] = {**env, MARKER: self.name}
        try:
            async with asyncio.timeout(5 * TIMEOUT_SECONDS):
                await PATHS[path](self, options)
        except WetwareError:
            if not self.started.done():
                raise
        return self.started.result()

    async def once(self, key, make):
        if key not in self._made:
            self._made[key] = await make()
        return self._made[key]

    async def started_unless_refused(self, reasons):
        """Wait for durable work to start. Raise the reason why it waits instead."""
        while not (await asyncio.wait([self.started], timeout=0.02))[0]:
            if found := await reasons():
                raise LocalError(str(found[0]))

    async def ww(self, *words):
        """Run a command in a thread, which is much cheaper than a process."""
        said = io.TextIOWrapper(io.BytesIO(), write_through=True)
        with (
            contextlib.redirect_stderr(said),
            mock.patch.object(asyncio.SelectorEventLoop, "add_signal_handler"),  # it needs the main thread
            mock.patch("signal.signal"),
        ):
            code = await asyncio.to_thread(run_command_line, [str(word) for word in words])
        if code:
            raise LocalError(said.buffer.getvalue().decode())


async def local(world, options):
    await (await world.node.spawn(EMPTY, **options)).monitor()


async def remote(world, options):
    await (await world.remote.spawn(EMPTY, **options)).monitor()


async def guest(world, options):
    enter = world.cluster.stack.enter_async_context
    parent = await world.once("parent", lambda: enter(world.node.interpreter(executor=True, **world.base)))
    result = await parent.run(GUEST.format(program=EMPTY, options=options))
    if not result.ok:
        raise LocalError((result.stderr or str(result.reason)).splitlines()[-1])


async def run(world, options):
    await world.node.run("1", **options)


async def pool(world, options):
    await world.client.pool().run("1", **options)


async def _add_job(world):
    jobs = await world.client.jobs(world.name)
    try:
        await jobs.add({"one": 1})
        await world.started_unless_refused(jobs.waiting)
    finally:
        await jobs.clear()


async def job(world, options):
    await (await world.client.jobs(world.name)).use("item", **options)
    await _add_job(world)


async def service(world, options):
    async def reasons():
        return (await replicas.state()).waiting

    replicas = await world.client.service(world.name)
    await replicas.run(SLEEPER, **options)
    try:
        await world.started_unless_refused(reasons)
    finally:
        await replicas.remove()


async def function(world, options):
    async def reasons():
        return (await functions.state(world.name)).stays

    functions = world.client.functions
    await functions.start("async def f(): pass", name=world.name, **options)
    try:
        await world.started_unless_refused(reasons)
    finally:
        await functions.remove(world.name)


async def template(world, options):
    async def log_in():
        credential = Credential.parse((await admin.create_token("token", "ada")).secret)
        return await TokenClient.open(world.remote.capability("gateway", Gateway), credential)

    admin = TokenAdmin(world.remote)
    await admin.set_template("default", {"accounts": "all", "isolation": "shared", **options})
    await (await world.once("token", log_in)).call("run", source="1")


async def _start(world, node, options):
    async def save():
        async with node.interpreter(**world.base) as python:
            return (await python.save()).cid

    async with node.interpreter(start=await world.once(node, save), **options) as python:
        world.step_limits = steps_of(python).meter.limits


async def _keep(world, node, options):
    async with node.interpreter(keep=world.name, **world.base):
        pass
    async with node.interpreter(keep=world.name, **options) as python:
        world.step_limits = steps_of(python).meter.limits


async def command_line(world, options):
    """Run `ww cluster run`. Each option is named after its flag."""
    (program := world.folder / "empty.wat").write_bytes(EMPTY)
    words = [f"--env={name}={value}" for name, value in options.pop("env").items()]
    for name, value in options.items():
        words.append(f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}"))
    await world.ww("cluster", "run", *words, program)


def toml(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {toml(each)}" for key, each in value.items()) + "}"
    return json.dumps(value)


async def application_file(world, options):
    """Apply a file that has one queue with these keys."""
    (world.folder / "item.py").write_text("item")
    queues = toml({world.name: {"program": "item.py", **options}})
    (world.folder / "app.toml").write_text(f'name = "{world.name}"\nqueue = {queues}')
    await world.ww("apply", world.folder / "app.toml")
    await _add_job(world)


PATHS = {
    **{each.__name__: each for each in (local, remote, guest, run, pool, job, service, function, template)},
    "start": lambda world, options: _start(world, world.node, options),
    "keep": lambda world, options: _keep(world, world.node, options),
    "remote_start": lambda world, options: _start(world, world.remote, options),
    "remote_keep": lambda world, options: _keep(world, world.remote, options),
    "command_line": command_line,
    "application_file": application_file,
}


@contextlib.asynccontextmanager
async def spawn_paths(path, policy="", **base):
    """Yield a `World`. `policy` has further lines for the entry of the client's account."""
    start = Executor.start

    def record(executor, plan):
        if (plan.env or {}).get(MARKER) == world.name and not world.started.done():
            world.started.set_result(plan.given)
        return start(executor, plan)

    cluster = TenantCluster(path, 1, {"ada": f'grant = "all"\n{policy}'})
    with mock.patch.dict(os.environ, WW_DATA=str(path / "home")):
        cluster.keys["ada"] = load_or_create_key(path / "home" / "account.key")
        async with cluster.stack:
            await cluster.start()
            os.environ["WW_RUNTIME"] = str(cluster.place.runtime.path)
            world = World(cluster, await cluster.login("ada"), base)
            with mock.patch.object(Executor, "start", record):
                yield world
