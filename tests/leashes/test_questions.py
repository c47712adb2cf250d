"""Approval requests: who can see and answer them, and answers that arrive after the caller has left."""

import asyncio
import contextlib

import pytest
from memory_cluster import Cluster, key_of, until

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import FailedError
from wetware.cluster.core.policy import Policy
from wetware.errors import LimitError
from wetware.leashes.approvals import local
from wetware.leashes.approvals.cluster_questions import ClusterApprovals
from wetware.leashes.approvals.control_sockets import ControlConnections
from wetware.leashes.approvals.local import local_approval_requests
from wetware.leashes.approvals.open_questions import (
    MAX_PENDING_PER_ACCOUNT,
    MAX_PENDING_PER_REQUESTER,
    RETENTION_SECONDS,
    PendingApprovals,
)
from wetware.leashes.approvals.question import Question
from wetware.leashes.approvals.server import QuestionsServer, RemoteQuestions
from wetware.leashes.approvals.sources import AddresseeFilter, MergedSource
from wetware.schema.questions_capnp import Questions


@pytest.fixture
def clock():
    return [0.0]


@pytest.fixture
def questions(clock):
    return PendingApprovals(lambda: clock[0])


async def asked(questions, what, *, to="ada", **more):
    """Start an approval request, and return its pending task."""
    waiting = asyncio.ensure_future(questions.ask(to, what, by="shop.py", **more))
    await asyncio.sleep(0)
    return waiting


async def given_up(waiting):
    waiting.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await waiting


def test_approval_request_is_formatted_as_one_line_without_control_characters():
    assert str(Question("1", "", "me", "refund?\x1b[2J")) == "refund? [2J"
    assert str(Question("1", "", "me", "email", ("ada",), {"text": "…"})) == "email('ada', text=…)"
    request = {"method": "POST", "url": "http://a.test/", "headers": [], "body": b"x"}
    assert str(Question("1", "", "", "request", (), {"request": request})) == (
        "request('POST', 'http://a.test/', body=b'x')"
    )


async def test_answer_reaches_its_requester(questions):
    first, second = await asked(questions, "refund?"), await asked(questions, "refund?")
    one, two = await questions.list()
    assert (one.to, one.by, one.what) == ("ada", "shop.py", "refund?")
    assert await questions.answer(one.id, {"much": 3})
    assert await first == {"much": 3}
    assert not await questions.answer(one.id, True)
    assert not second.done()
    assert [each.id for each in await questions.list()] == [two.id]
    await given_up(second)


async def test_answer_to_a_cancelled_call_applies_to_the_next_identical_request(questions, clock):
    waiting = await asked(questions, "email", arguments=("ada",))
    await given_up(waiting)
    (question,) = await questions.list()
    assert await questions.answer(question.id, True)
    other = await asked(questions, "email", arguments=("bob",))
    assert not other.done()
    assert await questions.ask("ada", "email", ("ada",), by="shop.py") is True
    assert not (await asked(questions, "email", arguments=("ada",))).done()  # an answer is used only once
    late = await asked(questions, "late")
    await given_up(late)
    clock[0] += RETENTION_SECONDS + 1
    assert "late" not in [each.what for each in await questions.list()]


async def test_repeating_a_cancelled_call_reuses_its_approval_request(questions):
    await given_up(await asked(questions, "refund?"))
    waiting = await asked(questions, "refund?")
    (question,) = await questions.list()
    await questions.answer(question.id, "no")
    assert await waiting == "no"


async def test_number_of_open_approval_requests_is_limited(questions):
    first = await asked(questions, "0")
    waiting = [await asked(questions, str(number)) for number in range(1, MAX_PENDING_PER_REQUESTER)]
    with pytest.raises(LimitError, match="16 approval requests are already waiting"):
        await questions.ask("bob", "one more", by="shop.py")
    await given_up(first)
    await asked(questions, "one more")
    assert "0" not in [each.what for each in await questions.list()]
    for number in range(MAX_PENDING_PER_REQUESTER, MAX_PENDING_PER_ACCOUNT):
        await asked(questions, "x", requester=number)
    with pytest.raises(LimitError, match="256 approval requests"):
        await questions.ask("ada", "one more", by="another")
    for each in waiting:
        await given_up(each)


