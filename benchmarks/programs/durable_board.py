"""The class that `durable_actors.py rows` calls."""

from wetware.guest import keyed


class Board:
    def __init__(self):
        self.calls = 0

    def count(self):
        self.calls += 1

    def join(self, first, count):
        for player in range(first, first + count):
            keyed.rows.put(("player", player), 0)
            keyed.rows.put(("rank", 0, player), None)

    async def score(self, player, points):
        old = await keyed.rows.get(("player", player))
        keyed.rows.delete(("rank", -old, player))
        keyed.rows.put(("player", player), points)
        keyed.rows.put(("rank", -points, player), None)

    @keyed.read_only
    async def top(self):
        return [key[2] async for key, _ in keyed.rows.scan(("rank",), limit=10)]
