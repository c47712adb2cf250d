"""The durable function of the back office. `app.toml` grants it the capabilities `bank` and `customers`."""
# ruff: noqa: F821

from wetware.guest.functions import approve, retrying


async def refund(customer: str, number: int, amount: int, reason: str, needs_approval: bool) -> str:
    """Pay a refund, if necessary after Ada's approval, and record the outcome."""
    outcome = "paid"
    if needs_approval:
        decision = await approve("ada", f"Refund {amount} to {customer}? {reason}", timeout="3 days")
        if not decision:
            outcome = f"refused: {decision.reason}"
    if outcome == "paid":
        await retrying(bank, max_attempts=10, backoff="5s").pay(customer, number, amount)
    await retrying(customers, max_attempts=10, backoff="5s").settle(customer, number, outcome)
    return outcome
