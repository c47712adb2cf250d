"""A leaderboard with any number of players. A second row for each player keeps them in order."""

from local_nodes import run

from wetware.guest import keyed


class Leaderboard:
    async def score(self, player, points):
        old = await keyed.rows.get(("player", player))
        if old is not None:
            keyed.rows.delete(("rank", -old, player))
        keyed.rows.put(("player", player), points)
        keyed.rows.put(("rank", -points, player), None)

    @keyed.read_only
    async def top(self, count=10):
        return [(player, -points) async for (_, points, player), _ in keyed.rows.scan(("rank",), limit=count)]


async def main(client):
    board = (await client.actors.register(Leaderboard))["season-1"]
    for player, points in ("ada", 30), ("bob", 50), ("cleo", 40), ("ada", 70):
        await board.score(player, points)
    print(await board.top(2))


if __name__ == "__main__":
    run(main)
