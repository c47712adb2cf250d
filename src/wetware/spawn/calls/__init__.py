"""Calls of Python functions and objects in another process: the proxies, and the objects behind them.

The caller holds a proxy (`exports.py`), which encodes the arguments as plain data and decodes the reply. A
guest's proxies go by way of `guest/host_objects.py`. `call_errors.py` builds the exception of a failed call.

The callee is served as a `HostObject`. `host_objects.py` has `exported`, and `offered_methods.py` decides
which methods it offers: those of its own distribution (`distributions.py`). `object_server.py` runs each
call, within its limits on size and concurrency.
`argument_reading.py` decodes the arguments. `typed.py` checks them against the type hints that
`signatures.py` finds, and `constraints.py` has pydantic's part in that. `callers.py` decides in which thread
the function runs. `error_replies.py` and `error_messages.py` decide what the caller sees of an exception, and
`reply_forms.py` converts a result. `shielding.py` marks the functions that a caller cannot cancel.
`running_calls.py` lets the calls of actors and workers run to their ends, with `waits.py`.

A typed argument is built within its sender's memory limit. Before a value of numpy or pandas is built, or its
library imported, `library_hints.py` checks that the parameter's hint admits it.

A result's type hint selects its fields (`ResultHint`), and so does that of a callback's argument.
`inherited_hints.py` finds the hints that a method or a generator does not have itself. `undeclared_data.py`
refuses a value of another shape.

A call travels as a frame with MessagePack (`capnp/rpc/core/frames.py`) if its receiver takes that, and
otherwise as a message with JSON (`json_calls.py`). A value beyond the limit of a call needs `Large`
(`large_values.py`).

An actor's calls differ in a few ways, which `actor_role.py` lists. `offered_types.py` answers the calls
with which programs of 0.5.0 reach an actor by name. `keyed_view.py` is one key of a granted class.

A function, object or process in a call is a *handle* (`handles.py`): the plain data has a placeholder, and
the capability travels beside it. A generator is an object with one call per item (`generators.py`).
`open_streams.py` counts those, and `call_threads.py` keeps each in one thread.
"""
