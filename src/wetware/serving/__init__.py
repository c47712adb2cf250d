"""Web applications: sandboxed programs that handle a node's HTTP requests (`docs/guides/serving.md`).

A *site* (`site.py`) is a listening address and its processes, with the limits of `settings.py`. `sites.py`
has the sites of a node. `connection.py` parses HTTP, and `core/request_head.py` validates each request.
`core/dispatcher.py` gives batches of requests to free workers (`worker.py`), in which `guest/serving/` calls
the application. The node validates each response, and `core/response.py` serializes it. `websocket.py`
handles WebSockets, and `probe.py` health checks.

The gateway shares `core/request_head.py`, `core/declined_upgrade.py` and `reset.py`. The server of `admin/`
shares the first.

For a wasi:http component, a site starts one process for each request (`core/scaling.py`).
"""
