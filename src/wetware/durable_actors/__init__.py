"""Durable actors: Python objects whose state the key-value store keeps, by class and key.

A call is a transaction, and the node owns it: it reads the key, lends the state to a pooled process, and
commits the state, the reply and the messages together. That is a *turn*. No key stays awake, so there is no
activation, eviction or rollback. A class is a service, whose replicas decide which nodes run its turns.

- The client: `client.py` has `actors` and a class, and `handle.py` one key. `caller.py` repeats a call until
  its outcome is known, and `spent_receipts.py` then has its stored reply deleted. `program.py` checks a class
  and builds its program, and `deployment.py` runs that as a service. `granted.py` is a key or a class as a
  capability, `written_grant.py` its form as text, and `wire.py` converts requests. `registered_classes.py`
  keeps two classes of one name apart.
- The decisions: `core/turn.py` has the rules on which safety depends, and `core/records.py` the stored form.
  `core/turn_queue.py` starts waiting calls, `core/routing.py` chooses a key's owner, and `core/inbox.py` the
  next message. `core/retry.py` compares the calls of a retried job or message with its earlier ones.
- `node/` carries them out, and `extension.py` attaches it to a node.

What a method can use is in `guest/keyed.py`, and the inside of its process in `guest/turns/`.
"""

from typing import Final

__all__ = ["ACTORS_CAPABILITY"]

ACTORS_CAPABILITY: Final = "durableActors"
"""The name of `actors.capnp:Actors` in a session."""
