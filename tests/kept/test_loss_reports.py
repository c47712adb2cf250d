"""A loss counts as reported only when a client has the report."""

import asyncio
import json
import re
from dataclasses import replace

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of

from wetware.capnp.rpc.exceptions import MAX_REASON_LENGTH
from wetware.kept.client import RelayedSandbox
from wetware.kept.node.ledger import Record
from wetware.kept.records import StateLostError
from wetware.sandbox.core.losses import MAX_LOSSES, Kept, Loss, LossKind, Receipt, notice_of

pytestmark = PYTHON_GUESTS


LOST, ENDED = (
    Loss(LossKind.RESTART, Kept.FILES, "it exited"),
    Loss(LossKind.ENDED_WORK, detail="the thread a"),
)


def record_with(*losses):
    return Record(created=0.0).with_losses(*losses)


def test_losses_that_an_earlier_format_has_stored_as_text_can_be_acknowledged():
    stored = json.dumps(
        {"created": 0.0, "notice": "It was restarted.", "warning": "A thread ended."}
    ).encode()
    record = Record.decode(stored)
    assert [(each.kind, each.kept, str(each)) for each in record.losses.pending] == [
        ("text", "last-save", "It was restarted."),
        ("text", "all", "A thread ended."),
    ]
    assert Record.decode(record.encode()) == record
    assert not Record.decode(stored).acknowledged(Receipt.of(record.losses.pending)).losses.pending


def test_stored_losses_keep_their_values_and_have_text_for_the_previous_release():
    record = record_with(ENDED, LOST, ENDED)
    assert Record.decode(record.encode()) == record
    assert [(each.number, each.kind, each.kept) for each in record.losses.pending] == [
        (1, "ended-work", "all"),
        (2, "restart", "files"),
    ]
    stored = json.loads(record.encode())
    assert (stored["notice"], stored["warning"]) == (str(LOST), "Saving the session ended the thread a.")


@pytest.mark.parametrize("by", ["number", "text"])
def test_acknowledgement_keeps_an_equal_loss_that_was_added_since(by):
    record = record_with(LOST, ENDED)
    receipt = (
        Receipt.of(record.losses.pending) if by == "number" else Receipt(notice_of(record.losses.pending))
    )
    assert [each.number for each in record.with_losses(LOST).acknowledged(receipt).losses.pending] == [3]


def test_client_gets_many_long_losses_in_errors_that_it_can_acknowledge():
    record, told = record_with(*(replace(LOST, detail=f"{n}\0\ud800" + "é" * 5000) for n in range(5))), ""
    while record.losses.pending:
        with pytest.raises(StateLostError) as raised:
            record.check_losses(Receipt())
        told += (notice := StateLostError(str(raised.value)[:MAX_REASON_LENGTH]).notice)
        before, record = record, record.acknowledged(Receipt(notice))
        assert record != before
    assert re.findall(r": (\d)\?\?é", told) == [*"01234"]


def test_crash_loop_keeps_the_record_small_and_the_worst_loss():
    losses = record_with(LOST, replace(LOST, kept=Kept.NOTHING), *[LOST] * 100).losses.pending
    assert (len(losses), losses[1].kept, losses[-1].number) == (MAX_LOSSES, Kept.NOTHING, 102)


@pytest.mark.parametrize("change", [{"kind": "later"}, {"saved": 1e300}, {"number": -1}, {"detail": None}])
def test_unreadable_loss_is_reported_by_its_text(change):
    stored = json.loads(record_with(LOST).encode())
    stored["losses"]["pending"][0] |= change
    (loss,) = Record.decode(json.dumps(stored).encode()).losses.pending
    assert (loss.kind, loss.is_warning, str(loss)) == ("text", False, str(LOST))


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
        for known in Receipt(near.notice), Receipt("", [each.number for each in near.losses]):
            await (knowing := RelayedSandbox(box, known)).files.write("f", "x")
        knowing.losses = near.losses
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
