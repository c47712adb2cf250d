"""Code that the previous release has stored or saved keeps getting plain data, until it is defined again."""

import asyncio
import datetime as dt

import pytest
from guests_fixtures import PYTHON_GUESTS
from versions import (
    LOOPBACK,
    PREVIOUS_RELEASE,
    PROGRAMS,
    ROOT,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    run_program,
    run_source,
    ww,
)

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(900)]

PLAIN, TYPED = "str", "date"


@pytest.fixture(scope="module")
def releases(tmp_path_factory):
    """Provide a folder, and the environments of its user with the previous and the current release."""
    folder = tmp_path_factory.mktemp("plain")
    return folder, *(environment(tree, folder) for tree in (checkout_or_skip(PREVIOUS_RELEASE), ROOT))


async def kinds_seen(client, env):
    """Define a queue, a service and a class with the release of `env`. Return what each has received."""
    reports = asyncio.Queue()

    class Worker:
        def due(self):
            return dt.date.min

        async def report(self, who, kinds):
            await reports.put((who, kinds))

    providing = asyncio.create_task(client.provide("cluster/worker", Worker()))
    try:
        await asyncio.to_thread(run_program, env, "define_programs.py", PROGRAMS / "report_types.py")
        async with asyncio.timeout(600):
            return dict([await reports.get() for _ in range(4)])
    finally:
        providing.cancel()
        await asyncio.wait([providing])


async def test_programs_and_classes_run_plain_until_a_current_client_defines_them(releases):
    folder, old, new = releases
    ww(new, "run", "-", stdin=b"pass")  # builds its interpreter
    with NodeProcess(new, "--data", folder / "new", *LOOPBACK) as node:
        ww(new, "service", "ls")  # creates the account
        async with client_of(node, folder) as client:
            for env, kind in (old, PLAIN), (new, TYPED):
                assert await kinds_seen(client, env) == {
                    "job": [kind, "no variables"],
                    "service": [kind, "no variables"],
                    "child": [kind, "no variables", TYPED],
                    "class": [kind],
                }
            version = (await (await client.service("reporter")).state()).version
            await asyncio.to_thread(
                run_program, new, "define_programs.py", PROGRAMS / "report_types.py", "again"
            )
            assert (await (await client.service("reporter")).state()).version == version


@pytest.mark.nightly
async def test_previous_release_runs_the_marked_programs_and_classes(releases):
    folder, old, new = releases
    ww(old, "run", "-", stdin=b"pass")
    with NodeProcess(old, "--data", folder / "old", *LOOPBACK) as node:
        ww(new, "service", "ls")  # creates the account
        async with client_of(node, folder) as client:
            assert {kinds[0] for kinds in (await kinds_seen(client, new)).values()} == {PLAIN}


SAVE = """
import asyncio, wetware
with wetware.Sandbox(name="ada", capabilities={"due": lambda: 0}) as box:
    box.run("async def kinds(given): return [type(given).__name__, type(await due()).__name__]")
async def main():
    async with wetware.Node() as node, node.interpreter() as py:
        print(await py.save())
asyncio.run(main())
"""
RESUME = """
import asyncio, datetime as dt, sys, wetware
day = dt.date.min
given = {"name": "ada", "capabilities": {"due": lambda: day}}
with wetware.Sandbox(**given) as box:
    assert box.run("range(2), {1: 2}.keys()").value == [[0, 1], [1]]
    assert box.run("await kinds(day)", values={"day": day}).value == ["str", "str"]
    assert box.call("kinds", day).value == ["date", "str"]
with wetware.Sandbox(**given, typed=True) as box:
    assert box.run("await kinds(day)", values={"day": day}).value == ["date", "date"]
    assert box.call("kinds", day).value == ["date", "date"]
with wetware.Sandbox(**given) as box:
    box.restart()
with wetware.Sandbox(**given) as box:
    assert box.run("(await due(),)").value == (day,)
async def main():
    async with wetware.Node() as node:
        for typed, kind in (None, "str"), (True, "date"):
            async with node.interpreter(start=sys.argv[1], values={"day": day}, typed=typed) as py:
                assert (await py.run("type(day).__name__")).value == kind
asyncio.run(main())
"""
KEPT = """
import sys, wetware
with wetware.Sandbox(template="default", name="kept", typed=sys.argv[1] == "typed" or None) as box:
    print(box.run("(1, 2)").value)
"""


def test_saved_interpreter_gets_plain_requests_unless_typed_is_passed(releases):
    _, old, new = releases
    run_source(new, RESUME, run_source(old, SAVE).strip())


@pytest.mark.nightly
def test_kept_sandbox_gets_plain_requests_unless_typed_is_passed(releases):
    folder, old, new = releases
    (template := folder / "template.toml").write_text('accounts = "all"\nisolation = "shared"\n')
    with NodeProcess(old, "--data", folder / "kept", *LOOPBACK) as node:
        ww(old, "template", "set", "default", template)
        assert run_source(old, KEPT, "default") == "[1, 2]\n"
        node.stop()
    with NodeProcess(new, "--data", folder / "kept", *LOOPBACK):
        assert run_source(new, KEPT, "default") == "[1, 2]\n"
        assert {run_source(env, KEPT, "typed") for env in (old, new)} == {"(1, 2)\n"}
