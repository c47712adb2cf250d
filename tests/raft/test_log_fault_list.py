"""The faults of `benchmarks/raft_log_mutants.py` are patches, which must follow the log's source."""

from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.search
def test_every_listed_mutation_still_changes_the_source_of_the_raft_log(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "benchmarks")
    import raft_log_mutants

    for name, file, faulty_source in list(raft_log_mutants.listed_faults(ROOT)):
        assert faulty_source != (ROOT / raft_log_mutants.LOG / file).read_text(), name
