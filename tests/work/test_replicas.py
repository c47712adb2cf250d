"""The steps of rolling updates, rollbacks and restarts."""

from dataclasses import replace

from wetware.work.core.replicas import (
    Replica,
    Service,
    Step,
    find_leftover_replica_slot,
    next_step,
    records_after_exit,
)


def steps(service, copies, versions=2):
    return [next_step(service, copies, versions, number) for number in copies]


def test_update_replaces_the_next_replica_only_after_the_previous_replacement_is_ready():
    service = Service(copies=3, version=2, before=1, latest=2)
    copies = {number: Replica(version=1, ready=True) for number in range(3)}
    for number in range(3):
        others = [Step.NOTHING] * 2
        assert steps(service, copies) == [*others[:number], Step.REPLACE, *others[number:]]
        copies[number] = Replica(version=2)
        assert set(steps(service, copies)) == {Step.NOTHING}
        copies[number] = Replica(version=2, ready=True)
    assert steps(service, copies) == [Step.FINISH_UPDATE, Step.NOTHING, Step.NOTHING]
    assert set(steps(replace(service, before=0), copies, versions=1)) == {Step.NOTHING}


def test_update_first_replaces_a_replica_that_is_not_ready():
    copies = {0: Replica(ready=True), 1: Replica()}
    assert steps(Service(copies=2, version=2, before=1), copies) == [Step.NOTHING, Step.REPLACE]


def test_exit_of_an_updated_replica_rolls_the_service_back():
    service = Service(copies=2, version=2, before=1, latest=2)
    copies = {0: Replica(version=2, holder=7, fence=5), 1: Replica(version=1, ready=True)}
    copies[0], service = records_after_exit(service, copies[0], "exited with 3", "no such module", 100.0, 0.2)
    assert service == Service(2, 1, 0, 2, "version 2 was rolled back: exited with 3")
    assert copies[0] == Replica(version=1, ends=1, why="exited with 3", said="no such module")
    copies[0] = replace(copies[0], ready=True)
    assert steps(service, copies) == [Step.FINISH_UPDATE, Step.NOTHING]
    copies[0], same = records_after_exit(service, copies[0], "killed", "", 100.0, 99.0)
    assert (same, copies[0].version) == (service, 1)


def test_old_replica_is_removed_only_after_its_replacement_is_ready():
    service, old = Service(version=2, before=1), Replica(version=1, ready=True, holder=7)
    assert find_leftover_replica_slot(service, {0: old, 1000: Replica(version=2, holder=8)}) is None
    assert find_leftover_replica_slot(service, {0: old, 1000: Replica(version=2, ready=True)}) == 0
    assert (
        find_leftover_replica_slot(Service(version=1), {0: old, 1000: Replica(version=2)}) == 1000
    )  # rolled back
    assert find_leftover_replica_slot(service, {1001: old}) == 1001  # scaled away


def test_backoff_does_not_overflow():
    assert records_after_exit(Service(), Replica(ends=5000), "", "", 100.0, 0.1)[0].due == 160.0


def test_restart_delay_doubles_and_resets_after_a_stable_run():
    service, copy, now, waits = Service(), Replica(), 100.0, []
    for _ in range(9):
        copy, _ = records_after_exit(service, copy, "exited with 3", "", now, 0.1)
        waits.append(copy.due - now)
    assert waits == [0.5, 1, 2, 4, 8, 16, 32, 60, 60]
    copy, _ = records_after_exit(service, copy, "exited with 3", "", now, 3600.0)
    assert (copy.ends, copy.due) == (1, 100.5)
