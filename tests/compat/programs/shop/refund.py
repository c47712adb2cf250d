"""A durable function."""


async def refund(amount):
    return -amount
