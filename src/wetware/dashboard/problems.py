"""The problems on the first page of `ww ui`: the outcomes of the checks that `ww doctor` runs too."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from typing import TYPE_CHECKING, Final

from wetware.admin.checks import CLUSTER_CHECKS, Itemized, check_work, problem_report, run_check, run_checks

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.admin.checks import Outcome
    from wetware.admin.health import ClusterHealth

__all__ = ["read_cheap_checks", "read_costly_checks", "read_overview"]

_COSTLY_CHECKS: Final = ("blob store", "node connections", "kept sandboxes")
"""These probe the bucket, walk all blobs or sandboxes, or make the nodes dial each other."""
_OUTAGE_CHECKS: Final = ("store", "work")
"""These report an outage. The other checks that it interrupts share one note."""
_VIEWS: Final = {"store": "store", "work": "store", "blob store": "blobs", "kept sandboxes": "sandboxes"}
"""The views to which failed checks link, if not to the nodes."""


async def read_overview(health: ClusterHealth) -> dict[str, object]:
    """Return the problems of the store and of work, the totals, and whether work has stopped.

    Every view waits for this, so it reads no records from the store, which may be down.
    """
    await health.refresh()
    # The two run concurrently, because each waits for the store's status.
    store, work = await asyncio.gather(
        run_check(CLUSTER_CHECKS["store"](health)), run_check(check_work(health, read_store=False))
    )
    defaults: dict[str, object] = {
        "totals": None,
        "lost": [],
        "nodes": len(health.fleet.rows),
        "outage": _outage(work),
    }
    return defaults | _page({"store": store, "work": work})


async def read_cheap_checks(health: ClusterHealth) -> dict[str, object]:
    """Return the problems of the other checks that can be repeated often, and whether work has stopped."""
    await health.refresh()
    names = [name for name in CLUSTER_CHECKS if name not in ("store", *_COSTLY_CHECKS)]
    outcomes = await run_checks(health, names, concurrently=True)
    if not (outage := _outage(outcomes["work"])):
        del outcomes["work"]  # the overview has the same
    return {"outage": outage} | _page(outcomes)


async def read_costly_checks(health: ClusterHealth) -> dict[str, object]:
    """Return the problems of the remaining checks, their `names`, and the `time` at which they began."""
    await health.refresh()
    about = {"names": _COSTLY_CHECKS, "time": time.time()}
    return about | _page(await run_checks(health, _COSTLY_CHECKS, concurrently=True))


def _outage(work: Outcome) -> str:
    return work[1] if work[0] == "wrong" and not isinstance(work, Itemized) else ""


def _page(outcomes: Mapping[str, Outcome]) -> dict[str, object]:
    """Return the `problems`, their `counts` by kind, and the checks' data.

    Checks that could not run are listed as `gaps`, and advice as `notes`.
    """
    gaps: list[str] = []
    interrupted: dict[str, str] = {}
    problems: list[Mapping[str, object]] = []
    counts, notes, data = Counter[str](), list[str](), dict[str, object]()
    for name, outcome in outcomes.items():
        state, found, remedy = outcome
        detail = f"{found}: {remedy}" if remedy else found
        listed: Sequence[Mapping[str, object]] = ()
        if isinstance(outcome, Itemized):
            listed = outcome.problems
            counts.update(outcome.unlisted)
            data |= outcome.data
        elif state == "wrong" and found.startswith("cannot check") and name not in _OUTAGE_CHECKS:
            interrupted[name] = found
        elif state == "wrong":
            listed = [
                problem_report("check", f"The check “{name}” has failed", detail, _VIEWS.get(name, "nodes"))
            ]
        elif state == "missing":
            (gaps if found.startswith("cannot check") else notes).append(f"{name}: {detail}")
        problems += listed
        counts.update(str(each["kind"]) for each in listed)
    if interrupted:
        gaps.append(f"{', '.join(interrupted)}: {next(iter(interrupted.values()))}")
    return {**data, "problems": problems, "counts": counts, "notes": notes, "gaps": gaps}
