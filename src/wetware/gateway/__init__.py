"""The HTTP gateway of `ww gateway`: one module for each protocol, behind one guard.

`server.py` runs the server. `guard.py` checks every request, within the limits on rate and size of
`admission.py` and `settings.py`. It exchanges the request's token for a session on a node, which
`sessions.py` caches. The node resolves templates, and revokes that session when the token is revoked
(`tokens/`). `spreading.py` spreads the calls over the nodes. `errors.py` chooses an error's status, and
`access_log.py` logs the request.

`connection.py` adds limits to uvicorn's connections. It validates heads and declines upgrades with the code
of `serving/`. `unchunked.py` sends streams to HTTP/1.0 clients.

`app.py` lists the protocols behind the guard:

- `e2b/` is E2B's API, `own_api.py` has the routes under `/v1`, and `mcp_route.py` serves MCP.
- `sandbox_fusion.py` serves `/run_code`, with the queue in `run_queue.py`. The node marks such a request as a
  script (`tokens/scripts.py`), and the guest sets up its process as `python FILE` would (`guest/script.py`).
- `pages.py` passes a visitor's request to a port of a sandbox, and parses the response. Its session has only
  that capability.

With several processes, `handover.py` deals the connections to those that `cli/gateway/supervisor.py` runs.
"""
