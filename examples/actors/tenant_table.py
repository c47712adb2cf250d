"""Each tenant has a table of tickets, which it reads in pages, the newest first."""

from dataclasses import dataclass

from local_nodes import run

from wetware.guest import keyed


@dataclass
class Ticket:
    title: str
    is_open: bool = True


class Tickets:
    def __init__(self):
        self.last = 0

    def add(self, title):
        self.last += 1
        keyed.rows.put((self.last,), Ticket(title))
        return self.last

    async def resolve(self, number):
        ticket = await keyed.rows.get((number,))
        ticket.is_open = False
        keyed.rows.put((number,), ticket)  # `get` has returned a copy

    @keyed.read_only
    async def page(self, before=None, size=2):
        rows = keyed.rows.scan(after=None if before is None else (before,), limit=size, reverse=True)
        return [(number, ticket.title, ticket.is_open) async for (number,), ticket in rows]


async def main(client):
    tenants = await client.actors.register(Tickets)
    for title in "printer", "login", "invoice":
        await tenants["acme"].add(title)
    await tenants["acme"].resolve(1)
    first = await tenants["acme"].page()
    print(first, await tenants["acme"].page(before=first[-1][0]), await tenants["other"].page())


if __name__ == "__main__":
    run(main)
