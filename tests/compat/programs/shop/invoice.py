"""The program of a queue."""

import os

print(os.environ["TOKEN"])
