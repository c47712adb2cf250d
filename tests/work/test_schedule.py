"""The scheduler's choice of tasks."""

import pytest

from wetware.work.core.records import JOB_PREFIX, Job, RecordKey
from wetware.work.core.schedule import QueueLimits, TaskScheduler


def first(_count):
    return 0


def job(key, queue="mail", account="ada"):
    return RecordKey(f"work/{account}/{queue}/", JOB_PREFIX, key)


def schedule(*jobs, **bounds):
    made = TaskScheduler()
    for version, place in enumerate(jobs, 1):
        made.set_queue_limits(place.queue, QueueLimits(**bounds))
        made.put(place, Job(), version)
    return made


def keys(choices):
    return [choice.place.key for choice in choices]


def test_only_due_and_unclaimed_tasks_of_known_queues_are_chosen():
    jobs = TaskScheduler()
    jobs.put(job("no program"), Job(), 1)
    assert jobs.choose_tasks(0, 9, first) == []
    jobs.set_queue_limits(job("").queue, QueueLimits())
    jobs.on_lease_granted(7)
    jobs.put(job("held"), Job(holder=7, begun=1), 2)
    jobs.put(job("later"), Job(due=50.0), 3)
    assert keys(jobs.choose_tasks(0, 9, first)) == ["no program"]
    assert jobs.next_deadline == 50.0
    assert keys(jobs.choose_tasks(50, 9, first)) == ["later"]
    jobs.on_lease_expired(7)
    (choice,) = jobs.choose_tasks(50, 9, first)
    assert (choice.place.key, choice.holder) == ("held", 7)


def test_task_with_no_attempts_left_is_chosen_so_that_it_can_be_marked_failed():
    jobs = TaskScheduler()
    jobs.set_queue_limits(job("").queue, QueueLimits(tries=2))
    jobs.put(job("a"), Job(begun=1), 1)
    jobs.put(job("b"), Job(begun=2), 2)
    assert [choice.last for choice in jobs.choose_tasks(0, 9, first)] == [False, True]


def test_accounts_and_queues_are_served_round_robin():
    bobs = [job(str(number), account="bob") for number in range(4)]
    jobs = schedule(*bobs, job("a"), job("b", "other"), job("c"))
    assert keys(jobs.choose_tasks(0, 5, first)) == ["0", "a", "1", "b", "2"]


@pytest.mark.search
def test_jobs_are_chosen_at_random_only_if_other_nodes_compete_for_them():
    jobs = [job(str(number)) for number in range(10)]
    alone, with_rival, exclusive = schedule(*jobs), schedule(*jobs), schedule(*jobs, at_once=1)
    with_rival.on_lease_granted(8)
    exclusive.on_lease_granted(8)
    chosen = [
        keys(each.choose_tasks(0, 2, lambda count: count - 1)) for each in (alone, with_rival, exclusive)
    ]
    assert chosen == [["0", "1"], ["9", "8"], ["0"]]


def test_jobs_keep_their_submission_order_after_a_node_restart():
    """A starting node loads the jobs in key order, and one of them has been rewritten since it was added."""
    jobs = TaskScheduler()
    jobs.set_queue_limits(job("").queue, QueueLimits())
    for key, created, due, version in (
        ("a", 7, 0.0, 7),
        ("b", 5, 2e-6, 5),
        ("c", 5, 1e-6, 5),
        ("d", 3, 0.0, 9),
    ):
        jobs.set_creation_version(job(key), created)
        jobs.put(job(key), Job(due=due), version)
    assert keys(jobs.choose_tasks(1, 9, first)) == ["d", "c", "b", "a"]


def test_scheduler_skips_paused_jobs_and_paused_queues():
    jobs = schedule(job("a"), job("b"), job("c", "other"))
    jobs.pause(job("a"))
    jobs.pause(job("", "other"))
    assert keys(jobs.choose_tasks(0, 9, first)) == ["b"]
    jobs.resume(job("a"), 0)
    jobs.resume(job("", "other"), 0)
    assert sorted(keys(jobs.choose_tasks(0, 9, first))) == ["a", "c"]


def test_account_below_its_fair_share_of_slots_can_start_a_job_on_a_full_node():
    jobs = schedule(job("bob's", account="bob"), job("a"), job("b"))
    assert keys(jobs.choose_tasks(0, 0, first, {"ada": 1, "bob": 0}.get)) == ["a"]


