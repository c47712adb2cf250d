"""Workers on two nodes fit `y = weight * x`, and share the weight through a server on a third."""

import asyncio

from local_nodes import run


class Server:
    weight = 0.0

    def step(self, gradient):
        self.weight -= 0.05 * gradient
        return self.weight


class Worker:
    async def train(self, server, x, y):
        weight = await server.step(0)
        for _ in range(100):
            weight = await server.step((weight * x - y) * x)


async def main(client):
    server = await client.actor(Server, node="anna")
    bert, cleo = [await client.actor(Worker, node=name) for name in ("bert", "cleo")]
    await asyncio.gather(bert.train(server, 1, 3), cleo.train(server, 2, 6))
    print(f"the weight is {await server.step(0):.1f}")


if __name__ == "__main__":
    run(main)
