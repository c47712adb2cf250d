"""Lists the projects that a release must publish before wetware: `python native/release_projects.py FOLDER`.

FOLDER has the wheels that `data_package.py` built for all architectures. The output is a JSON list of their
names without `wetware-`. The command fails if a required distribution has no wheel, because the release would
then depend on a name that it has not published, and that a stranger may own.
"""

from __future__ import annotations

import argparse
import email
import json
import sys
import tomllib
import zipfile
from pathlib import Path

from builder.recipe import NATIVE
from builder.system import BuildError, exit_on_failure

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


def main(arguments: list[str]) -> None:
    """Print the projects: as JSON for the workflow, and with their full names for its log."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    pyproject = (NATIVE.parent / "pyproject.toml").read_text(encoding="utf-8")
    names = projects_to_publish(parser.parse_args(arguments).folder, pyproject)
    print(*(PREFIX + name for name in names), file=sys.stderr)
    print(json.dumps(names))


if __name__ == "__main__":
    with exit_on_failure():
        main(sys.argv[1:])
