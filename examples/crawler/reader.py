"""Write a worker's database to stdout. This runs on the node whose volume holds the results."""

import shutil
import sys

with open("/results/crawl.sqlite", "rb") as database:  # noqa: PTH123 - a guest starts sooner without pathlib
    shutil.copyfileobj(database, sys.stdout.buffer)
