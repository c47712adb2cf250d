"""An approver reads arguments by the names of their parameters, and no call can hide them."""

import datetime as dt
from functools import partial, wraps

import pytest

from wetware import exported, leash
from wetware.base.values import plain_data
from wetware.capnp.client import hook_of
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES


class Elsewhere(HostObject.Server):
    """A function whose parameters a leash cannot see, like one of another program."""

    def __init__(self, function):
        self._target = HostObject(hook_of(exported(function)))

    async def call(self, *, method, arguments, **_):
        return {"result": bytes((await self._target.call(method=method, arguments=arguments)).result)}


def send(leashed, content):
    return leashed.client._as(HostObject).call(method="", arguments=content)


def call(leashed, /, *positional, **named):
    return send(leashed, plain_data.encode([positional, named]))


def pay(to, amount=7, password=""):
    return "paid"


def pay_as(user, to, amount=7):
    return "paid"


@wraps(pay)
def decorated(*args, **kwargs):
    return pay(*args, **kwargs)


@pytest.mark.guarantee("approval-arguments")
@pytest.mark.parametrize("function", [pay, decorated, partial(pay_as, "root")])
async def test_rule_reads_an_argument_however_it_is_passed(function):
    seen = []
    leashed = leash(function, ask=lambda each: seen.append(each["amount"]) or each["amount"] <= 100)
    assert (await call(leashed, "ada", 500)).raised == "PermissionError"
    assert (await call(leashed, amount=501, to="ada")).raised == "PermissionError"
    assert not (await call(leashed, "ada")).raised
    assert seen == [500, 501, 7]


async def test_keyword_cannot_pass_for_a_positional_parameter():
    seen = []
    leashed = leash(lambda amount, /, *rest, **options: None, ask=lambda each: seen.append(each.by_name))
    await call(leashed, 500, 2, amount=1, note="x")
    assert seen == [{"amount": 500, "rest": (2,), "options": {"amount": 1, "note": "x"}, "note": "x"}]


async def test_leash_converts_the_argument():
    def book(day: dt.date) -> None: ...

    leashed = leash(book, ask=lambda each: each["day"] == dt.date(2027, 1, 2))
    assert not (await call(leashed, "2027-01-02")).raised


@pytest.mark.guarantee("approval-arguments")
async def test_call_is_denied_if_the_name_is_unknown():
    outer = leash(Elsewhere(pay), ask=lambda each: each["amount"] <= 100)
    reply = await call(outer, "ada", amount=1)
    assert reply.raised == "PermissionError"
    assert "does not know the parameters" in reply.message
    reply = await call(leash(pay, ask=lambda each: each["sum"] <= 100), "ada")
    assert reply.raised == "PermissionError"
    assert "has no argument 'sum'" in reply.message


async def test_record_has_redacted_arguments_by_name():
    records = []
    await call(leash(pay, record=records.append), "ada", 5, "hunter2")
    assert records[0].by_name == {"to": "ada", "amount": 5, "password": "…"}


@pytest.mark.guarantee("approval-arguments")
@pytest.mark.parametrize(
    "content",
    [b"[[", b'["ab",{}]', b'[["%b"],{}]' % (b"x" * MAX_ARGUMENT_BYTES)],
    ids=["cut", "text", "large"],
)
async def test_call_that_needs_approval_is_refused_unless_its_arguments_are_read(content):
    asked = []
    reply = await send(leash(pay, ask=lambda each: not asked.append(each)), content)
    assert reply.raised == "PermissionError"
    assert "needs approval, but its arguments" in reply.message
    assert not asked


async def test_approver_sees_the_arguments_within_the_methods_own_limit():
    def put(text): ...

    put.max_argument_bytes = 2 * MAX_ARGUMENT_BYTES
    text = "x" * MAX_ARGUMENT_BYTES
    assert not (await call(leash(put, ask=lambda each: each["text"] == text), text)).raised
    hidden = leash(Elsewhere(put), ask=lambda _: True)
    assert f"(maximum {MAX_ARGUMENT_BYTES})" in (await call(hidden, text)).message
    assert not (await call(leash(Elsewhere(put), record=lambda _: None), text)).raised


@pytest.mark.parametrize("options", [{}, {"dry_run": True}])
@pytest.mark.parametrize("is_approved", [False, True])
async def test_only_the_approver_gets_defaults(is_approved, options):
    def query(sql: str, dsn: str = "CANARY", *, role: str = "CANARY") -> None: ...

    def approve(each):
        return is_approved and each["dsn"] == each["role"] == "CANARY"

    records = []
    await call(leash(query, ask=approve, record=records.append, **options), "select")
    assert records[0].by_name == {"sql": "select"}
    assert not (is_approved and records[0].error)
