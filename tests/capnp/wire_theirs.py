"""The test schema, loaded by pycapnp."""

from functools import cache
from pathlib import Path

import pytest

pytest.importorskip("capnp.lib", reason="pycapnp is not installed")  # `capnp` alone would find this folder

import capnp

# pycapnp aborts the process if one file is loaded through two paths, so all tests use this path for the
# standard schemas.
STANDARD = [str(Path(capnp.__file__).parent.parent)]


@cache
def load_theirs():
    return capnp.load(str(Path(__file__).parent / "everything.capnp"), imports=STANDARD)
