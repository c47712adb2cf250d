"""Settings for tests that build with the Rust SDK. They share compiled crates."""

import os
from pathlib import Path

import pytest

from wetware.toolchains.rust import find_rust, rust_install_hint, sdk_problem

ROOT = Path(__file__).parents[2]
CHEAP_BUILD = {
    "CARGO_TARGET_DIR": os.environ.get("CARGO_TARGET_DIR", str(ROOT / "build" / "cargo")),
    "CARGO_PROFILE_RELEASE_OPT_LEVEL": "0",
    "CARGO_PROFILE_RELEASE_LTO": "off",
}


def skip_without_rust_sdk():
    rust = find_rust()
    if rust is None:
        pytest.skip(f"no Rust compiler with a target for WASI: {rust_install_hint()}")
    if problem := sdk_problem(rust, ROOT):
        pytest.skip(problem)
