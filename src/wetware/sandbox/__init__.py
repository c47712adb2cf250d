"""The sandbox: runs untrusted Python snippets and programs as isolated processes.

`run.py` runs source or a program once, for `Node.run`, and `running.py` supervises its process.
`interpreter.py` is a persistent interpreter. It is a front on a session: `session/` owns the process, `core/`
decides its lifecycle, and `snapshots/` saves it. `agent_limits.py` raises the default limits of a `Sandbox`,
of agents' sessions and of templates, up to the policy's.

Requests. Each snippet is a *step*, which `step_runner.py` runs within `step_limits.py`. `guest_protocol.py`
and `replies.py` encode the request and extract the reply, and `guest/snippets.py` is the other end.
`old_guests.py` translates the fields into source and values, for interpreters without a version. Files and
large bytes precede their request, raw (`uploads.py`). `typed_runs.py` keeps the types of values. With
`call_in`, and for tools, `call_places.py` moves each call of a host function to a thread or an event loop of
its step, and `place_streams.py` reads or closes its generators.

Results. `result.py` is the `Result`, whose costly fields are built on first use (`result_values.py`). If the
node has the session's current files, a reply only names the written ones, and `result_files.py` takes their
chunks from the files as they are at that moment.

Files and commands. `files.py` and `commands.py` divide their work into small calls on one capability
(`host/sandbox_capability.py`), whether the node is local or remote. `ports.py` connects to a sandbox's ports,
and a forward copies the bytes.

`packages.py` builds the program for the option `packages`. `installer.py` fetches for a sandbox's
`pip install`, and the node starts to compile the native modules among the files. `function_source.py`
extracts a function's source, and `tracing.py` creates OpenTelemetry spans.
"""
