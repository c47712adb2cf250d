"""The store's errors give advice that works."""

import pytest
from click.testing import CliRunner

from wetware.cli.kv.commands import txn
from wetware.kv import CompactedError, Store
from wetware.kv.core import keyspace
from wetware.kv.server import StoreService


async def test_watching_can_continue_from_the_current_revision_after_the_history_was_compacted(
    embedded, monkeypatch
):
    monkeypatch.setattr(keyspace, "MAX_EVENTS", 4)
    store = Store(StoreService(lambda: embedded).handle())
    version = await store.put("config", "old")
    for _ in range(10):
        await store.put("other", "x")
    with pytest.raises(CompactedError, match=r"store\.revision\(\)"):
        await store.changes("config", version)
    revision = await store.revision()
    await store.put("config", "new")
    events, _ = await store.changes("config", revision)
    assert [event.value for event in events] == [b"new"]


def test_a_transaction_without_operations_is_a_usage_error():
    result = CliRunner().invoke(txn, input="put a 1\n")
    assert result.exit_code == 2
    assert "stdin is not read" in result.output


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--put", "a=1", "--put", "a=2"], "given twice"),
        (["--rm", "k\udcff"], "must be UTF-8"),
        (["--expect", f"a={1 << 64}"], "invalid VERSION"),
    ],
)
def test_invalid_operations_are_usage_errors(arguments, message):
    result = CliRunner().invoke(txn, arguments)
    assert result.exit_code == 2
    assert message in result.output
