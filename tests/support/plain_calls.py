"""Calls with only plain data, as clients of 0.5.0 and the work that they have stored make them."""

from wetware import Proxy


def proxy_of(handle, *, typed=None, errors=None):
    """Like `Proxy`, but it also takes `typed=False`."""
    made = Proxy(handle, typed=typed or None, errors=errors)
    if typed is False:
        made._conventions = made._conventions._replace(typed=False)
    return made
