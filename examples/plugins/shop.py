"""A shop whose customers upload plug-ins: web applications that each run in their own sandbox.

    python examples/plugins/shop.py examples/plugins/greeter              # on this machine alone

    ww start --detach --serve '127.0.0.1:*'                               # on each machine of a cluster
    python examples/plugins/shop.py examples/plugins/greeter --cluster    # on a node of that cluster

A plug-in can read its customer's orders, and send at most five e-mails.
"""

import argparse
import asyncio
import contextlib

import wetware

ORDERS = {"ada": [{"item": "tea", "count": 2}, {"item": "milk", "count": 1}], "bob": []}


class Shop:
    """The API available to one customer's plug-ins."""

    def __init__(self, customer: str) -> None:
        self.customer = customer

    def orders(self) -> list[dict[str, object]]:
        return ORDERS[self.customer]

    def email(self, text: str) -> None:
        print(f"to {self.customer}: {text}", flush=True)


async def serve_here(plugin: str, shop: object) -> None:
    async with wetware.Node() as node:
        process = await node.spawn(
            plugin, serve="127.0.0.1:0", capabilities={"shop": shop}, isolation="process"
        )
        assert process.site is not None
        print(f"the plug-in is at {process.site.address}", flush=True)
        print(await process.monitor())


async def serve_in_cluster(plugin: str, shop: object) -> None:
    async with wetware.connect() as client:
        node = await client.reached()
        process = await node.spawn(
            plugin,
            serve="127.0.0.1:0",
            capabilities={"shop": shop},
            isolation="process",
            stdout="inherit",
            stderr="inherit",
        )
        assert process.site is not None
        print(f"the plug-in is at {await process.site.address()} on {node.name}", flush=True)
        print(await process.monitor())


async def main() -> None:
    parser = argparse.ArgumentParser(description="Serve a plug-in of a customer.")
    parser.add_argument("plugin", help="a file or a directory")
    parser.add_argument("--customer", choices=ORDERS, default="ada")
    parser.add_argument("--cluster", action="store_true")
    options = parser.parse_args()
    shop = wetware.exported(Shop(options.customer), max_calls={"email": 5})
    serve = serve_in_cluster if options.cluster else serve_here
    await serve(options.plugin, shop)


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(main())
