"""The RPC core: capabilities, promises, the state of a connection. No I/O, no clock, one thread.

`peer.py` consumes bytes, which `capnp/wire/framing.py` divides into messages, and produces the bytes to send.
It forwards large messages in steps. `decode.py` dispatches each message to the tables of `connection.py`:
`questions.py` and `answers.py` for outgoing and incoming calls, and `imports.py` and `exports.py` for
capabilities and their reference counts. `flow_control.py` holds outgoing calls until their receiver has room,
in the queues of `call_queue.py`, and `room.py` decides when. `promise.py` and `embargoes.py` keep calls in
order while a promise resolves. `handoff.py` and `provisions.py` implement three-party handoff, and
`limits.py` has a connection's limits. `frames.py` has the compact form of the calls of Python objects.
"""
