"""Go guests, written for the Go implementation or with the SDK, against a real host session."""

import asyncio

import pytest
from waiting import until

from wetware import Limits, Node
from wetware.host.spawn_plan import SpawnPlan
from wetware.process.reasons import Exited, Killed, Linked
from wetware.schema.process_capnp import BytecodeCache, BytecodeCache_Server
from wetware.services.blobs.local_files import scan
from wetware.services.channels import Channel

pytestmark = pytest.mark.slow

ROOMY = Limits(memory=1 << 30)


class Echo(BytecodeCache_Server):
    """Implements `has`, which returns whether it knows the name."""

    def __init__(self, *known):
        self.known = known
        self.asked = []

    async def has(self, *, cid, context):
        self.asked.append(bytes(cid).decode())
        return {"has": bytes(cid).decode() in self.known}

    async def put(self, *, bytecode, context):
        raise NotImplementedError

    async def get(self, *, cid, context):
        raise NotImplementedError

    async def part(self, *, cid, offset, limit, context):
        raise NotImplementedError


@pytest.fixture
async def sessions(go_module, node):
    return await node.load(go_module("tests/guests/go/sessions"))


@pytest.fixture
def run(node, sessions):
    async def start(*args, **options):
        given = {"stdout": "capture", "stderr": "capture", "limits": ROOMY, "name": "guest", **options}
        return await node.spawn(sessions, args=args, **given)

    return start


async def lines_of(process):
    """Wait for a successful exit, and return the printed lines."""
    text, errors = await asyncio.gather(process.stdout.read(), process.stderr.read())
    assert await process.monitor() == Exited(0), (text, errors)
    return text.decode().splitlines()


class Lines:
    """Reads a process's stdout line by line."""

    def __init__(self, process):
        self._stream = process.stdout
        self._rest = b""

    async def next(self):
        while b"\n" not in self._rest:
            piece = await self._stream.read(4096)
            assert piece, self._rest
            self._rest += piece
        line, _, self._rest = self._rest.partition(b"\n")
        return line.decode()


# --- guests of the Go implementation ---
async def test_guest_written_for_the_go_implementation_runs_unchanged(node, sessions):
    executor, guests = node._running_components[2], node.guests
    process = executor.start(
        SpawnPlan(
            program=sessions,
            name="x",
            args=["pattern", "more"],
            stdout="capture",
            stderr="capture",
            numbered=True,
            limits=ROOMY,
        )
    )
    guests.connect(SpawnPlan(executor=True), process)
    lines = await lines_of(process)
    assert lines == [
        f"args [{process.pid} 1 {sessions.cid} pattern more]",
        "session true true false",  # the view is empty, because there is no cluster
        "sees 1",
    ]


async def test_guest_without_grants_gets_a_session_without_capabilities(run):
    assert (await lines_of(await run("pattern")))[1:] == ["session false false false"]


@pytest.mark.parametrize("channel", ["listener", "stream"])
async def test_go_sdk_connects_through_a_listener_or_a_stream(run, channel):
    lines = await lines_of(await run("reach", channel=channel))
    assert lines == ["exec false view false store false extra []", "nothing more"]


async def test_missing_connection_is_reported_to_the_guest(run):
    process = await run("reach", channel="none")
    assert b"no connection to" in await process.stdout.read()
    assert await process.monitor() == Exited(1)


# --- the session is a guest's only authority ---
@pytest.mark.usefixtures("fresh_node")
async def test_guest_sees_only_itself_and_its_descendants(run, node):
    stranger = await run("sleep")
    lines = await lines_of(await run("descendants", "2", executor=True))
    assert lines == ["depth 2 alone true", "depth 1 alone true", "depth 0 alone true"]
    assert [info.pid for info in node.ps()] == [stranger.pid]


async def test_child_gets_exactly_the_capabilities_that_its_parent_grants(run):
    first, second = Echo("first", "renamed"), Echo("second")
    process = await run("grant", executor=True, capabilities={"first": first, "second": second})
    assert await lines_of(process) == [
        "none false []",
        "one false [renamed]",
        "one renamed true <nil>",
        "all true [first second]",
        "all first true <nil>",
        "all second true <nil>",
    ]
    assert (first.asked, second.asked) == (["renamed", "first"], ["second"])


async def test_child_capability_can_be_attenuated_and_revoked(run):
    """The guest implements attenuation and revocation as its own wrappers."""
    process = await run("attenuate", executor=True, capabilities={"first": Echo("allowed", "other")})
    assert await lines_of(process) == ["child allowed true false", "child other false true", "child revoked"]


# --- services ---
async def test_go_guest_can_get_channels_from_the_capability_store_and_exchange_values_over_them(run, node):
    questions, answers = Channel.make(str, 2), Channel.make(str)
    await node.cap_store.set("questions", questions.capability)
    await node.cap_store.set("answers", answers.capability)
    process = await run("services", cap_store=True)
    for word in ("one", "zwei ü", ""):
        await questions.send(word)
        assert await answers.receive() == f"{word}!"
    await questions.close()
    assert [answer async for answer in answers] == []
    assert await lines_of(process) == ["claimed true <nil> false <nil>", "deleted true <nil> true"]


async def test_guest_stores_and_reads_blobs(run, tmp_path):
    async with Node(runners=1, blob_dir=tmp_path / "blobs") as keeper:
        process = await run("blobs", capabilities={"blobs": keeper.blobs})
        (tmp_path / "content").write_bytes(b"wetware " * 300_000)
        cid = scan(tmp_path / "content").cid
        assert await lines_of(process) == [f'{cid.binary.hex()} "ware wetw" <nil>', "no such file true"]
        assert [(blob.name, blob.pinned) for blob in await keeper.blobs.list()] == [("kept", True)]


