"""`wasi:http` 0.2 (github.com/WebAssembly/WASI, `wasip2/http`), over the site and the HTTP grant.

A process serves one request, and its thread reads the same records as a Python application (`incoming.py`).
An outgoing request (`outgoing.py`) is a stream of records to the node, which calls the HTTP grant
(`services/http/component_requests.py`). `signatures.py` declares the functions, and `functions.py` has their
handlers.
"""
