"""Suspends a durable function for each kind of wait, with the API of format 5; prints the reply addresses.

python write_waiting.py
"""

import asyncio
import json

import wetware

ANSWER = """
async def delivery(item):
    print("ordered")
    return [item, await expect("the delivery")]
"""
TIMER = """
async def reminder():
    import asyncio, time
    started = time.time()
    overdue = asyncio.ensure_future(asyncio.sleep(86400, "a day"))
    await sleep("3 days")
    return [await overdue, time.time() - started >= 3 * 86400]
"""
CAPABILITIES = """
async def checkout():
    await state.put("step", "before")
    word = await expect("a word")
    before = (await state.get("step"))["value"]
    await state.put("step", word)
    await mails.add({"receipt": word})
    await functions.start("double", 21, name="doubled")
    return before.decode()
"""


async def main() -> None:
    async with wetware.connect() as client:
        functions, mails = client.functions, await client.jobs("mails")
        await mails.use("item.upper()")
        await functions.register("async def double(n): return 2 * n")
        state = (await client.reached()).store.narrowed("shop/")
        given = {"state": state, "mails": mails, "functions": functions}
        await functions.start(ANSWER, "tea", name="answer")
        await functions.start(TIMER, name="timer")
        await functions.start(CAPABILITIES, name="capabilities", capabilities=given)
        while True:
            states = [each async for each in functions.states()]
            assert all(each.reason is None for each in states), states
            # A function that has not started yet is waiting too, but for neither an answer nor a timer.
            if sum(each.state == "waiting" and bool(each.asks or each.until) for each in states) == 3:
                break
            await asyncio.sleep(0.1)
        print(json.dumps({each.name: address for each in states for address in each.asks or ()}))


asyncio.run(main())
