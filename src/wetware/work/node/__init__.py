"""The node's side of durable work: it claims the tasks that are due, and has one runner per kind.

`claimer.py` watches the records, checks them with `admission.py`, and claims tasks under the lease in
`node_lease.py`. It hands each task to a subclass of `task_runner.py`:

- `job_runner.py` runs jobs, with `job_attempt.py` for one attempt and `job_slots.py` for those that wait.
- `replica_runner.py` runs the replicas of services. `running_replica.py` stops one, `replica_health.py`
  checks it, and `rollout.py` updates them. `run_record.py` records a ready replica's address under the node's
  lease, outside the account's records. `actor_replicas.py` lets durable actors use a replica as their host.
- `function_runner.py` runs durable functions, one `function_turn.py` at a time. `call_journal.py` stores the
  replies of a turn, with `journaled_http.py` for HTTP and `function_tape.py` for its other inputs.
  `function_cancellation.py` times the cleanup. For a turn without a tape, it also catches up, and
  `reply_order.py` orders the replies.
- `turn_children.py` has the functions that a turn starts, and `inherited_answers.py` gives a successor the
  answers that its predecessor has left.
- `timer_runners.py` adds scheduled jobs.

`sweeper.py` deletes expired results, and `quota.py` limits an account's bytes.

`names.py`, `grants.py` and `secret_store.py` turn stored options into live resources. Work that calls a
worker by name is postponed before its claim while there is none (`named_objects.py`). A record names the
identity of each writable directory: `volume_bindings.py` compares it with this node's disk before a start,
and finds the right node in the heartbeats. `current_work.py` names the work to which a new process belongs.
`repeatable_calls.py` and `call_numbers.py` identify a task's calls, so that a repeated run has one effect.
`hash_seeds.py` gives such a run the same order of sets.
"""
