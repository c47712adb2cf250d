"""CPython's own tests pass in the sandbox, apart from those that `expectations.toml` lists with a reason."""

import warnings

import pytest
from builder.system import BuildError
from cpython_package import (
    EXPECTED_FAILURES,
    HARNESS,
    MODULES,
    NOT_RUN,
    VARIABLE,
    library_folder,
    newer_tests,
    results_in,
)
from guests_fixtures import PYTHON_GUESTS

from wetware import Limits, Node
from wetware.wasm.python.command_files import shell_commands

pytestmark = [*PYTHON_GUESTS, pytest.mark.upstream]


@pytest.fixture(scope="module")
def library():
    try:
        # Some versions of pip, which does the download, warn about their own modules.
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            return library_folder()
    except BuildError as error:
        pytest.skip(f"{error}; or set {VARIABLE} to a folder that contains CPython's package `test`")


@pytest.mark.timeout(1900)
@pytest.mark.parametrize(
    ("module", "isolation"),
    [*((each, "shared") for each in MODULES), *((each, "process") for each in MODULES if "process" in each)],
)
async def test_cpython_test_module_has_only_expected_failures(library, module, isolation):
    if module == "subprocess" and not shell_commands():
        pytest.skip("the shell package is not installed")
    async with Node(runners=1) as node:
        result = await node.run(
            HARNESS.read_text(encoding="utf-8"),
            args=["/library", module, *NOT_RUN, *newer_tests()],
            isolation=isolation,
            dirs={"/library": library},
            limits=Limits(
                memory="2GiB" if "process" in module else "512MiB", cpu="15 min", deadline="30 min"
            ),
        )
    outcomes = results_in(result.stdout)
    print({outcome: len(names) for outcome, names in outcomes.items()})
    assert outcomes["end"], f"{result.reason} in {list(outcomes['start'])[-1:]}\n{result.stderr[-2000:]}"
    unexpected = {name: text for name, text in outcomes["fail"].items() if name not in EXPECTED_FAILURES}
    assert not unexpected, "\n".join(f"{name}\n{text}" for name, text in unexpected.items())
    assert outcomes["pass"]
    assert not outcomes["pass"].keys() & EXPECTED_FAILURES.keys(), "remove them from expectations.toml"
