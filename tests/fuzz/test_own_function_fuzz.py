"""Fuzzes the calls of components' own functions, with generated types.

Valid values must pass unchanged. Mutated ones, and memory that a guest has forged, must end in a result, a
refusal or a trap: never in an internal error or a crash.
"""

import math
import random
import struct

import pytest
from isolated_node import BOTH_WAYS, NODES
from typed_components import mirror, named

from wetware import NotRunnableError
from wetware.errors import BrokenError, RemoteError
from wetware.wasm.unsafe.reflection import _PLAIN_KINDS

pytestmark = [pytest.mark.slow, pytest.mark.search]

COMPOUND = ("list", "record", "tuple", "variant", "option", "result")
STRANGERS = [None, True, -1, 256, 1 << 64, 1 << 2000, 0.5, 1e300, math.inf, "", "a", "\ud800", b"x", [], [[]]]
STRANGERS += [{}, {1: 2}, {"tag": []}, {"tag": "ok"}, {"tag": "n0", "value": {}}, {"n0": None}, ["n0", "n0"]]
WORDS = [0, 0, 1, 1, 2, 3, 255, 1024, 1032, 1040, 1064, 0xD800, 60_000, 65_536, 1 << 31, (1 << 32) - 1]


def random_type(rng, definitions, depth=0):
    """Return the text of a type, and a function that makes values of it."""
    kind = rng.choice(COMPOUND if rng.random() < 0.6 - depth / 5 else _PLAIN_KINDS)
    if kind == "flags" or (kind in COMPOUND and depth > 3):  # a list cannot hold flags
        kind = "enum"
    count = {"list": 1, "option": 1, "result": 2}.get(kind) or rng.randint(1, 3)
    parts = [random_type(rng, definitions, depth + 1) for _ in range(count * (kind in COMPOUND))]
    texts, makers, names = (
        [text for text, _ in parts],
        [make for _, make in parts],
        [f"n{n}" for n in range(count)],
    )

    def define(items):
        definitions.append(named(name := f"t{len(definitions)}", f"({kind} {' '.join(items)})"))
        return f"${name}"

    def tagged(tags):
        at = rng.randrange(count)
        return {"tag": tags[at], "value": makers[at]()}

    match kind:
        case "list":
            collect = bytes if texts == ["u8"] else list
            return f"(list {texts[0]})", lambda: collect(makers[0]() for _ in range(rng.randrange(3)))
        case "option":
            return f"(option {texts[0]})", lambda: rng.choice([None, makers[0]()])
        case "tuple":
            return f"(tuple {' '.join(texts)})", lambda: [make() for make in makers]
        case "result":
            return f"(result {texts[0]} (error {texts[1]}))", lambda: tagged(["ok", "err"])
        case "record":
            text = define(map('(field "{}" {})'.format, names, texts))
            return text, lambda: {name: make() for name, make in zip(names, makers, strict=True)}
        case "variant":
            return define(map('(case "{}" {})'.format, names, texts)), lambda: tagged(names)
        case "enum":
            return define(map('"{}"'.format, names)), lambda: rng.choice(names)
    return kind, lambda: rng.choice(edge_values(kind))


def edge_values(kind):
    if kind[0] in "us" and kind[1:].isdigit():
        lowest = -(kind[0] == "s") << int(kind[1:]) - 1
        return [lowest, 0, lowest + (1 << int(kind[1:])) - 1]
    floats = [0.0, -1.5, math.inf, 2.0**127]
    texts = {"char": ["\0", "é", "\U0010ffff"], "string": ["", "\0é\U0010ffff", "$bytes"]}
    return {"bool": [False, True], "f32": floats, "f64": floats, **texts}[kind]


def mutated(rng, value):
    if isinstance(value, list | dict) and value and rng.random() < 0.8:
        key, value = rng.choice(list(value) if isinstance(value, dict) else range(len(value))), value.copy()
        value[key] = mutated(rng, value[key])
        return value
    return rng.choice(STRANGERS)


@pytest.mark.guarantee("component-values")
@pytest.mark.parametrize("isolation", BOTH_WAYS)
@pytest.mark.seeds(range(2000), quick=4)
async def test_generated_types_and_values_are_passed_or_refused(isolation, seed):
    rng, definitions, replies = random.Random(seed), [], []
    text, make = random_type(rng, definitions)

    class Peer:
        def echo(self, items):
            return replies.pop() if replies else items

    async def start():
        process = await node.spawn(program, capabilities={"peer": Peer()}, limits={"memory": 16 << 20})
        return await process.capability()

    def valid():
        return (bytes if text == "u8" else list)(make() for _ in range(rng.randint(1, 3)))

    async with NODES[isolation]() as node:
        try:
            program = await node.load(mirror(text, " ".join(definitions)))
        except NotRunnableError as error:
            assert "an option of an option" in str(error)  # noqa: PT017 - most types are accepted
            return
        plugin = await start()
        for _ in range(5):
            assert await plugin.echo(value := valid()) == await plugin.relay(value) == value
        for _ in range(24):
            method, argument = rng.choice(["echo", "relay", "forge", "smuggle"]), valid()
            if method == "echo":
                argument = mutated(rng, argument)
            elif method == "relay":
                replies[:] = [mutated(rng, argument)]
            else:
                words = rng.choices(WORDS, [20, *[1] * (len(WORDS) - 1)], k=40)
                argument = struct.pack("<42I", rng.choice([1032] * 9 + WORDS), rng.choice(WORDS), *words)
            try:
                await getattr(plugin, method)(argument)
            except BrokenError as error:
                assert method != "echo"
                assert "internal error" not in str(error)  # noqa: PT017 - as above
                plugin = await start()
            except TypeError:
                assert method == "echo"
            except RemoteError:
                assert method in ("forge", "smuggle")
