"""Writes pickles of public objects with one version, or describes them with another. Both print JSON.

    python pickles.py write INTERFACE     the classes and functions of an `interface_v*.json`, every error,
                                          and objects that the API takes or returns
    python pickles.py read FILE           what `write` has printed

`read` imports nothing of wetware itself, like a program that only loads a pickle.
"""

import asyncio
import contextlib
import inspect
import json
import pickle
import pkgutil
import sys
import tempfile
from importlib import import_module
from pathlib import Path

PLAIN = str, bytes, int, float, type(None)
SNIPPET = """
import decimal
open("note", "w").write("text")
print("out")
(decimal.Decimal("1.10"), {1})
"""


def describe(value):
    """Return an object's class, plain attributes and `value`, or the name of a class or function."""
    if inspect.isclass(value) or inspect.isroutine(value):
        return {"is": value.__qualname__}
    facts = {"is a": type(value).__qualname__}
    if isinstance(value, BaseException):
        facts["message"] = str(value)
    for name in dir(value):
        with contextlib.suppress(Exception):  # a property may raise
            if not name.startswith("_") and (name == "value" or isinstance(getattr(value, name), PLAIN)):
                facts[name] = repr(getattr(value, name))
    return facts


def definitions(interface):
    """Yield the classes and functions that an interface lists for the host."""
    for module, names in json.loads(interface.read_text(encoding="utf-8"))["names"].items():
        with contextlib.suppress(ImportError):  # it needs a guest, or an agent framework
            for name in () if module.startswith(("wetware.guest", "wetware.agents.")) else names:
                value = getattr(import_module(module), name)
                is_definition = inspect.isclass(value) or inspect.isfunction(value)
                if is_definition and value.__module__.startswith("wetware."):
                    yield f"{value.__module__}.{value.__qualname__}", value


def errors():
    """Yield each of the host's errors, and an instance of it if a message is enough to make one."""
    import wetware

    for module in pkgutil.walk_packages(wetware.__path__, "wetware.", onerror=lambda _: None):
        if not module.name.startswith("wetware.guest") and not module.name.endswith("__main__"):
            with contextlib.suppress(ImportError):
                import_module(module.name)
    kinds = [wetware.WetwareError]
    for kind in kinds:
        kinds += kind.__subclasses__()
        name = f"{kind.__module__}.{kind.__qualname__}"
        if not kind.__module__.startswith("wetware.guest") and not kind.__name__.startswith("_"):
            yield name, kind
            with contextlib.suppress(TypeError, AttributeError):
                yield f"{name}()", kind("a message")


async def objects():
    """Return objects that the API takes or returns, by a label."""
    import wetware
    from wetware.process import reasons

    found = {
        "directory": wetware.Dir("/tmp"),
        "limits": wetware.Limits.of({"memory": "64MiB", "cpu": 2}),
        "backoff": wetware.Backoff(),
        "exited": reasons.Exited(7),
        "limit": reasons.Limit("memory"),
        "trapped": reasons.Trapped("unreachable", ("inner", "outer")),
    }
    with tempfile.TemporaryDirectory() as data:
        async with wetware.Node(data=data) as node:
            found["cid"] = (await node.load(b'(module (func (export "_start")))')).cid
            found["blob cid"] = await node.blobs.put(b"blob")
            await node.store.put("key", "value")
            found["item"] = await node.store.get("key")
            found["failure"] = await node.run("raise ValueError('a message')")
            async with node.interpreter(typed=True) as python:
                found["typed result"] = await python.run(SNIPPET)
                found["file"] = await python.files.stat("note")
                found["files"] = await python.files.list()
                [found["process"]] = node.ps()
            found["result"] = await node.run(SNIPPET + "[1, 'two']")
            try:
                await node.spawn(b"\0asm, but no module")
            except wetware.WetwareError as error:
                found["raised"] = error
    return found


def stored_form(value):
    """Return an object's pickle, and the part of its description that loading preserves."""
    content, facts = pickle.dumps(value), describe(value)
    loaded = describe(pickle.loads(content))
    return content.hex(), {name: fact for name, fact in facts.items() if loaded.get(name) == fact}


def write(interface):
    """Return the stored forms by label. Classes and errors that cannot be pickled are left out."""
    found = {label: stored_form(value) for label, value in asyncio.run(objects()).items()}
    for label, value in (*definitions(interface), *errors()):
        with contextlib.suppress(pickle.PicklingError, TypeError, AttributeError):
            found[label] = stored_form(value)
    return found


def read(path):
    """Describe what each pickle loads as."""
    found = {}
    for label, (content, _) in json.loads(path.read_text(encoding="utf-8")).items():
        try:
            repr(value := pickle.loads(bytes.fromhex(content)))  # a missing field fails only when it is read
            found[label] = describe(value)
        except Exception as problem:  # noqa: BLE001 - the test lists them all
            found[label] = {"fails": repr(problem)}
    return found


print(json.dumps({"write": write, "read": read}[sys.argv[1]](Path(sys.argv[2])), indent=1))
