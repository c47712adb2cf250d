"""A client of the back office: `python backoffice_client.py NAME CUSTOMER API…`.

It runs an agent's code and uploads files until SIGTERM, and writes a JSON line before and after each request.
SIGUSR1 makes its next step a burst, and SIGUSR2 gives its next steps too little time.
"""

import asyncio
import contextlib
import http.client
import itertools
import json
import random
import signal
import sys
import time

from agent import sandbox_for

import wetware

SCRIPT = "open('output.csv', 'w').write(open('input.csv').read().upper())"
BURST_SIZE = 200
IMPATIENT_STEPS = 10
CALLS = """
import asyncio
from wetware.errors import OutcomeUnknownError

async def outcome(call):
    try:
        return ["acknowledged", await call]
    except OutcomeUnknownError as error:
        return ["unknown", repr(error)]
    except Exception as error:
        return ["refused", repr(error)]

await asyncio.gather(*map(outcome, [{}]))
"""


def tell(event, **facts):
    print(json.dumps({"event": event, "time": time.strftime("%X"), **facts}), flush=True)


def request(addresses, method, path, content=None):
    """Return the status and the text from the first replica that responds, as a load balancer would."""
    body = None if content is None else json.dumps(content)
    for address in addresses:
        connection = http.client.HTTPConnection(address, timeout=20)
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request(method, path, body)
            response = connection.getresponse()
            return response.status, response.read().decode()
    return 502, "no replica has responded"


class Agent:
    def __init__(self, name, box, addresses):
        self._box = box
        self._addresses = addresses
        self._chance = random.Random(name)
        self._tags = (f"{name}-{number}" for number in itertools.count())
        self._wants_burst = False
        self._impatient_steps = 0
        self._is_stopping = False

    async def run(self):
        loop = asyncio.get_running_loop()
        loop.add_signal_handler(signal.SIGUSR1, setattr, self, "_wants_burst", True)
        loop.add_signal_handler(signal.SIGUSR2, setattr, self, "_impatient_steps", IMPATIENT_STEPS)
        loop.add_signal_handler(signal.SIGTERM, setattr, self, "_is_stopping", True)
        tell("started")
        await self._request_refund()
        await self._upload()
        while not self._is_stopping:
            if self._wants_burst:
                self._wants_burst = False
                await self._note(BURST_SIZE)
            [step] = self._chance.choices([self._note, self._request_refund, self._upload], [94, 3, 3])
            await step()
            await asyncio.sleep(self._chance.uniform(0, 2))

    async def _note(self, count=1):
        tags = itertools.islice(self._tags, count)
        await self._call({tag: f"customer.note({tag!r})" for tag in tags})

    async def _request_refund(self):
        tag = next(self._tags)
        await self._call({tag: f"customer.request_refund({self._chance.randint(1, 150)}, {tag!r})"})

    async def _call(self, calls):
        """Run calls in the sandbox, all at once. `calls` has their code by tag."""
        timeout = None  # only a step without a limit can show that a call hangs
        if self._impatient_steps:
            self._impatient_steps -= 1
            timeout = self._chance.uniform(0.002, 0.03)
        tell("begin", tags=list(calls), kind="call")
        began = time.monotonic()
        code = CALLS.format(", ".join(calls.values()))
        result = await self._box.run(code, timeout=timeout or "1h")
        if result.ok:
            outcomes = result.value
        else:
            assert timeout, (result.reason, result.stderr)
            outcomes = [["unknown", "timed out"]] * len(calls)
        tell("end", outcomes=dict(zip(calls, outcomes, strict=True)), seconds=time.monotonic() - began)

    async def _upload(self):
        tag = next(self._tags)
        tell("begin", tags=[tag], kind="upload")
        began = time.monotonic()
        addresses = self._chance.sample(self._addresses, len(self._addresses))
        upload = {"csv": tag, "script": SCRIPT}
        status, text = await asyncio.to_thread(request, addresses, "PUT", f"/uploads/{tag}", upload)
        outcome = "acknowledged" if status == 202 else "unknown"
        tell("end", outcomes={tag: [outcome, f"{status} {text}"]}, seconds=time.monotonic() - began)


async def main(name, customer, *addresses):
    async with wetware.connect(timeout=120) as client, sandbox_for(client, customer) as box:
        await Agent(name, box, addresses).run()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
