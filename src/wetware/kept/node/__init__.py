"""The part of kept sandboxes that runs in a node.

`server.py` and `sandbox_server.py` serve the requests, within the rights of `access.py`. `keeper.py` creates,
wakes and expires sandboxes, and `timeouts.py` decides when a timeout has ended. `ledger.py` has their
records, which `index.py` follows for quotas and listings. The index also knows the public ports, to which
`ports.py` connects.

An awake sandbox (`awake.py`) is a front on a `SessionOwner`, whose place is `ledger_place.py`.
`interpreter.py` builds its interpreter from the template. `commands.py` runs its commands, within the limits
of `steps.py`.

A claim is held under the lease in `work/node/node_lease.py`. `claim_guard.py` freezes a sandbox while another
node may have taken it over. `stranded.py` reads the files of one that may no longer wake. `held_session.py`
holds the name of a remote client's `keep=`, and `held_checkpoints.py` saves that session while it runs.
"""
