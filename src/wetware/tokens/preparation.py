"""Loads the packages of the built-in templates in the background, so that no first sandbox waits for them."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.kept.node.ledger import Record
from wetware.sandbox.session.launcher import Origin
from wetware.tokens.templates import E2B_HOME, E2B_TEMPLATES

if TYPE_CHECKING:
    from wetware.kept.extension import KeptExtension
    from wetware.tokens.registry import Registry

__all__ = ["prepare_templates"]

MIN_NODE_MEMORY_BYTES: Final = 2 << 30
"""On a smaller node, packages that no client may ever ask for would crowd out its work."""
LULL_SECONDS: Final = 2.0
"""Preparing takes a core for seconds, which the clients that return to a restarted gateway need first."""
MAX_DELAY_SECONDS: Final = 30.0
"""Steady traffic has no lull."""

_log: Final = logging.getLogger("wetware.gateway")


async def prepare_templates(registry: Registry, kept: KeptExtension, account: str) -> None:
    """Start and end a process from each template with extras. All accounts share what that loads."""
    if kept.gate().executor.memory.allowed < MIN_NODE_MEMORY_BYTES:
        return
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(MAX_DELAY_SECONDS):
            await kept.gate().wait_for_lull(LULL_SECONDS)
    for name in E2B_TEMPLATES:
        try:
            template = await registry.template(account, name)
            if template.extras and not template.sandbox.dirs:  # it would lock a volume
                record = Record(template=name, env={"HOME": E2B_HOME}, created=0.0)
                (running, _), _ = await kept.keeper().launcher.launch(account, record, Origin())
                await running.close()
        except WetwareError as error:  # its first sandbox loads them, or gets the error
            _log.info("cannot prepare the template %s: %s", name, error)