async def test_guest_uses_the_key_value_store(run, tmp_path):
    async with Node(runners=1, data=tmp_path) as keeper:
        process = await run("keys", capabilities={"store": keeper.store.narrowed("go/")})
        assert await lines_of(process) == [
            "claimed true false go true",
            "changed leader go false",
            "changed leader  true",
            "gone true <nil>",
            "colour blue true",
        ]
        assert [item.key async for item in keeper.store.items()] == ["go/colour"]


# --- links and monitors ---
async def test_go_guest_can_monitor_its_children_and_ends_with_a_linked_process(run):
    process = await run("family", executor=True)
    lines = (await process.stdout.read()).decode().splitlines()
    assert lines == [
        "told exited with code 7",
        "event exited with code 7 <nil>",
        "code 7 <nil>",
        "no program true false",
        "linked linked true <nil>",
        "stranger true",
    ]
    reason = await process.monitor()
    assert isinstance(reason, Linked)
    assert reason.origin == reason.via


async def test_concurrent_mutual_links_succeed(run):
    """Forty links are made at once from both sides, and one with a promised process."""
    lines = await lines_of(await run("crossing", executor=True))
    assert lines == ["both ended <nil>", "the promised one, too <nil>"]


# --- events ---
async def test_event_loop_of_the_original_go_sdk_handles_pause_and_resume(run):
    process = await run("loop")
    lines = Lines(process)
    assert [await lines.next(), await lines.next()] == ["ready", "worked"]
    for _ in range(3):
        process.pause()
        assert process.info().state == "paused"
        assert await lines.next() == "paused"
        process.resume()
        assert [await lines.next(), await lines.next()] == ["resumed", "worked"]
    process.pause()
    assert await lines.next() == "paused"
    process.kill()
    assert await process.monitor() == Killed()


@pytest.mark.usefixtures("fresh_node")
async def test_each_handler_receives_only_its_own_events(run):
    processes = [await run("loop") for _ in range(3)]
    lines = [Lines(process) for process in processes]
    for each in lines:
        assert [await each.next(), await each.next()] == ["ready", "worked"]
    processes[1].pause()
    assert await lines[1].next() == "paused"
    assert [process.info().state == "paused" for process in processes] == [False, True, False]
    processes[2].pause()
    assert await lines[2].next() == "paused"
    processes[1].resume()
    assert await lines[1].next() == "resumed"
    assert [process.info().state == "paused" for process in processes] == [False, False, True]


@pytest.mark.usefixtures("fresh_node")
async def test_unresponsive_handler_does_not_block_other_guests(run, node):
    deaf = await run("deaf")
    assert await Lines(deaf).next() == "ready"
    for _ in range(300):
        deaf.pause()
        deaf.resume()
    deaf.pause()
    other = await run("loop")
    lines = Lines(other)
    assert [await lines.next(), await lines.next()] == ["ready", "worked"]
    other.pause()
    assert await lines.next() == "paused"
    deaf.pause(force=True)  # does not need the guest's cooperation
    assert deaf.info().state == "paused"
    deaf.kill()
    assert await deaf.monitor() == Killed()


@pytest.mark.usefixtures("fresh_node")
async def test_pause_takes_effect_immediately_if_the_guest_has_no_pause_handler(run):
    process = await run("sleep")
    process.pause()
    assert process.info().state == "paused"
    assert process.entry.suspended
    process.resume()
    assert process.info().state != "paused"


async def test_guest_cannot_avoid_a_pause_by_releasing_its_event_handler(run):
    process = await run("undecided")
    assert await Lines(process).next() == "ready"
    process.pause()
    await until(lambda: process.entry.suspended)
    process.resume()
    assert await lines_of(process) == ["held and released"]


# --- capabilities that guests export ---
@pytest.mark.usefixtures("fresh_node")
async def test_host_calls_a_capability_that_a_guest_exports(run, node):
    process = await run("provide")
    offered = await process.capability(BytecodeCache)
    assert (await offered.has(cid=b"even")).has
    with pytest.raises(Exception, match="a bug of this guest"):
        await offered.get(cid=b"")
    assert not (await offered.has(cid=b"odd")).has  # the guest is still running


async def test_guest_can_call_a_capability_exported_by_another_guest(run):
    lines = await lines_of(await run("use", executor=True))
    assert lines == ["odd false <nil>", "even true <nil>", "gone true", "gone true"]


async def test_child_output_is_read_in_chunks(run):
    lines = await lines_of(await run("stdio", executor=True))
    assert lines == ["exec false view false store false extra []", "nothing more", "end <nil>"]


async def test_child_stdin_is_written_in_chunks(run):
    assert await lines_of(await run("pipe", executor=True)) == ["child read 1000000 <nil>"]


# --- load ---
async def test_calls_beyond_the_promise_limit_fail_without_ending_the_guest(run, node):
    process = await run("promises", executor=True)
    lines = (await process.stdout.read()).decode().splitlines()
    assert lines[0] == "goes on"
    assert await process.monitor() == Exited(0)


async def test_all_200_calls_of_a_guest_reach_the_host(run):
    echo = Echo()
    process = await run("calls", "200", capabilities={"echo": echo})
    await lines_of(process)
    assert len(echo.asked) == 200


async def test_guest_can_spawn_50_children(run):
    assert len(await lines_of(await run("spawns", "50", executor=True))) == 1
