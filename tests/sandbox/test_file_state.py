"""Which files each state of a session gives, and whether they need a save."""

import pytest

from wetware.sandbox.session.file_state import (
    InTransit,
    Starting,
    Tracked,
    Untracked,
    after_save,
    differs_from_last_save,
    latest_files,
)


class Mirror:
    def __init__(self):
        self.files = "first"
        self.saved = "first"

    async def snapshot(self):
        return self.files

    def is_saved(self, snapshot):
        return snapshot == self.saved

    def mark_saved(self, snapshot):
        self.saved = snapshot


async def test_untracked_session_has_nothing_to_save():
    assert await latest_files(Untracked()) is None
    assert not differs_from_last_save(Untracked(), "first")
    assert after_save(Untracked(), "first") == Untracked()


@pytest.mark.parametrize(
    "make",
    [
        lambda: Starting("first", is_start_stored=False),
        lambda: Tracked(Mirror(), is_start_stored=False),
        lambda: InTransit("first"),
    ],
)
async def test_unchanged_files_from_an_earlier_process_need_one_save(make):
    state = make()
    assert await latest_files(state) == "first"
    assert differs_from_last_save(state, "first")
    saved = after_save(state, "first")
    assert type(saved) is type(state)
    assert not differs_from_last_save(saved, "first")


async def test_stored_files_need_a_save_only_after_a_change():
    mirror = Mirror()
    state = Tracked(mirror, is_start_stored=True)
    assert not differs_from_last_save(state, await latest_files(state))
    mirror.files = "second"
    assert differs_from_last_save(state, await latest_files(state))
    assert not differs_from_last_save(after_save(state, "second"), "second")
