"""Cap'n Proto RPC: connections, transports, handlers, membranes.

Start at `vat.py`, the public interface. `transport.py` drives one connection: it feeds the received bytes to
`core/`, which runs the protocol. `runner.py` then calls the server's method, and a method that does not await
finishes in the same loop iteration. `turns.py` writes all messages of that iteration together.

`membrane.py` has revocable proxies, and `delegations.py` ensures that a capability can still be revoked after
a handoff. `stream.py` is the flow control of streaming calls, and `sturdy.py` has references that outlive a
connection.
"""
