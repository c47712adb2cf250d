"""The host's end of a channel for these tests, and a polling helper."""

import asyncio

CAP = 60  # timeout in seconds for events that normally take milliseconds


class Host:
    """The host's end of a process's channel. It records the received bytes and EOF."""

    def __init__(self, process):
        self.process = process
        self.channel = process.channel
        self.pieces = []
        self.received = bytearray()
        self.ended = False
        self._changed = asyncio.Event()
        self.channel.receive(self._on_data, self._on_end)

    def _on_data(self, content):
        assert content
        assert not self.ended
        self.pieces.append(len(content))
        self.received += content
        self._changed.set()

    def _on_end(self):
        assert not self.ended
        self.ended = True
        self._changed.set()

    async def until(self, condition):
        async with asyncio.timeout(CAP):
            while not condition():
                self._changed.clear()
                await self._changed.wait()

    async def take(self, count):
        """Return exactly the next `count` bytes."""
        await self.until(lambda: len(self.received) >= count)
        taken = bytes(self.received[:count])
        del self.received[:count]
        return taken

    async def end(self):
        await self.until(lambda: self.ended)

    async def send(self, content, piece=65536):
        """Send content, waiting whenever the channel signals backpressure."""
        for start in range(0, len(content), piece):
            if not self.channel.feed(content[start : start + piece]):
                await self.channel.drain()
