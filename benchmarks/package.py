"""Select the package that the benchmarks and their subprocesses measure.

The default is `src/`. To measure native code, as in a release wheel, set WETWARE_PACKAGE:

    python build_hooks/compiled_modules.py build/compiled
    WETWARE_PACKAGE=build/compiled python benchmarks/peers.py calls

Programs without an isolation mode run as "shared". An empty WW_ISOLATION gives them the default mode.
"""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PACKAGE = Path(os.environ.get("WETWARE_PACKAGE") or ROOT / "src").resolve()
"""The folder with the package `wetware`."""

if not (PACKAGE / "wetware").is_dir():
    raise SystemExit(
        f"WETWARE_PACKAGE: {PACKAGE} does not contain wetware; build it with compiled_modules.py"
    )
os.environ.setdefault("WW_ISOLATION", "shared")
_others = [one for one in os.environ.get("PYTHONPATH", "").split(os.pathsep) if one and one != str(PACKAGE)]
os.environ["PYTHONPATH"] = os.pathsep.join([str(PACKAGE), *_others])
