"""Agents' sessions are isolated by default, so their other mode is the shared one."""

from isolation_modes import isolation_fixture

isolation = isolation_fixture("shared")
