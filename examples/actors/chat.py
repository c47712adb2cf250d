"""A chat room calls its members back. A bot on another node may only read the history."""

import asyncio

from local_nodes import run

from wetware import exported, leash


class Room:
    def __init__(self, name):
        self.lines, self.members = [f"welcome to the {name}"], []

    def join(self, user, on_message):
        self.members.append(on_message)
        return exported(Seat(self, user))


class Seat:
    def __init__(self, room, user):
        self.room, self.user = room, user

    async def say(self, text):
        self.room.lines.append(line := f"{self.user}: {text}")
        await asyncio.gather(*(member(line) for member in self.room.members), return_exceptions=True)

    def history(self):
        yield from self.room.lines


class Bot:
    async def listen(self, seat):
        return [line async for line in await seat.history()]


async def main(client):
    room = await client.actor(Room, "lobby", node="bert")
    seat = await room.join("ada", lambda line: print("ada hears", line))
    await seat.say("hello")
    bot = await client.actor(Bot, node="cleo")
    print("the bot reads", await bot.listen(leash(seat, only=["history"])))


if __name__ == "__main__":
    run(main)
