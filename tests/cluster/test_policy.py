"""The login policy: which accounts may log in, and their grants and limits."""

import pytest

from wetware.cluster.core.policy import AccountLimits, Grant, LoginDeniedError, Policy
from wetware.cluster.keys.identity import NodeKey
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.errors import LocalError
from wetware.features import grant_names

A, B, C = (NodeKey(bytes([n]) * 32).peer for n in (1, 2, 3))


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("leash = { mail = {} }", "unknown key 'mail': valid keys are blobs"),
        ("leash = { http = { must = 1 } }", "unknown key 'must': valid keys are ask"),
        ("leash = { http = 1 }", "must be a table"),
        ('name = ""', "use a unique, non-empty string"),
    ],
)
def test_invalid_names_and_leashes_are_rejected(text, problem):
    with pytest.raises(LocalError, match=problem):
        Policy.parse(f"[accounts.{ephemeral_key().peer}]\n{text}")


def test_policy_identifies_an_account_by_its_name_or_its_peer_id():
    ada, bob = ephemeral_key().peer, ephemeral_key().peer
    policy = Policy.parse(f'[login]\npolicy = "allow"\ngrant = "all"\n[accounts.{ada}]\nname = "ada"')
    assert [policy.has_name(who, "ada") for who in (ada, bob)] == [True, False]
    assert policy.has_name(bob, str(bob))
    assert Policy.allow_all().has_name(bob, "ada")
    assert [Policy.allow_all().has_name(who, str(ada)) for who in (ada, bob)] == [True, False]


def test_policy_that_admits_only_listed_accounts_rejects_all_others():
    policy = Policy.parse(f"""
        [login]
        policy = "only"
        grant = ["view"]
        [accounts."{A}"]
        grant = ["view", "exec", "my-extra"]
        [accounts."{B}"]
    """)
    assert {"view", "exec", "my-extra"} <= policy.decide(A).names
    assert "capStore" not in policy.decide(A)
    assert policy.decide(B) == Grant(frozenset({"view"}))
    with pytest.raises(LoginDeniedError, match=str(C)):
        policy.decide(C)


def test_policy_in_allow_mode_admits_every_account_that_is_not_denied():
    policy = Policy.parse(f"""
        [login]
        policy = "allow"
        grant = "all"
        [accounts."{A}"]
        deny = true
        [accounts."{B}"]
        grant = []
    """)
    assert "anything" in policy.decide(C)
    assert policy.decide(B) == Grant()
    with pytest.raises(LoginDeniedError):
        policy.decide(A)
    assert "exec" in Policy.allow_all().decide(A)
    assert "exec" in Policy.only([A], Grant(frozenset({"exec"}))).decide(A)


def test_default_is_to_deny_and_grant_nothing():
    for text in ("", "[login]", f'[accounts."{A}"]\ngrant = "all"'):
        with pytest.raises(LoginDeniedError):
            Policy.parse(text).decide(A)
    assert Policy.parse('[login]\npolicy = "allow"').decide(A) == Grant()
    with pytest.raises(LoginDeniedError):
        Policy().decide(A)


def test_denied_account_cannot_log_in_even_if_it_has_grants():
    policy = Policy.parse(f'[login]\npolicy = "deny"\ngrant = "all"\n[accounts."{A}"]\ngrant = "all"')
    with pytest.raises(LoginDeniedError):
        policy.decide(A)
    policy = Policy.parse(f'[login]\npolicy = "allow"\n[accounts."{A}"]\ngrant = "all"\ndeny = true')
    with pytest.raises(LoginDeniedError):
        policy.decide(A)


