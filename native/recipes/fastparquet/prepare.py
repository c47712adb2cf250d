"""Puts the wheel's metadata where a source archive has it."""

import shutil
from pathlib import Path

shutil.copy(next(Path().glob("*.dist-info/METADATA")), "PKG-INFO")
