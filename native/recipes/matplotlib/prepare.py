"""Adds the list of matplotlib's own fonts to the package, so that no sandbox has to scan them."""

import os
from pathlib import Path

# The build machine's matplotlib has the same fonts. The machine's other fonts must not be listed.
os.environ.update(MPL_IGNORE_SYSTEM_FONTS="1", MPLCONFIGDIR=str(Path(os.environ["WW_TREE"], "configuration")))

from matplotlib import font_manager

manager = font_manager.fontManager
for fonts in (manager.ttflist, manager.afmlist):
    fonts.sort(key=lambda font: font.fname)  # they are found in random order, which decides ties
font_manager.json_dump(manager, "lib/matplotlib/mpl-data/fonts/fontlist.json")
