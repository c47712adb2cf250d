"""Checks that a release has the wheels of all extras, for all architectures.

Otherwise it would depend on a name that it has not published, and that a stranger may own.
"""

from __future__ import annotations

import email
import tomllib
import zipfile
from pathlib import Path

from builder.system import BuildError

from wetware import __version__

PREFIX = "wetware-"


def projects_to_publish(folder: Path, pyproject: str) -> list[str]:
    """Return the names of the distributions in a folder, without their prefix.

    Raises:
        BuildError: On some architecture, an extra or a wheel requires a distribution that has no wheel of
            exactly the required version.
    """
    extras = tomllib.loads(pyproject)["project"]["optional-dependencies"]
    of_extras = {f"{each.partition('>')[0]}=={__version__}" for extra in extras.values() for each in extra}
    built: dict[str, set[str]] = {}
    required: dict[str, set[str]] = {}
    for path in sorted(folder.glob("wetware_*.whl")):
        with zipfile.ZipFile(path) as wheel:
            name = min((each for each in wheel.namelist() if each.endswith(".dist-info/METADATA")), key=len)
            metadata = email.message_from_bytes(wheel.read(name))
        platform = path.stem.rpartition("-")[2]
        built.setdefault(platform, set()).add(f"{metadata['Name']}=={metadata['Version']}")
        required.setdefault(platform, set(of_extras)).update(metadata.get_all("Requires-Dist", []))
    if not built:
        raise BuildError(f"{folder} has no wheels of extras: build them with `python3 make.py data all`")
    for platform, pins in built.items():
        if missing := sorted(each for each in required[platform] - pins if each.startswith(PREFIX)):
            raise BuildError(
                f"{folder} has no wheel of {', '.join(missing)} for {platform}: build every group again"
            )
    return sorted({pin.partition("==")[0].removeprefix(PREFIX) for pins in built.values() for pin in pins})
