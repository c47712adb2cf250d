"""The records and scheduling decisions of durable work. No I/O.

`records.py` defines the records and their keys, and `old_records.py` converts those of earlier formats.
`schedule.py` chooses the tasks that start next, within `groups.py`,
and `waiting.py` and `stalls.py` explain why others do not. `retries.py` times a failed job's next attempt,
`timetable.py` has schedules, and `job_logs.py` the stored output. `replicas.py`, `health.py` and `scaling.py`
are for services, and `functions.py` for durable functions.
`call_keys.py` makes idempotency keys, and `call_journal.py` has the stored replies of a function.
"""
