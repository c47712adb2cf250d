"""Makes this Python report the headers and extension suffix of the WASI Python to build systems.

Build systems run Python to find its headers and the names of native modules. Any Python with this folder in
`PYTHONPATH` reports the WASI ones. `WASI_PYTHON_HEADERS` names the folder of the headers.
"""

import os
import sysconfig
from typing import Any

HEADERS = os.environ["WASI_PYTHON_HEADERS"]
SUFFIX = ".cpython-314-wasm32-wasi.so"

_variables = sysconfig.get_config_vars()
_variables.update(EXT_SUFFIX=SUFFIX, SOABI=SUFFIX[1:-3], INCLUDEPY=HEADERS, Py_ENABLE_SHARED=0)
_paths = sysconfig.get_paths


def get_paths(*arguments: Any, **named: Any) -> dict[str, str]:
    """Return this Python's paths, with the WASI headers instead of its own."""
    return _paths(*arguments, **named) | {"include": HEADERS, "platinclude": HEADERS}


sysconfig.get_paths = get_paths
