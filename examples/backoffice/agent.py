"""Runs the code that an agent has written for one customer: `python agent.py CUSTOMER CODE`."""

import asyncio
import sys

import wetware


def sandbox_for(client: wetware.ClusterClient, key: str) -> wetware.AsyncSandbox:
    """Return a sandbox that holds one customer, and can neither settle a refund nor start its function."""
    customer = wetware.leash(client.actors["Customer"][key], only=["note", "request_refund", "total"])
    return wetware.AsyncSandbox(capabilities={"customer": customer})


async def main(key: str, code: str) -> None:
    async with wetware.connect() as client, sandbox_for(client, key) as box:
        result = await box.run(code)
    print(result.value if result.ok else result.stderr or result.reason)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
