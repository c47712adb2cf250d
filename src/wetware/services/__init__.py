"""The capabilities that a node can grant besides its executor, such as blobs, channels and HTTP access.

The services of `ww service` are not here, but in `work/`.

- `blobs/` stores files under their hash, `channels/` has queues, and `pubsub/` has topics.
- `capstore/` is the registry of named capabilities.
- `http/` and `tcp/` give access to the network. `outbound/` decides what both may reach.
- `volumes.py` grants a node's directories. Saved state names the identity of each writable one
  (`volume_identity.py`), which `work/node/volume_bindings.py` checks.

`holder_quota.py` bounds the memory that is kept for one holder. `reuse_labels.py` puts a run's grants into
the key by which isolated workers are reused. `host_spec.py` is generated from `spawn/options.py`.
"""
