"""Durable work: jobs, services, durable functions and their secrets, stored in the key-value store.

Jobs, the replicas of services, and durable functions are all *task* records (`core/records.py`). Each node
watches these records, checks its policy, and claims a task under its own lease. When a lease expires, other
nodes can claim its tasks. The files here are mostly the client's side, `core/` makes the decisions, `node/`
runs the tasks, and `monitor/` reports on them.

- Jobs: `jobs.py` is a queue, with the results of `job_types.py` and the checks of `job_checks.py`.
  `core/schedule.py` chooses the next job, `core/groups.py` limits groups, `core/retries.py` times retries,
  and `core/timetable.py` has schedules. `node/job_runner.py` runs a job, `results.py` encodes its result, and
  `queue_records.py` reads results.
- Services: `services.py` is the client. `core/replicas.py` decides a replica's next step, `core/health.py`
  its health, and `core/scaling.py` their number. `node/replica_runner.py` runs replicas, and
  `node/rollout.py` updates them. `endpoints.py` has their addresses.
- Durable functions: `functions.py` is the client, and `answers.py` stores what they wait for.
  `node/function_runner.py` runs them, and `guest/functions.py` is the part inside the guest.
  `function_children.py` passes a cancellation on to the functions that one has started.
- Secrets: `secrets.py` is the client, and `node/secret_store.py` encrypts them.

`stored_spec.py` and `stored_values.py` convert options and values for the store, and `placement.py` applies
`where`. `grant_spec.py` and `guest_objects.py` give programs queues, functions and services as capabilities.
"""
