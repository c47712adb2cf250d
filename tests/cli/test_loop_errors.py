"""How a node logs unhandled event loop errors."""

import errno
import resource

from wetware.cli.loop_errors import ERROR_REPEAT_INTERVAL_SECONDS, LoopErrorHandler, raise_open_file_limit


def test_repeated_errors_are_rate_limited_per_cause():
    said, now = [], [0.0]
    errors = LoopErrorHandler(said.append, 15, lambda: now[0])
    full = {"message": "socket.accept() out of system resource", "exception": OSError(errno.EMFILE, "many")}
    for _ in range(1000):
        errors(None, full)
    errors(None, {"message": "something else"})
    assert len(said) == 2
    assert "(15); restart it with a higher limit (ulimit -n)" in said[0]
    assert "something else" in said[1]
    now[0] = ERROR_REPEAT_INTERVAL_SECONDS
    errors(None, full)
    assert len(said) == 3


def test_open_file_limit_is_raised_to_the_hard_limit():
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(256, before[1]), before[1]))
        assert raise_open_file_limit() == before[1]
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (before[1], before[1])
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
