"""Channels: queues of values with the semantics of Go channels.

    jobs = Channel.make(str, capacity=8)
    await jobs.send("first")
    async for job in jobs: ...

`channel.py` is the client, which also runs inside guests. `server.py` is a thin RPC server around the state
machine in `core/channel.py`.
"""

from __future__ import annotations

from wetware.services.channels.channel import Channel, ChannelClosedError, select

__all__ = ["Channel", "ChannelClosedError", "select"]
