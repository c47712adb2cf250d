"""The default limits of agents' sessions and of the gateway's sandboxes, and how a policy lowers them."""

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Cluster, Limits, Node, Policy, connect
from wetware.agents.answers import Attachment, describe_attachments
from wetware.agents.async_session import AsyncSession, run_single_step
from wetware.agents.options import limits_of_single_run
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LimitError
from wetware.sandbox.agent_limits import AGENT_LIMITS, with_agent_defaults
from wetware.spawn.options import Options
from wetware.tokens.templates import BUILT_IN_TEMPLATE, Template

pytestmark = OTHER_MODE_NIGHTLY

MIB = 1 << 20
WRITE = "import os\nwith open('big', 'wb') as f: f.truncate({} << 20)\nos.remove('big')"


def three(limits):
    return limits.memory, limits.files, limits.descriptors


@pytest.mark.parametrize(
    ("saved", "given", "ceiling", "expected"),
    [
        ({}, {}, {}, (2048 * MIB, 1024 * MIB, 256)),
        ({}, {}, {"memory": 128 * MIB, "files": 0, "descriptors": 64}, (128 * MIB, 0, 64)),
        ({}, {"memory": 256 * MIB, "files": MIB}, {}, (256 * MIB, MIB, 256)),
        ({}, {"memory": 2048 * MIB}, {"memory": 128 * MIB}, (2048 * MIB, 1024 * MIB, 256)),
        ({"memory": 64 * MIB, "files": MIB}, {}, {}, (64 * MIB, MIB, 256)),
        (AGENT_LIMITS, {}, {"memory": 512 * MIB}, (512 * MIB, 1024 * MIB, 256)),
        ({}, {}, None, (256 * MIB, None, 64)),
    ],
)
def test_only_limits_that_were_not_given_are_raised_or_lowered(saved, given, ceiling, expected):
    assert three(with_agent_defaults(Limits.of(saved | given), given, ceiling)) == expected


def test_only_the_default_deadline_of_a_single_run_is_lowered():
    assert limits_of_single_run(Options()).deadline == 300
    assert limits_of_single_run(Options(), 20).deadline == 20
    assert limits_of_single_run(Options(step_limits={"deadline": 60}), 20).deadline == 60
    assert limits_of_single_run(Options(limits={"deadline": 900})).deadline == 900
    assert limits_of_single_run(Options(limits={"deadline": 900}, step_limits={})).deadline == 300


def test_a_template_keeps_the_limits_that_it_names():
    def limits(table, **allowed):
        return three(Limits.of(Template.parse(table).with_defaults(Limits(**allowed)).sandbox.limits))

    assert limits(BUILT_IN_TEMPLATE) == (256 * MIB, 1024 * MIB, 64)
    assert limits(BUILT_IN_TEMPLATE, memory="8GiB", descriptors=999) == (2048 * MIB, 1024 * MIB, 256)
    named = {"accounts": "all", "limits": {"memory": "256MiB", "files": "1MiB"}}
    assert limits(named, memory="8GiB") == (256 * MIB, MIB, 64)


@pytest.mark.slow
async def test_a_session_has_room_for_a_repository(tmp_path):
    async with Node(blob_dir=tmp_path) as node, AsyncSession(node) as session:
        assert "2 GiB of memory, 8 MiB of output, 5 m 0 s of elapsed" in session.description
        assert (await session.run(WRITE.format(300))).result.ok


@pytest.mark.slow
async def test_a_resumed_session_keeps_a_chosen_limit_that_equals_an_ordinary_default(tmp_path):
    allocate = "len(bytearray(300 << 20))"
    async with Node(blob_dir=tmp_path) as node:
        async with AsyncSession(node, keep="chosen", limits={"memory": "256MiB"}) as session:
            await session.run("x = 1")
        async with AsyncSession(node, keep="chosen") as session:
            assert "MemoryError" in (await session.run(f"x; {allocate}")).result.stderr
        async with node.interpreter(keep="earlier") as python:
            await python.run("x = 1")
        async with AsyncSession(node, keep="earlier") as session:
            assert (await session.run(f"x; {allocate}")).result.ok


@pytest.mark.slow
async def test_a_policy_lowers_the_defaults_and_refuses_given_limits(tmp_path):
    runtime = RuntimeDirectory(tmp_path / "run")
    limits = '{ memory = "128MiB", files = "32MiB", descriptors = 40, deadline = 100 }'
    policy = Policy.parse(f'[login]\npolicy = "allow"\ngrant = "all"\nlimits = {limits}')
    async with (
        Node(data=tmp_path / "node", blob_dir=tmp_path / "blobs") as node,
        Cluster(node, runtime=runtime, policy=policy),
        connect(key=ephemeral_key(), runtime=runtime) as client,
    ):
        remote = await client.reached()
        async with AsyncSession(remote) as session:
            assert "128 MiB of memory" in session.description
            assert (await session.run(WRITE.format(30))).result.ok
            assert "No space left" in (await session.run(WRITE.format(34))).result.stderr
        assert (await run_single_step(remote, WRITE.format(30), {}, stdin="", files={})).result.ok
        with pytest.raises(LimitError, match="at most 128 MiB, not 2 GiB"):
            await AsyncSession(remote, limits={"memory": "2GiB"}).__aenter__()


def test_an_answer_names_only_the_first_files_of_a_repository():
    files = [Attachment(f"repository/{number}.py", "text/plain", b"") for number in range(1000)]
    lines = describe_attachments(files).splitlines()
    assert (len(lines), lines[-1]) == (51, "… and 950 more")