def test_raised_rate_limit_takes_effect_immediately():
    jobs = schedule(job("a"), rate=100.0)
    jobs.on_queue_claim(job("").queue, 3600.0, 1)
    assert jobs.choose_tasks(0, 9, first) == []
    assert keys(jobs.choose_tasks(0.02, 9, first)) == ["a"]


def test_task_is_not_chosen_again_until_it_is_released_or_changes():
    jobs = schedule(job("a"), job("b"))
    (choice,) = jobs.choose_tasks(0, 1, first)
    assert keys(jobs.choose_tasks(0, 9, first)) == ["b"]
    jobs.release_chosen_task(choice)
    assert jobs.choose_tasks(0, 9, first) == [choice]
    jobs.put(job("a"), Job(begun=1), 5)  # another node has claimed and lost it
    jobs.release_chosen_task(choice)
    assert [choice.version for choice in jobs.choose_tasks(0, 9, first)] == [5]


def test_removed_tasks_and_queues_are_not_chosen():
    jobs = schedule(job("a"), job("b"), job("c", "other"))
    jobs.put(job("d"), Job(due=3.0), 9)
    jobs.remove(job("a"))
    jobs.remove(job("d"))
    jobs.remove(job("never there"))
    jobs.set_queue_limits(job("", "other").queue, None)
    assert keys(jobs.choose_tasks(9, 9, first)) == ["b"]
    jobs.set_queue_limits(job("", "other").queue, QueueLimits())
    assert keys(jobs.choose_tasks(9, 9, first)) == ["c"]


def test_higher_priority_is_chosen_first():
    jobs = schedule(job("a"), job("b"))
    jobs.put(job("urgent"), Job(priority=5), 3)
    jobs.put(job("some day"), Job(priority=-1), 4)
    assert keys(jobs.choose_tasks(0, 9, first)) == ["urgent", "a", "b", "some day"]


def test_concurrency_limit_holds_across_nodes():
    jobs = schedule(*(job(key) for key in "abcde"), at_once=3)
    jobs.on_lease_granted(7)
    jobs.put(job("a"), Job(holder=7), 6)
    jobs.on_queue_claim(job("").queue, 0.0, 6)
    chosen = jobs.choose_tasks(0, 9, first)
    assert (keys(chosen), {choice.queue_claim.version for choice in chosen}) == (["b", "c"], {6})
    assert jobs.choose_tasks(0, 9, first) == []  # until the watch delivers the `QueueClaim` record
    jobs.on_queue_claim(job("").queue, 0.0, 8)  # another node was faster, and claimed d
    for choice in chosen:
        jobs.release_chosen_task(choice)
    jobs.put(job("d"), Job(holder=7), 8)
    (choice,) = jobs.choose_tasks(0, 9, first)
    assert (choice.place.key, choice.queue_claim.version) == ("b", 8)
    jobs.on_queue_claim(job("").queue, 0.0, 9)
    jobs.put(job("b"), Job(holder=7), 9)
    assert jobs.choose_tasks(0, 9, first) == []
    jobs.on_lease_expired(7)
    assert len(jobs.choose_tasks(0, 9, first)) == 3


def test_rate_limit_spreads_job_start_times_evenly():
    """Ten tasks at two per second."""
    jobs, now, begun = schedule(*(job(str(number)) for number in range(10)), rate=2.0), 100.0, []
    while len(begun) < 10:
        chosen = jobs.choose_tasks(now, 9, first)
        begun += [now] * len(chosen)
        if chosen:
            jobs.on_queue_claim(job("").queue, max(choice.queue_claim.until for choice in chosen), len(begun))
        else:
            now = jobs.next_deadline
    assert len(set(begun)) == 10
    assert 104.3 < now < 104.6


def test_node_that_runs_more_replicas_than_its_peers_waits_before_claiming_another():
    """A node with one replica waits for a peer that has none, although that peer never claims any."""
    copies = schedule(*(job(str(number)) for number in range(4)), spread_delay=0.5)
    copies.me = 7
    copies.on_lease_granted(7)
    copies.on_lease_granted(8)
    (choice,) = copies.choose_tasks(100, 9, first)
    copies.put(choice.place, Job(holder=7), 10)
    assert (copies.choose_tasks(100.5, 9, first), copies.next_deadline) == ([], 101)
    (choice,) = copies.choose_tasks(101, 9, first)
    copies.put(choice.place, Job(holder=7), 11)
    assert (copies.choose_tasks(101, 9, first), copies.next_deadline) == ([], 101.5)
    copies.on_lease_expired(8)
    assert len(copies.choose_tasks(101, 9, first)) == 2
