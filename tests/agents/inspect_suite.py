"""Inspect's tests of a sandbox. `test_sandbox_back_ends.py` runs this file."""

import os

import pytest
from inspect_ai.util._sandbox.self_check import *  # noqa: F403 - as that module prescribes

from wetware.agents.inspect_ai import WetwareConfig, WetwareSandboxEnvironment


@pytest.fixture
async def sandbox_env():
    config = WetwareConfig(isolation=os.environ["WW_TEST_ISOLATION"])
    made = await WetwareSandboxEnvironment.sample_init("task", config, {})
    await made["default"].write_file("/etc/passwd", "")  # the suite's example of a file that is not a program
    yield made["default"]
    await WetwareSandboxEnvironment.sample_cleanup("task", config, made, False)
