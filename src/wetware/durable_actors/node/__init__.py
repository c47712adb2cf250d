"""The node's side of durable actors.

A call arrives at `server.py`, or at a stored grant. `router.py` forwards it to the node that owns its key.
There, `class_host.py` queues it and runs its turn, with a process from `process_pool.py`, and commits it
through `account_records.py`. `turn_process.py` is one such process, with the capabilities of its turn.
`attempt.py` makes the calls of a turn or a job, and compares them with those of earlier attempts.

`hosts.py` has the classes that this node knows. It gets their replicas from the runner of services, or from
`embedded.py` outside a cluster. For a class with a replica here, `postman.py` delivers the messages, and
`sweeper.py` deletes old receipts and events. `class_data.py` reads events, and lists and purges a class.
"""
