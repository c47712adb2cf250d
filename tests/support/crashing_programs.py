"""Ordinary durable functions without `checkpoint()`, and the worker that records their effects.

Each function returns the effects that it believes it has had.
"""

import asyncio
import textwrap
from collections import defaultdict

from waiting import until

import wetware

PRELUDE = """
import asyncio, datetime, random, secrets, sqlite3, time, urllib.request, uuid

def post(path, body="", timeout=60):
    return urllib.request.urlopen(f"http://{HOST}{path}", body.encode(), timeout).read().decode()

async def case(me, host):
    global HOST
    HOST = host
"""


def passing(value, before=""):
    return f"{before}\nvalue = {value}\nawait app.effect(me, value)\nawait app.gate(me)\nreturn [value]"


REFUND = """
try:
    {}
except {}:
    {}
    return ["refund"]
await app.effect(me, "ship")
return ["ship"]"""
IN_FLIGHT = 'await app.effect_and_gate(me, "refund")'

PROGRAMS = {
    "uuid4": passing("str(uuid.uuid4())"),
    "now": passing("datetime.datetime.now().isoformat()"),
    "random": passing("f'{random.random()} {secrets.token_hex(4)}'"),
    "in_flight": passing("f'{uuid.uuid4()} {time.time()}'").replace("app.effect", "app.effect_and_gate"),
    "later_turn": passing("f'{uuid.uuid4()} {time.monotonic()} {random.random()}'", "await sleep(1.1)"),
    "seeded": passing("str(random.random() == random.Random(7).random())", "random.seed(7); await sleep(1.1)")
    + " if value == 'True' else None",
    "wait_for": REFUND.format(
        "async with asyncio.timeout(0.5): await app.slow(me, 0.2); await app.slow(me, 600)",
        "TimeoutError",
        'await app.effect(me, "refund"); await app.gate(me)',
    ),
    "wait_for_in_flight": "async def reserve(): await app.slow(me, 0.5); await asyncio.sleep(0.4)"
    + REFUND.format("await asyncio.wait_for(reserve(), 0.7)", "TimeoutError", IN_FLIGHT),
    "race": """
made = []
async def one(n):
    await app.slow(me, 0.05 * (5 - n)); await asyncio.sleep(0.02 * n)
    made.append(value := f"{n} {len(made)} {uuid.uuid4()} {time.time()}")
    await app.effect(me, value)
await asyncio.gather(*map(one, range(5))); await app.gate(me)
return made""",
    "post": "value = post('/charge?' + me, 'x')\nawait app.gate(me)\nreturn [value]",
    "post_uuid": "value = post('/charge?' + me, str(uuid.uuid4()))\nawait app.gate(me)\nreturn [value]",
    "post_timeout": REFUND.format("post('/slow?' + me, timeout=0.3)", "OSError", IN_FLIGHT),
    "post_async": """
reader, writer = await asyncio.open_connection(*host.split(":"))
writer.write(f"POST /charge?{me} HTTP/1.1\\r\\nHost: x\\r\\nConnection: close\\r\\n\\r\\n".encode())
value = (await reader.read()).decode().rpartition("\\n")[2]; writer.close()
await app.gate(me); return [value]""",
    "answer": """
reply = expect("go"); await app.effect(me, "asked"); await app.answer(reply.address)
value = f"{await reply} {time.time()}"
await app.effect(me, value); await app.gate(me); return ["asked", value]""",
    "cancelled": """
made = [post('/charge?' + me), str(uuid.uuid4())]
await app.effect(me, made[1])
try:
    await app.gate(me); await sleep("1h")
except asyncio.CancelledError:
    await app.effect(me, "undo " + made[1])
    return [*made, "undo " + made[1]]""",
    "sqlite": passing(
        """str(sqlite3.connect(":memory:").execute("select random(), julianday('now')").fetchall())"""
    ),
    "retrying": passing("str(uuid.uuid4())").replace("app.effect", "retrying(app).effect"),
    "polling": passing(
        "f'{polls} {time.time()}'", "polls, end = 0, time.time() + 0.3\nwhile time.time() < end: polls += 1"
    ),
    "never_idle": passing(
        "f'{spins} {uuid.uuid4()}'",
        "spins, call = 0, asyncio.create_task(app.slow(me, 0.05))\n"
        "while not call.done(): spins += 1; await asyncio.sleep(0)",
    ),
    "sets_of_tasks": passing(
        "str([[each.result() for each in done], [await each for each in asyncio.as_completed(others)]])",
        "junk = [[] for _ in range(id(object()) % 7)]\n"
        "done, _ = await asyncio.wait([asyncio.create_task(asyncio.sleep(0, n)) for n in range(20)])\n"
        "others = [asyncio.sleep(0, n) for n in range(20)]",
    ),
}


def source_of(body):
    return PRELUDE + textwrap.indent(body, "    ")


class Shop:
    """Has one effect for each idempotency key. `gate` and `slow` wait only until `opened` is set."""

    def __init__(self):
        self.effects, self.keys = defaultdict(list), set()
        self.at_gate, self.opened = set(), asyncio.Event()
        self.functions = None

    async def effect(self, me, value):
        if (key := wetware.idempotency_key()) not in self.keys:
            self.keys.add(key)
            self.effects[me].append(value)

    async def gate(self, me):
        self.at_gate.add(me)
        await self.opened.wait()

    async def effect_and_gate(self, me, value):
        await self.effect(me, value)
        await self.gate(me)

    async def slow(self, _me, seconds):
        if not self.opened.is_set():
            await asyncio.sleep(seconds)

    async def answer(self, address):
        await self.functions.answer(address, "yes")

    async def _charge(self, request):
        effects = self.effects[request.target.partition("?")[2]]
        effects.append(f"charge {len(effects) + 1}")
        return effects[-1]

    async def _slow_page(self, request):
        if (me := request.target.partition("?")[2]) in self.keys:
            self.effects[me].append("an abandoned request was sent again")
        self.keys.add(me)
        await self.slow("", 600)
        return "ok"

    def _pages(self):
        return {f"/charge?{name}": self._charge for name in PROGRAMS} | {
            "/slow?post_timeout": self._slow_page
        }


async def check_programs(functions, shop, host, names, crash, crashes=2, seconds=60):
    """Run programs up to their gates, `crash` there, and compare their results with their effects."""
    shop.functions = functions

    async def all_are_at_their_gates():
        for name in set(names) - shop.at_gate:
            assert (result := await functions.result(name)) is None, (name, result.reason, result.stderr)
        return shop.at_gate >= set(names)

    for name in names:
        granted = {"app": "cluster/app"}
        await functions.start(
            source_of(PROGRAMS[name]), name, host, name=name, capabilities=granted, network=True
        )
    for left in reversed(range(crashes)):
        await until(all_are_at_their_gates, seconds=seconds)
        shop.at_gate.clear()
        await crash()
        if not left and "cancelled" in names:
            await functions.cancel("cancelled")
    await until(lambda: shop.at_gate >= set(names) - {"cancelled"}, seconds=seconds)
    shop.opened.set()
    for name in names:
        result = await functions.wait(name)
        assert (result.value, result.stderr) == (shop.effects[name], ""), (name, result.reason)
        assert [each for each in (await functions.details(name)).history if each.kind == "warning"] == []
