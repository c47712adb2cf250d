"""Selects the integration suite (`pytest --integration`): each slow test once, with one seed.

1. A test marked `slow` is selected, unless it is marked `nightly`.
2. Of the cases that differ only in a seed parameter, the first is selected.
3. Of a test's cases that are marked `one_case`, the first is selected.
"""

__all__ = ["SEED_PARAMETERS", "split_integration"]

SEED_PARAMETERS = frozenset({"seed", "first", "first_seed"})
"""Parameter names that hold a seed, or the first of a range of seeds."""


def split_integration(items):
    """Return the collected tests that belong to the integration suite, and all others."""
    selected, others, seen = [], [], set()
    for item in items:
        is_candidate = item.get_closest_marker("slow") and not item.get_closest_marker("nightly")
        if is_candidate and (group := _group_of(item)) not in seen:
            seen.add(group)
            selected.append(item)
        else:
            others.append(item)
    return selected, others


def _group_of(item):
    """Return a key that is equal for cases of which only one runs."""
    callspec = getattr(item, "callspec", None)
    if callspec is None:
        return item.nodeid
    test = (item.parent.nodeid, item.originalname)
    if item.get_closest_marker("one_case"):
        return test
    if SEED_PARAMETERS.isdisjoint(callspec.params):
        return item.nodeid
    # Values need not be hashable, and `callspec.indices` numbers whole cases rather than each parameter.
    return test, repr([pair for pair in callspec.params.items() if pair[0] not in SEED_PARAMETERS])
