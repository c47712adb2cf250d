"""A stub for `termios`: a guest has no terminal. The constants are Linux's."""

from __future__ import annotations

import errno
from typing import Any

TCSANOW, TCSADRAIN, TCSAFLUSH = range(3)
TCIFLUSH, TCOFLUSH, TCIOFLUSH = range(3)
BRKINT, IGNPAR, PARMRK, INPCK, ISTRIP, INLCR, IGNCR, ICRNL = 2, 4, 8, 16, 32, 64, 128, 256
IGNBRK, IXON, IXANY, IXOFF, OPOST = 1, 1024, 2048, 4096, 1
CSIZE, CS8, PARENB = 48, 48, 256
ISIG, ICANON, ECHO, ECHOE, ECHOK, ECHONL, NOFLSH, TOSTOP, IEXTEN = 1, 2, 8, 16, 32, 64, 128, 256, 32768
VINTR, VEOF, VTIME, VMIN = 0, 4, 5, 6
TIOCGWINSZ = 0x5413


class error(Exception):  # noqa: N801, N818 - its name in Python
    """The exception that the `termios` module raises."""


def _raise_no_terminal(*_arguments: Any) -> Any:
    raise error(errno.ENOTTY, "a guest has no terminal: standard input is read line by line")


tcgetattr = tcsetattr = tcsendbreak = tcdrain = tcflush = tcflow = tcgetwinsize = tcsetwinsize = (
    _raise_no_terminal
)
