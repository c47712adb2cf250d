"""Selects the `glob` that comes with make, which needs its extensions."""

import shutil

shutil.copy("lib/glob.in.h", "glob.h")
