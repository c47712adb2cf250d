"""The problems on the first page of `ww ui`: the outcomes of the checks that `ww doctor` runs too."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from wetware.admin.checks import CLUSTER_CHECKS, Itemized, problem_report, run_checks

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.admin.checks import Outcome
    from wetware.admin.health import ClusterHealth

__all__ = ["read_other_checks", "read_overview"]

_OVERVIEW_CHECKS: Final = ("store", "work")
"""Every view waits for these. The others can take a whole timeout, so the page asks for them separately."""
_VIEWS: Final = {"store": "store", "work": "store", "blob store": "blobs", "kept sandboxes": "sandboxes"}
"""The views to which failed checks link, if not to the nodes."""


async def read_overview(health: ClusterHealth) -> dict[str, object]:
    """Return the problems of the store and of work, the totals, and whether work has stopped."""
    await health.refresh()
    # The two run concurrently, because each waits for the store's status.
    outcomes = await run_checks(health, _OVERVIEW_CHECKS, concurrently=True)
    work = outcomes["work"]
    outage = work[1] if work[0] == "wrong" and not isinstance(work, Itemized) else ""
    return {"totals": None, "lost": [], "nodes": len(health.fleet.rows), "outage": outage} | _page(outcomes)


async def read_other_checks(health: ClusterHealth) -> dict[str, object]:
    """Return the problems that `read_overview` leaves out."""
    await health.refresh()
    names = [name for name in CLUSTER_CHECKS if name not in _OVERVIEW_CHECKS]
    return _page(await run_checks(health, names, concurrently=True))


def _page(outcomes: Mapping[str, Outcome]) -> dict[str, object]:
    """Return the `problems`, their `counts` by kind, the `notes` of other outcomes, and the checks' data."""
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
        elif state == "wrong":
            listed = [
                problem_report("check", f"The check “{name}” has failed", detail, _VIEWS.get(name, "nodes"))
            ]
        elif state == "missing":
            notes.append(f"{name}: {detail}")
        problems += listed
        counts.update(str(each["kind"]) for each in listed)
    return {**data, "problems": problems, "counts": counts, "notes": notes}
