"""Administration of accounts: their usage across all features, and purging them.

`admin.py` reports an account's usage and purges it, and `purges.py` completes a purge on a node that was
absent. `monitor.py` reports the state of durable work, from the index in `work/monitor/`. `sandbox_report.py`
lists kept sandboxes and named sessions.

A node runs an account's jobs, services and durable functions through the session in `work_session.py`. The
rules for logins and grants are in `cluster/core/policy.py`.
"""
