"""Leashes: revocable proxies that enforce a call policy, record calls and request approval.

`leash.py` is the public interface. A membrane (`membrane.py`) is a proxy around a capability. It checks each
call against `rules.py`, and holds a call that needs approval until that is answered (`approvals/`).
`validation.py` checks the rules as users write them, and `calls.py` has `LeashedCall`: what an approver
sees of a call, and what the audit log keeps.

List each new RPC method in `effects.py`, so that a rule for one method cannot be avoided by calling another.
`grants.py` applies the leashes in a node's policy, and `host/inherited_executor.py` keeps a child behind its
parent's leashes.
"""
