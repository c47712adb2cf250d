"""Channels: queues of values with the semantics of Go channels.

    jobs = Channel.make(str, capacity=8)
    await jobs.send("first")
    async for job in jobs: ...

`channel` is the client for programs; `server` serves channels over RPC.
"""

from __future__ import annotations

from wetware.services.channels.channel import Channel, ChannelClosedError, select

__all__ = ["Channel", "ChannelClosedError", "select"]
