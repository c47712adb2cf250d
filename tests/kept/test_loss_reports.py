"""A loss counts as reported only when a client has the report."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of

from wetware.capnp.rpc.exceptions import MAX_REASON_LENGTH
from wetware.errors import WetwareError
from wetware.kept.client import RelayedSandbox
from wetware.kept.node.ledger import Record
from wetware.kept.records import StateLostError

pytestmark = PYTHON_GUESTS


def test_notices_add_up_and_fit_into_an_error():
    record = Record(created=0.0).with_notice("First.").with_notice("Second")
    assert record.notice == "First. Second."
    for _ in range(3):
        record = record.with_notice("\0\ud800" + "é" * 5000)
    sent = str(StateLostError.of(record.notice))[:MAX_REASON_LENGTH]
    assert StateLostError(sent).notice == record.notice
    assert record.notice.encode().startswith(b"First. Second. ??")


def test_confirming_a_report_keeps_what_was_added_since():
    record = Record(created=0.0).with_notice("Lost. Why.").with_warning("Ended.").with_warning("Ended.")
    assert record.report == "Lost. Why. Ended."
    rest = record.with_notice("Lost. Again.").with_warning("Full.").without_report(record.report)
    assert (rest.notice, rest.warning) == ("Lost. Again.", "Full.")


@pytest.mark.slow
@pytest.mark.parametrize("number", [0, 1], ids=["holder", "forwarded"])
async def test_notice_stays_until_a_client_has_it(tmp_path, number):
    async with kept_cluster(tmp_path, number + 1) as cluster:
        near = RelayedSandbox(await new_sandbox(await sandboxes_of(cluster), "pass"))
        boxes = await sandboxes_of(cluster, number=number)
        box = boxes[near.id]

        async def lose_state():
            await near.run("import os; os._exit(1)")
            await near.run("pass")
            assert "restarted" in near.notice

        def give_up(*_output):
            raise TimeoutError

        await lose_state()
        with pytest.raises(TimeoutError):
            await boxes[box.id].run("print(1)", on_output=give_up)
        with pytest.raises(StateLostError):
            await RelayedSandbox(box).files.write("f", "x")
        await (knowing := RelayedSandbox(box, near.notice)).files.write("f", "x")
        await lose_state()
        await knowing.confirm()  # which is not for the second loss
        for count in 1, 0:
            await box.run("pass")
            assert box.notice.count("restarted") == count

        await lose_state()
        confirm = box._confirm

        async def cancel_afterwards(notice):
            await confirm(notice)
            raise asyncio.CancelledError

        box._confirm = cancel_afterwards
        with pytest.raises(asyncio.CancelledError):
            await box.run("pass")
        await box.run("pass")
        assert box.notice == near.notice

        older = boxes.capability.open(id=box.id).sandbox  # it never confirms
        await lose_state()
        assert [(await older.run(timeout=-1)).outcome.notice for _ in "12"] == [near.notice, ""]
        await lose_state()
        with pytest.raises(WetwareError, match="restarted"):
            await older.save()
        await older.save()
