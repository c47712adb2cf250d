"""An interpreter's `expires` applies only to a named session."""

import pytest
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware.sandbox.interpreter import interpreter
from wetware.spawn.options import Options

pytestmark = OTHER_MODE_NIGHTLY


@ISOLATED_TOO
@pytest.mark.parametrize("keep", [None, "ada"])
def test_expires_without_keep_is_reported(keep, caplog):
    interpreter(None, "1m", Options(), None, keep, "1d")
    assert ("expires='1d' has no effect" in caplog.text) == (keep is None)