def test_limits_of_an_account_take_precedence_over_the_login_section_and_the_defaults():
    """An account's own limits take precedence over those of [login], and those over the defaults."""
    policy = Policy.parse(f"""
        [login]
        policy = "allow"
        limits = {{ processes = 20, deadline = 1.5 }}
        [accounts."{A}"]
        limits = {{ memory = 1_073_741_824, deadline = 3600, processes = 0 }}
        [accounts."{B}"]
        grant = "all"
    """)
    assert policy.decide(A).limits == AccountLimits(processes=0, memory=1 << 30, deadline=3600)
    assert policy.decide(B).limits == AccountLimits(processes=20, deadline=1.5)
    assert policy.decide(B).everything
    assert policy.decide(C).limits == policy.decide(B).limits
    unsaid = Policy.parse('[login]\npolicy = "allow"').decide(A).limits
    assert unsaid.processes == 1000
    assert Policy.allow_all().decide(A).limits.processes is None


def test_policy_can_set_a_store_limit_for_each_key_prefix():
    policy = Policy.parse(f"""
        [login]
        policy = "allow"
        limits = {{ store = "64MiB", "store:logs/" = 1000 }}
        [accounts."{A}"]
        limits = {{ store = "1MiB", "store:a:b/" = 5 }}
    """)
    assert policy.decide(A).limits.store == {"": 1 << 20, "logs/": 1000, "a:b/": 5}
    assert policy.decide(B).limits.store == {"": 64 << 20, "logs/": 1000}
    assert policy.decide(B).limits.processes == 1000
    with pytest.raises(LocalError, match="store:x must be a size"):
        Policy.parse('[login]\nlimits = { "store:x" = 1.5 }')


@pytest.mark.parametrize(
    "text",
    [
        "nonsense",
        "[logins]",
        '[login]\npolicy = "allow-all"',
        "[login]\npolicy = true",
        "[login]\nallow = true",
        '[login]\ngrant = "view"',
        "[login]\ngrant = [1]",
        '[login]\ngrant = [""]',
        '[login]\ngrant = ["view", "all"]',
        "login = 1",
        "accounts = []",
        '[accounts."12D3KooW"]',
        f'[accounts."{A}"]\ngrants = []',
        f'[accounts."{A}"]\ndeny = "yes"',
        f'[accounts]\n"{A}" = 1',
        "[login]\nlimits = 1",
        "[login]\nlimits = { fuel = 1 }",
        '[login]\nlimits = { memory = "64 elephants" }',
        '[login]\nlimits = { processes = "64MiB" }',
        '[login]\nlimits = { cpu = "64MiB" }',
        "[login]\nlimits = { memory = -1 }",
        "[login]\nlimits = { memory = 1.5 }",
        "[login]\nlimits = { processes = true }",
        "[login]\nlimits = { deadline = inf }",
        "[login]\nlimits = { cpu = nan }",
        "[login]\nlimits = { cpu = true }",
        f'[accounts."{A}"]\nlimits = {{ deadline = -1 }}',
        "a = " + "[" * 5000,
    ],
)
def test_invalid_policy_is_rejected(text):
    with pytest.raises(LocalError):
        Policy.parse(text)


def test_unknown_grant_name_is_rejected_with_a_suggestion():
    """`ww start` knows all grant names. Python programs may define others."""
    text = '[login]\ngrant = ["veiw", "exec", "volume:kept", "volume:", "exce"]'
    with pytest.raises(
        LocalError, match=r"'veiw' .did you mean 'view'..*'volume:'.*'exce' .did you mean 'exec'"
    ):
        Policy.parse(text, grants=grant_names())
    assert "veiw" in Policy.parse(text).default
    assert "volume:x" in Policy.parse('[login]\ngrant = ["volume:x"]', grants=grant_names()).default


def test_all_known_grant_names_are_accepted():
    names = [f"{name}kept" if name.endswith(":") else name for name in grant_names()]
    assert Policy.parse(f"[login]\ngrant = {names}", grants=grant_names()).default.names == set(names)


def test_limits_accept_sizes_and_durations_with_units():
    limits = Policy.parse(
        '[login]\nlimits = { memory = "64MiB", deadline = "1m30s", output = 5 }'
    ).default.limits
    assert (limits.memory, limits.deadline, limits.output) == (64 << 20, 90.0, 5)
