"""The engine that stores its data in an existing etcd cluster.

`address` parses `etcd://…`; `connection` handles logins and failover; `engine` implements the store on it,
with `watches`, `restore` and `compaction`; `numbering` maps etcd's revisions to the store's versions.
"""

from wetware.kv.etcd.address import EtcdAddress
from wetware.kv.etcd.engine import EtcdEngine

__all__ = ["EtcdAddress", "EtcdEngine"]
