"""The durable function of the back office. `app.toml` grants it the capability `state`."""

from wetware.guest.functions import approve


async def refund(order: str, amount: float) -> str:
    """Pay a refund; above 100, only if Ada approves."""
    if amount > 100:
        decision = await approve("ada", f"Refund {amount} for order {order}?", timeout="3 days")
        if not decision:
            return f"refused: {decision.reason}"
    # Version 0 means that the key must not exist, so a turn that is repeated after a crash pays only once.
    await state.commit(expect={f"paid/{order}": 0}, put={f"paid/{order}": str(amount)})  # noqa: F821
    return "paid"
