"""Deploys the back office of docs/application.md, and exits. Running it again changes nothing."""

import asyncio
from pathlib import Path
from typing import Any

import wetware

state: Any  # a capability, which the node defines where `refund` and `report` run


def transform(_key: str) -> None:
    """Run a customer's script, which reads input.csv and writes output.csv. It has no capabilities."""
    import runpy

    runpy.run_path("script.py", run_name="__main__")


async def refund(order: str, amount: float) -> str:
    """Pay a refund; above 100, only if Ada approves."""
    from wetware.guest.functions import approve

    if amount > 100:
        decision = await approve("ada", f"Refund {amount} for order {order}?", timeout="3 days")
        if not decision:
            return f"refused: {decision.reason}"
    # Version 0 means that the key must not exist, so a turn that is repeated after a crash pays only once.
    await state.commit(expect={f"paid/{order}": 0}, put={f"paid/{order}": str(amount)})  # noqa: F821
    return "paid"


async def report(_item: object) -> None:
    """Sum up all refunds."""
    amounts, after = list[float](), ""
    while page := await state.items("paid/", after):  # noqa: F821
        amounts += [float(item["value"]) for item in page]
        after = page[-1]["key"]
    await state.put("report", f"{len(amounts)} refunds, {sum(amounts):.2f} in total")  # noqa: F821


async def main() -> None:
    """Declare the queues, the function, the schedule and the service."""
    async with wetware.connect() as client:
        prefix = (await client.reached()).store.narrowed("backoffice/")

        uploads = await client.jobs("uploads")
        await uploads.use(transform, max_attempts=3, keep="7 days")

        await client.functions.register(refund, capabilities={"state": prefix})

        reports = await client.jobs("reports")
        await reports.use(report, max_attempts=3, keep="30 days", capabilities={"state": prefix})
        await reports.schedule("nightly", cron="0 3 * * *")

        api = await client.service("api")
        await api.run(
            Path(__file__).with_name("api.py"),
            replicas=2,
            max_surge=1,
            serve="127.0.0.1:0",
            capabilities={
                "uploads": uploads,
                "functions": client.functions,
                "state": prefix.narrowed(read_only=True),
            },
        )
        for replica in (await api.ready()).replicas:
            print(replica.address)


if __name__ == "__main__":
    asyncio.run(main())
