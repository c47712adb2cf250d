"""Makes this Python report the headers and extension suffix of the WASI Python to build systems.

Build systems run Python to find its headers and the names of native modules. Any Python with this folder in
`PYTHONPATH` reports the WASI ones. `WASI_PYTHON_HEADERS` names the folder of the headers. If
`WASI_NUMPY_HEADERS` is set, `numpy.get_include()` returns it.
"""

import os
import sys
import sysconfig
from importlib.machinery import ModuleSpec, PathFinder
from typing import Any

HEADERS = os.environ["WASI_PYTHON_HEADERS"]
SUFFIX = ".cpython-314-wasm32-wasi.so"

_variables = sysconfig.get_config_vars()
_variables.update(EXT_SUFFIX=SUFFIX, SOABI=SUFFIX[1:-3], INCLUDEPY=HEADERS, Py_ENABLE_SHARED=0)
_variables.pop("LIBPC", None)  # otherwise meson would find this Python's headers through pkg-config
_paths = sysconfig.get_paths


def get_paths(*arguments: Any, **named: Any) -> dict[str, str]:
    """Return this Python's paths, with the WASI headers instead of its own."""
    return _paths(*arguments, **named) | {"include": HEADERS, "platinclude": HEADERS}


sysconfig.get_paths = get_paths


class NumpyFinder:
    """An import hook that makes the build machine's numpy report the headers of the guest's numpy."""

    @staticmethod
    def find_spec(name: str, *_: object) -> ModuleSpec | None:
        """Find numpy as usual, and replace its `get_include` once it is imported."""
        spec: Any = PathFinder.find_spec(name) if name == "numpy" else None
        if spec is not None and spec.loader is not None:
            execute = spec.loader.exec_module

            def exec_module(module: Any) -> None:
                execute(module)
                module.get_include = lambda: os.environ["WASI_NUMPY_HEADERS"]

            spec.loader.exec_module = exec_module
        return spec


if os.environ.get("WASI_NUMPY_HEADERS"):
    sys.meta_path.insert(0, NumpyFinder)
