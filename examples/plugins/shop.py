"""A shop whose customers upload plug-ins: web applications that each run in their own sandbox.

    python examples/plugins/shop.py examples/plugins/greeter              # on this machine alone

    ww start --detach --serve '127.0.0.1:*'                               # on each machine of a cluster
    python examples/plugins/shop.py examples/plugins/greeter --cluster    # on any node with capacity

A plug-in can read its customer's orders, and send at most five e-mails. It keeps its address if its node
dies.
"""

import argparse
import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator

import wetware
from wetware.pool.pool import Pool

ORDERS = {"ada": [{"item": "tea", "count": 2}, {"item": "milk", "count": 1}], "bob": []}


class Shop:
    """The API available to one customer's plug-ins."""

    def __init__(self, customer: str) -> None:
        self.customer = customer

    def orders(self) -> list[dict[str, object]]:
        return ORDERS[self.customer]

    def email(self, text: str) -> None:
        print(f"to {self.customer}: {text}", flush=True)


@contextlib.asynccontextmanager
async def pool(*, cluster: bool) -> AsyncIterator[Pool]:
    if cluster:
        async with wetware.connect() as client:
            yield client.pool()
    else:
        async with wetware.Node() as node:
            yield node.pool()


async def main() -> None:
    parser = argparse.ArgumentParser(description="Serve a plug-in of a customer.")
    parser.add_argument("plugin", help="a file or a directory")
    parser.add_argument("--customer", choices=ORDERS, default="ada")
    parser.add_argument("--cluster", action="store_true")
    options = parser.parse_args()
    shop = wetware.exported(Shop(options.customer), max_calls={"email": 5})
    async with (
        pool(cluster=options.cluster) as nodes,
        await nodes.serve(options.plugin, capabilities={"shop": shop}, on_output=sys.stdout.write) as site,
    ):
        print(f"{options.customer}'s plug-in is at {site.address}", flush=True)
        await asyncio.Event().wait()


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(main())
