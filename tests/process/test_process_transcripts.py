"""Replays every transcript. process_transcript.py describes their syntax and how to rewrite them."""

import os
from pathlib import Path

import pytest
from process_transcript import replay

TRANSCRIPTS = sorted((Path(__file__).parent / "transcripts").glob("*.txt"))


@pytest.mark.parametrize("path", TRANSCRIPTS, ids=lambda path: path.stem)
def test_replaying_each_process_transcript_gives_its_recorded_output(path):
    now = replay(path)
    if os.environ.get("WW_REWRITE"):
        path.write_text(now)
    assert now == path.read_text()


def test_recorded_transcripts_exist():
    assert len(TRANSCRIPTS) >= 20
