"""HTTP requests as a capability.

`capability.py` is the capability, and `permission.py` has its hosts, methods and secret headers. `sender.py`
enforces its limits, and `exchange.py` runs one request, on a connection from the pool in `connections.py`.
`tls_client.py` does a connection's TLS handshake. `core/` parses URLs and responses, and `core/requests.py`
builds headers and follows redirects.

Ordinary HTTP clients reach the capability from a socket, through `proxy.py`. A component's wasi:http requests
reach it through `component_requests.py`.
"""
