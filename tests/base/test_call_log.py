"""The list of the calls that a failed step has made."""

from wetware.base.guest_protocol.call_log import CallLog


def test_report_is_bounded_whatever_the_arguments():
    log = CallLog()
    for number in range(1000):
        with log.call("mail", [number, "x" * 9999, 10**5000], dict.fromkeys(("k" * 9999, "a", "b"), ())):
            pass
    assert f"mail(0, '{'x' * 40}...', ..., {'k' * 40}=..., ...); mail(1," in log.report()
    assert log.report().endswith("; mail(...) 980 times\n")
    assert len(log.report()) < 3000