@pytest.mark.guarantee("approvals")
async def test_only_the_addressee_can_answer(questions):
    waiting, other = await asked(questions, "refund?"), await asked(questions, "raise?", to="bob")
    ada, bob = (AddresseeFilter(questions, name.__eq__) for name in ("ada", "bob"))
    (question,) = await ada.list()
    assert question.what == "refund?"
    assert not await bob.answer(question.id, True)
    assert not waiting.done()
    assert await ada.answer(question.id, False)
    assert await waiting is False
    await given_up(other)


class Broken:
    unreachable_sources = ()

    async def list(self):
        raise FailedError("it burns")

    async def answer(self, question, answer):
        raise FailedError("it burns")

    async def wait_for_change(self):
        await asyncio.Event().wait()


async def test_approval_requests_of_reachable_nodes_are_listed_even_if_another_node_fails(questions):
    waiting = await asked(questions, "refund?")
    several = MergedSource(lambda: {"anna": Broken(), "bert": questions})
    (question,) = await several.list()
    assert several.unreachable_sources == ["anna: it burns"]
    assert await several.answer(question.id, True)
    assert await waiting is True
    with pytest.raises(FailedError):
        await several.answer(question.id, True)


def remote(server):
    async def find():
        return Questions(hook_of(server))

    return RemoteQuestions(find)


async def test_remote_client_is_notified_of_a_new_request_and_can_answer_it(questions):
    there = remote(QuestionsServer(questions))
    assert await there.list() == []
    news = asyncio.ensure_future(there.wait_for_change())
    await asyncio.sleep(0)
    waiting = await asked(questions, "email", arguments=("ada", b"x"), named={"n": 1})
    await news
    (question,) = await there.list()
    assert question == (await questions.list())[0]
    assert await there.answer(question.id, [1, b"x"])
    assert await waiting == [1, b"x"]


@pytest.mark.guarantee("approvals")
async def test_user_answers_through_the_control_socket(tmp_path, monkeypatch):
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path / ("long" * 20)))
    monkeypatch.setattr(local.getpass, "getuser", lambda: "ada")
    here = local_approval_requests()
    waiting = [await asked(here, "refund?", to=to) for to in ("", "ada", "bob")]
    folder = tmp_path / ("long" * 20) / "programs"
    await until(lambda: list(folder.glob("*.sock")))
    (folder / "killed.sock").write_bytes(b"")
    async with ControlConnections() as doors:
        (door,) = (await doors.rescan()).values()
        source = door.questions
        for question in await source.list():
            assert await source.answer(question.id, question.to)
    assert [await each for each in waiting[:2]] == ["", "ada"]
    assert not (folder / "killed.sock").exists()
    await given_up(waiting[2])


async def test_requests_are_visible_from_another_node_only_to_the_addressee(tmp_path, monkeypatch):
    """The node that holds a request resolves its addressee. Both nodes here have the same accounts."""
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path))
    ada = key_of("ada").peer
    async with Cluster(2) as cluster:
        here, there = cluster.members
        there.questions = ClusterApprovals(Policy(names={"ada": ada}), lambda: there)
        waiting = [
            await asked(local_approval_requests(), "refund?", to=to) for to in ("ada", "bob", str(ada))
        ]
        source = remote(here.questions.cluster_source(ada))
        assert [each.to for each in await source.list()] == ["ada", str(ada)]
        assert await remote(here.questions.cluster_source(key_of("eve").peer)).list() == []
        here.unreachable.add(there.me)
        here.connections.clear()
        (question,) = await source.list()
        assert question.to == str(ada)
        assert source.unreachable_sources[0].startswith(f"{there.me}: cannot reach")
        for each in waiting:
            await given_up(each)


@pytest.mark.slow
async def test_approval_request_can_be_listed_even_if_it_is_made_while_the_control_socket_closes(
    tmp_path, monkeypatch
):
    """The request is made in every possible loop iteration."""
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path))
    questions = local_approval_requests()

    async def seen(doors):
        return [each for door in (await doors.rescan()).values() for each in await door.questions.list()]

    async with ControlConnections() as doors, asyncio.timeout(20):
        for turns in range(20):
            first = await asked(questions, "one", to="")
            while not (found := await seen(doors)):  # noqa: ASYNC110 - doors are not told
                await asyncio.sleep(0.001)
            await questions.answer(found[0].id, True)
            for _ in range(turns):
                await asyncio.sleep(0)
            second = await asked(questions, "two", to="")
            while [each.what for each in await seen(doors)] != ["two"]:  # noqa: ASYNC110 - as above
                await asyncio.sleep(0.001)
            (two,) = await questions.list()
            await questions.answer(two.id, True)
            assert (await first, await second) == (True, True)
