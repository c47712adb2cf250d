"""Actors that start from the interpreter's snapshot, and from an image with preloaded modules."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TENANT, tenant_cluster
from tiny_wheels import make_wheel

from wetware import LocalError, Node, process_of
from wetware.errors import NotRunnableError
from wetware.guest import connect

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

MODES = pytest.mark.parametrize("isolation", ["shared", "process"])
DRAWS_AT_IMPORT = "import os\nDRAWN = os.urandom(8).hex()\nSETTING = os.environ.get('SETTING')\nseen = []"


class Probe:
    def drawn(self):
        import tiny

        return tiny.DRAWN

    def setting(self):
        import tiny

        return tiny.SETTING

    def note(self, value):
        import tiny

        tiny.seen.append(value)
        return tiny.seen

    def own(self):
        import random
        import sys

        return sys.argv[0], random.random()

    def fail(self):
        raise ValueError("as planned")

    async def drawn_by_child(self):
        async with connect() as host, await host.actor(Probe, name="child") as child:
            return await child.drawn()


@pytest.fixture
def packages(tmp_path):
    make_wheel(tmp_path, "tiny", files={"tiny.py": DRAWS_AT_IMPORT})
    return [tmp_path]


@MODES
async def test_actors_of_any_name_share_one_import_and_nothing_else(packages, isolation):
    options = {"packages": packages, "imports": ["tiny"], "isolation": isolation}
    async with Node() as node:
        first = await node.actor(Probe, executor=True, **options)
        second = await node.actor(Probe, name="other", **options)
        assert await first.drawn() == await second.drawn()
        assert await first.drawn_by_child() == await first.drawn_by_child()
        assert (await first.note(1), await second.note(2)) == ([1], [2])
        (name, number), (other_name, other_number) = await first.own(), await second.own()
        assert (name, other_name) == ("Probe", "other")
        assert number != other_number
        assert [process_of(each).name for each in (first, second)] == ["Probe", "other"]
        with pytest.raises(ValueError, match="as planned") as raised:
            await first.fail()
        assert 'raise ValueError("as planned")' in str(raised.value.__cause__)


@MODES
async def test_nothing_is_preloaded_unless_it_is_listed(packages, isolation):
    async with Node() as node:
        actors = [await node.actor(Probe, packages=packages, isolation=isolation) for _ in range(6)]
        assert len({await each.drawn() for each in actors}) == 6


@MODES
async def test_actor_with_a_variable_that_the_import_reads_imports_for_itself(packages, isolation):
    options = {"packages": packages, "imports": ["tiny"], "isolation": isolation}
    async with Node() as node:
        plain = await node.actor(Probe, **options)
        configured = await node.actor(Probe, env={"SETTING": "on"}, **options)
        assert (await plain.setting(), await configured.setting()) == (None, "on")


@MODES
async def test_tenant_uses_imports_through_its_client(packages, isolation, tmp_path):
    async with tenant_cluster(tmp_path, 1, ada=TENANT) as cluster:
        node = (await cluster.login("ada", 0)).node
        options = {"packages": packages, "imports": ["tiny"], "isolation": isolation}
        async with await node.actor(Probe, **options) as first, await node.actor(Probe, **options) as second:
            assert await first.drawn() == await second.drawn()


@MODES
async def test_missing_or_malformed_import_is_refused_before_a_spawn(isolation):
    async with Node() as node:
        with pytest.raises(NotRunnableError, match=r"No module named 'tiny'.*add it to `packages`"):
            await node.actor(Probe, imports=["tiny"], isolation=isolation)
        with pytest.raises(LocalError, match="invalid imports 'json': use a list"):
            await node.actor(Probe, imports="json", isolation=isolation)


@MODES
async def test_import_that_fails_only_in_the_guest_fails_the_start(isolation):
    async with Node() as node:
        with pytest.raises((NotRunnableError, ImportError), match=r"No module named 'json\.decodr'"):
            await node.actor(Probe, imports=["json.decodr"], isolation=isolation)


async def test_warm_up_leaves_no_trace_in_another_program():
    source = (
        "from wetware.spawn.calls.actor_role import IN_ACTOR, THIS_ACTOR as actor\n"
        "import asyncio\n"
        "[IN_ACTOR[0], actor.secret, actor.is_typed, actor.gate, actor.is_ending,"
        " asyncio.get_running_loop().time() > 0,"
        " await asyncio.sleep(0, asyncio.tasks._wait.__module__)]"
    )
    async with Node() as node:
        assert (await node.run(source)).value == [False, None, False, None, False, True, "asyncio.tasks"]
