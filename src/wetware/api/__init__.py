"""`Sandbox`, `AsyncSandbox` and `BlockingClient`: wetware without a node or an event loop of one's own.

`async_sandbox.py` defines a sandbox's methods, and `handles.py` its files and commands. Each method passes
its work to a backend (`backends.py`), which is either a session that this program drives (`sandbox/`) or a
sandbox that the cluster keeps (`kept/`). `placement.py` turns the option `cluster` into a node and an event
loop. The constructor, in `sandbox_options.py`, is generated from `spawn/options.py`.

`blocking_form.py` derives blocking methods from async ones. `sandbox.py` uses it for `Sandbox`, and
`blocking_client.py` for `BlockingClient`. Both can share one connection (`shared_client.py`).
`blocking_actor.py` has that client's actors, and `callback_threads.py` decides where their callbacks run.

A program's first `Sandbox` waits for the imports of two processes. So it loads no client, feature, blob store
or linker, and the fork server loads no asyncio. `tests/api/test_first_sandbox.py` bounds their modules.
"""
