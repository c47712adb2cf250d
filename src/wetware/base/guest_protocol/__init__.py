"""The messages, names and numbers on which a host and its Python guests agree.

Both sides import these files. A saved session contains its interpreter, so the guest may be older than the
host.

`snippet_request.py` defines the fields of a request to run a snippet. The host states its version in a
process's first request, and the guest in its reply to the first action. `call_log.py` lists the calls of a
failed step, and `data_file_names.py` marks the files that are only data. `python_version.py` names the
Python of guests.

`job_protocol.py` describes a job to its program, `request_records.py` carries web requests, `tls_protocol.py`
asks the node for TLS, and `process_calls.py` numbers the calls for subprocesses. `installation.py` and
`library_names.py` name what a sandbox's pip installs. `function_protocol.py` and `idle_connections.py` are
for durable functions, and `attempts.py` for the retries of work that calls durable actors.
"""
