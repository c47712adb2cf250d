"""How a node describes a job to its program, and how the program decides about a retry.

A decision is an exit code together with a line on stderr. Neither counts alone: existing programs may use
these codes, and a traceback may quote untrusted text.
"""

from __future__ import annotations

from typing import Final

__all__ = ["FAIL_EXIT_CODE", "FAIL_LINE", "JOB_INFO_VARIABLE", "RETRY_EXIT_CODE", "RETRY_LINE"]

JOB_INFO_VARIABLE: Final = "WW_JOB_INFO"
"""The environment variable with a JSON object: `queue`, `key`, `attempt` and `max_attempts`."""
FAIL_EXIT_CODE: Final = 65  # EX_DATAERR
FAIL_LINE: Final = "ww-job: do not retry"
RETRY_EXIT_CODE: Final = 75  # EX_TEMPFAIL
RETRY_LINE: Final = "ww-job: retry after "
"""Followed by the delay in seconds, as in `30s`."""
