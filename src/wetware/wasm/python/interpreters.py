"""The interpreters of one node: the common one, those with native modules, and those that came with states.

Rules that hold here:

1. Each runs on code that checks its accesses to memory: wheels bring that code, and every node can run it.
2. A node that has its operating-system process to itself (`Engine.command`) runs the common one on code
   without the checks, if the cache has that. If not, the node compiles it `LATER` seconds after its first
   Python program, while the processors have nothing else to do; processes that begin after that run on it.
   No process waits for that, and a short-lived node compiles nothing (test: `test_command_node.py`).
"""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict
from contextvars import copy_context
from typing import TYPE_CHECKING, Any, Final, TypeVar

from wetware.errors import WetwareError
from wetware.wasm.component.linkage import ComponentLinkage
from wetware.wasm.image_memory import ImageMemories
from wetware.wasm.loading.compiler import from_elsewhere
from wetware.wasm.python import own_interpreter, runner

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Mapping

    from wetware.wasm.engine import Engine
    from wetware.wasm.loading.compiler import Compiler
    from wetware.wasm.python.runner import Runner
    from wetware.wasm.written_pages import HeldFile

__all__ = ["Interpreters"]

T = TypeVar("T")

SENT: Final = 4
"""Interpreters that came with states, and are kept ready for others."""
LATER: Final = 20.0

_log: Final = logging.getLogger(__name__)


class Interpreters:
    """The interpreters of Python programs, whose memories begin with an image.

    Args:
        engine: the node's engine.
        compiler: the node's compiler.
        replaced: called with the common interpreter when a quicker one has taken its place.
    """

    def __init__(self, engine: Engine, compiler: Compiler, replaced: Callable[[Runner], None]) -> None:
        def tools(*, command: bool) -> tuple[Compiler, ComponentLinkage]:
            other = engine.with_memories(ImageMemories(), command=command)
            return compiler.of(other, unhurried=command), ComponentLinkage(other, engine)

        self._checked = tools(command=False)
        self._unchecked = tools(command=True) if engine.command and compiler.cache is not None else None
        self._replaced = replaced
        self._common: asyncio.Future[Runner] | None = None
        self._quickening: asyncio.Task[None] | None = None
        self._wanted = asyncio.Event()
        self._sent: OrderedDict[str, Runner] = OrderedDict()

    @property
    def progress(self) -> float | None:
        """The part of the compilation that a program waits for that is done; None where that is unknown."""
        return self._checked[0].progress

    async def with_modules(self, libraries: Mapping[str, bytes]) -> Runner:
        """The interpreter with these native modules. Raises as `own_interpreter.obtain`."""
        if libraries:
            return await own_interpreter.obtain(*self._checked, libraries)
        if self._common is None:
            self._common = _own_task(self._obtain())
        try:
            return await asyncio.shield(self._common)
        except asyncio.CancelledError:  # this caller is gone; the interpreter is made all the same
            raise
        except BaseException:
            self._common = None  # the next caller tries again
            raise

    async def _obtain(self) -> Runner:
        if self._unchecked is not None and (found := await runner.ready(*self._unchecked)) is not None:
            return found
        checked = await runner.obtain(*self._checked)
        if self._unchecked is not None:
            self._quickening = _own_task(self._quicken(checked, *self._unchecked))
        return checked

    async def _quicken(self, checked: Runner, compiler: Compiler, linkage: ComponentLinkage) -> None:
        """Compile the common interpreter without checks, and have it take the other one's place (rule 2)."""
        timer = asyncio.get_running_loop().call_later(LATER, self._wanted.set)
        try:
            await self._wanted.wait()
            async with runner.kept_sources(checked.cid) as units:
                if units is None:
                    return
                quick = await runner.compiled(compiler, linkage, checked.cid, checked.parts, units)
        except (WetwareError, OSError) as error:
            _log.warning("Python programs go on with checks of memory, which are slower: %s", error)
            return
        finally:
            timer.cancel()
        self._common = asyncio.get_running_loop().create_future()
        self._common.set_result(quick)
        self._replaced(checked)

    async def quickest(self) -> None:
        """Compile now what would be compiled later, and wait for it."""
        self._wanted.set()
        if self._quickening is not None:
            await asyncio.shield(self._quickening)

    async def sent(self, name: str, component: HeldFile, image: HeldFile) -> Runner:
        """The interpreter that came with a state, named after these files. Raises as `make_runner`."""
        from wetware.wasm.python.sent_interpreter import make_runner

        known = self._sent.get(name)
        if known is None:
            known = self._sent[name] = await make_runner(*self._checked, component, image)
            if len(self._sent) > SENT:
                self._sent.popitem(last=False)
        self._sent.move_to_end(name)
        return known

    async def close(self) -> None:
        """Give up what is being made, and end the compilers."""
        for name in ("_common", "_quickening"):  # in this order: the first one begins the second
            if (task := getattr(self, name)) is not None:
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)
        for tools in (self._checked, self._unchecked):
            if tools is not None:
                await tools[0].close()
        self._sent.clear()
        self._common = self._quickening = None


def _own_task(making: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """A task of the node's own: the limits of a guest or peer whose program came first would stop it."""
    context = copy_context()
    context.run(from_elsewhere.set, False)
    return asyncio.get_running_loop().create_task(making, context=context)
