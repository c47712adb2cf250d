"""Makes the product's timers generous, so that none expires because the machine is busy.

This applies to the test process and to forked commands. A test about a timer sets it with `monkeypatch`, or
uses the fixture `real_timers`.
"""

import importlib
import sys

GENEROUS_SECONDS = {
    "agents.call_order.PATIENCE_SECONDS": 60.0,
    "cluster.net.listener.HELLO_TIMEOUT_SECONDS": 60.0,
    "host.guest_connection.PAUSE_GRACE_SECONDS": 600.0,
    "kv.bucket.objects.PROBE_WAIT_SECONDS": 120.0,
    "kv.bucket.report.PROBE_TIMEOUT_SECONDS": 120.0,
    "kv.postgres.address.DEFAULT_CONNECT_SECONDS": 60,
    # Longer than `until` waits: this deadline must not end a process that something else should have ended.
    "sandbox.run.DEFAULT_DEADLINE_SECONDS": 150.0,
    "sandbox.step_runner.INTERRUPT_GRACE_SECONDS": 30.0,
    "work.monitor.follower.LOAD_TIMEOUT_SECONDS": 60.0,
    "work.node.function_turn.CANCEL_GRACE_SECONDS": 200.0,
}
"""Timers that give up on something slow. Those that detect a lost node are not here: tests wait for them."""
GRACE_SECONDS = 5.0
"""Shorter than the product's, because many tests stop a node during a job that never ends."""
TEST_SECONDS = {**GENEROUS_SECONDS, "cluster.environment.GRACE_SECONDS": GRACE_SECONDS}


def set_timers(seconds: dict[str, float]) -> dict[str, float]:
    """Set timers, also in the modules that have imported them by name. Return their previous values."""
    previous = {}
    for timer, value in seconds.items():
        module, _, name = timer.rpartition(".")
        previous[timer] = getattr(importlib.import_module(f"wetware.{module}"), name)
        for loaded_name, loaded in list(sys.modules.items()):
            if loaded_name.startswith("wetware.") and vars(loaded).get(name) is previous[timer]:
                setattr(loaded, name, value)
    sys.modules["wetware.sandbox.run"]._fill_defaults.cache_clear()  # its results contain the deadline
    return previous
