"""Pickles of public objects and errors still load, although each names its class by a module that may move.

`make_data.py` wrote the recorded `pickles.json`, with `programs/pickles.py`.
"""

import json

import pytest
from versions import FORMATS, ROOT, environment, recorded, run_program

pytestmark = pytest.mark.slow

DELETED = {"wetware.base.renamed.renamed_settings"}
"""A decorator that was recorded like every exported function. No program has a reason to store it."""


@pytest.mark.parametrize("version", [version for version in FORMATS if version >= 13])
def test_pickles_of_an_earlier_version_load_with_their_attributes_and_without_a_warning(version, tmp_path):
    path = recorded(version) / "pickles.json"
    env = environment(ROOT, tmp_path, PYTHONWARNINGS="error")
    loaded = json.loads(run_program(env, "pickles.py", "read", path))
    changed = [
        f"{label} was {facts}, and is {loaded[label]}"
        for label, (_, facts) in json.loads(path.read_text(encoding="utf-8")).items()
        if label not in DELETED and not facts.items() <= loaded[label].items()
    ]
    assert not changed, "\n".join(["list each moved module in wetware/_moved.py", *changed])
