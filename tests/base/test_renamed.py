"""Former keyword names keep working, and one page lists them."""

import inspect
import re
from pathlib import Path

import pytest

import wetware
from wetware.base.renamed import renamed_keywords
from wetware.client import failover
from wetware.cluster.core.policy import Policy
from wetware.errors import LocalError

ROOT = Path(__file__).parents[2]
DECORATOR = r"(?m)^\s*@renamed_(?:keywords|settings)\(([^)]*)\)"


@renamed_keywords(tries="max_attempts")
def plain(item, *, max_attempts=1):
    return item, max_attempts


@renamed_keywords(tries="max_attempts")
async def coroutine(*, max_attempts=1):
    return max_attempts


def test_old_and_new_keyword_names_set_the_same_parameter():
    assert [plain("a"), plain("a", tries=2), plain("a", max_attempts=3)] == [("a", 1), ("a", 2), ("a", 3)]


async def test_coroutine_function_with_a_renamed_keyword_is_still_a_coroutine_function():
    assert inspect.iscoroutinefunction(coroutine)
    assert await coroutine(tries=2) == 2


def test_passing_both_the_old_and_the_new_keyword_is_an_error():
    with pytest.raises(LocalError, match="both 'max_attempts' and its former name 'tries' are given"):
        plain("a", tries=2, max_attempts=2)


def test_call_number_is_an_alias_of_idempotency_key():
    assert wetware.call_number is wetware.idempotency_key


def test_failover_classes_keep_their_former_names():
    assert wetware.Roaming is wetware.FailoverSpawner
    assert failover.Seen is failover.RemoteCluster


@pytest.mark.parametrize("name", ["most", "max_calls"])
def test_policy_accepts_either_the_old_or_the_new_name_of_a_leash_rule(name):
    policy = Policy.parse(f"[login.leash.http]\n{name} = 5")
    assert list(policy.default.leashes["http"].values()) == [5]


def test_policy_is_rejected_if_it_sets_a_leash_rule_under_both_its_old_and_its_new_name():
    with pytest.raises(LocalError, match="use only 'max_calls'"):
        Policy.parse("[login.leash.http]\nmost = 5\nmax_calls = 6")


@pytest.mark.slow
def test_documentation_lists_every_renamed_keyword():
    used = {
        pair
        for path in (ROOT / "src").rglob("*.py")
        for arguments in re.findall(DECORATOR, path.read_text())
        for pair in re.findall(r'(\w+)="(\w+)"', arguments)
    }
    page = (ROOT / "docs" / "reference/renamed.md").read_text()
    assert ("most", "max_calls") in used
    assert [(old, new) for old, new in sorted(used) if f"| `{new}` | `{old}` |" not in page] == []
