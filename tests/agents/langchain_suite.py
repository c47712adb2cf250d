"""LangChain's tests of a sandbox. `test_sandbox_back_ends.py` runs this file."""

import os

import pytest
from langchain_tests.integration_tests import SandboxIntegrationTests

from wetware.agents.deepagents import WetwareSandbox


class TestSandbox(SandboxIntegrationTests):
    @pytest.fixture(scope="class")
    def sandbox(self):
        with WetwareSandbox(isolation=os.environ["WW_TEST_ISOLATION"], step_limits={"deadline": 300}) as made:
            yield made
