"""Any text is a key, and two classes of one name do not share their keys by accident."""

import asyncio
import importlib
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware.errors import LocalError, RemoteError
from wetware.guest import keyed

pytestmark = PYTHON_GUESTS

KEYS = [
    "山田\u3000太郎",
    "Jean\xa0Paul",
    "\u0639\u0644\u06cc\u200c\u0631\u0636\u0627",
    "\U0001f469\u200d\U0001f4bb",
    "a\u2028\u202eb",
    "\ufeff\ue000\uffff",
    "\U0010ffff",
    "\U0010ffff/a",
]
COUNTER = """
import sys

class Counter:
    count = 0 if sys.platform != "wasi" else {}

    def add(self):
        self.count += {}
        return self.count
"""


class User:
    def greet(self, other):
        keyed.send(keyed.actor(other).hear, keyed.key(), name=other)

    def hear(self, sender):
        keyed.emit([sender, keyed.key()])


@pytest.mark.slow
async def test_any_text_is_a_key_and_the_name_of_a_message(node):
    users = await node.actors.register(User)
    for key in KEYS:
        await users[key].greet(f"{key}!")
        async for _, event in users[f"{key}!"].events():
            assert event == [key, f"{key}!"]
            break
    listed = [each.key async for each in users.keys()]  # noqa: SIM118 - not a mapping
    assert listed == sorted([*KEYS, *(f"{key}!" for key in KEYS)])
    await users.remove(purge=True)
    assert await node.actors.classes() == []


@pytest.fixture
def counters(tmp_path, monkeypatch):
    """Provide classes of one name from three modules. The last cannot start."""
    modules = {"likes": (0, 1), "billing": (0, 100), "broken": ("1 // 0", 0)}
    for name, values in modules.items():
        (tmp_path / f"{name}.py").write_text(COUNTER.format(*values))
    monkeypatch.syspath_prepend(tmp_path)
    yield [importlib.import_module(name).Counter for name in modules]
    for name in modules:
        del sys.modules[name]


async def test_namesake_is_refused_unless_it_has_a_name(node, counters):
    likes, billing, _ = counters
    assert await (await node.actors.register(likes))["ada"].add() == 1
    with pytest.raises(LocalError, match=r"billing\.Counter.*the keys of likes\.Counter.*name='Counter'"):
        await node.actors.register(billing)
    assert await (await node.actors.register(billing, name="Bills"))["ada"].add() == 100
    with pytest.raises(LocalError, match=r"actors\['Bills'\]"):
        node.actors[billing]
    await node.actors.register(likes)
    assert await node.actors[likes]["ada"].add() == 2


@pytest.mark.slow
async def test_name_belongs_to_the_last_class_that_has_started_under_it(node, counters):
    likes, billing, broken = counters
    with pytest.raises(RemoteError):
        await node.actors.register(broken)
    outcomes = await asyncio.gather(*map(node.actors.register, (likes, billing)), return_exceptions=True)
    assert [isinstance(each, LocalError) for each in outcomes] == [False, True]
    await node.actors[likes]["ada"].add()
    await node.actors.register(billing, name="Counter")
    assert await (await node.actors.register(billing))["ada"].add() == 101
    with pytest.raises(LocalError, match="would take the keys"):
        await node.actors.register(likes)
