"""The list of the calls that a failed step has made."""

from functools import partial

import pytest
from tool_calls import call_tool, tools_with

from wetware import Sandbox, exported, leash
from wetware.base.guest_protocol.call_log import CallLog


def test_report_is_bounded_whatever_the_arguments():
    log = CallLog()
    for number in range(1000):
        with log.call("mail", [number, "x" * 9999, 10**5000], dict.fromkeys(("k" * 9999, "a", "b"), ())):
            pass
    assert f"mail(0, '{'x' * 40}...', ..., {'k' * 40}=..., ...); mail(1," in log.report()
    assert log.report().endswith("; mail(...) 980 times\n")
    assert len(log.report()) < 3000


def test_refused_call_is_not_listed_as_run():
    class Bank:
        def pay(self, amount: int):
            return 1 / amount

    source = """
for name, amount in ("pay", 5), ("pay", 0), ("pay", 500), ("pay", 1.5), ("steal", 1), ("pay", 500):
    try:
        await getattr(bank, name)(amount)
    except Exception:
        pass
1 / 0
"""
    bank = leash(Bank(), ask=lambda call: call.arguments[0] < 100)
    with Sandbox(capabilities={"bank": bank}) as box:
        run, refused = box.run(source).stderr.splitlines()[-2:]
        assert "already run" not in box.run("await bank.pay(500)").stderr
    assert run.endswith("effects remain: bank.pay(5); bank.pay(0) [did not return]")
    assert refused.endswith(": bank.pay(500) 2 times; bank.pay(1.5); bank.steal(1)")


def test_listed_error_with_the_class_of_a_refusal_is_listed_as_run():
    class CardError(TypeError):
        pass

    def charge():
        raise CardError("declined")

    with Sandbox(capabilities={"charge": exported(charge, errors=[CardError])}) as box:
        assert box.run("await charge()").stderr.endswith("effects remain: charge() [did not return]\n")


async def test_tool_with_invalid_arguments_is_not_listed_as_run():
    def pay(amount: int, user: str):
        raise PermissionError(user)

    async def step():
        for named in {}, {"user": "root"}:
            with pytest.raises((TypeError, PermissionError)):
                await call_tool(tools, 1, **named)

    tools = tools_with(partial(pay, user="ada"))
    _, log = await tools.step(step())
    assert log.report().splitlines()[0].endswith("effects remain: f(1) [did not return]")


def test_call_through_a_revoked_leash_is_not_said_to_have_run():
    mail = leash(lambda to: None)
    with Sandbox(capabilities={"mail": mail}) as box:
        mail.revoke()
        errors = box.run("await mail('ada')").stderr
    assert errors.endswith(
        "note: these calls have lost their capability, and may not have run: mail('ada')\n"
    )
    assert "effects remain" not in errors


def test_call_of_a_capability_that_is_no_longer_granted_is_listed_as_refused():
    with Sandbox(name="fewer-grants", capabilities={"mail": lambda to: None}) as box:
        box.run("send = mail")
    box = Sandbox(name="fewer-grants")
    errors = box.run("await send('ada')").stderr
    box.kill()
    assert errors.endswith("were refused, or have failed with a PermissionError: mail('ada')\n")
