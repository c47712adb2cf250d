"""Outbound connections: access control and dialling.

One dialer (`dialer.py`) resolves, checks and opens every connection for guests, including those that they
open with sockets. `core/destinations.py` is a grant's allow-list: an address that it does not list must be
public, which `core/addresses.py` decides. `grants.py` builds the `http` and `tcp` capabilities, and
`scope.py` makes them revocable.
"""
