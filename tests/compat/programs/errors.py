"""Prints how a client sees the refusals of the node whose address is its argument."""

import asyncio
import json
import sys

import wetware
from wetware.capnp import FailedError, OverloadedError
from wetware.kept.records import ID_LENGTH, NoSandboxError

LARGE = b'(module (memory (export "memory") 64) (func (export "_start")))'


async def main():
    messages = []
    async with wetware.connect([sys.argv[1]]) as client:
        node = await client.reached()
        for kind, call in (
            (FailedError, lambda: node.spawn(b"\0asm broken")),
            (OverloadedError, lambda: node.spawn(LARGE, limits=wetware.Limits(memory="1MiB"))),
            (NoSandboxError, node.sandboxes["a" * ID_LENGTH].info),
            (wetware.NotRunnableError, lambda: node.prepare(imports=["absent"], isolation="shared")),
        ):
            try:
                await call()
            except kind as error:
                messages.append(str(error))
    print(json.dumps(messages))


asyncio.run(main())
