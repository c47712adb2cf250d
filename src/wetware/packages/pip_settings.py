"""Restricts the settings that the host's pip takes from its variables and configuration files.

Other settings could get around the patches of `guest_pip.py`, or change what is fetched. For example,
`python` starts a second, unpatched pip. A pip that cannot be restricted is not used.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.base.wrapping import wrap_method

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from optparse import OptionParser

IGNORED_SETTING_PREFIX: Final = "ignored setting: "
"""The start of a line of pip's output that names a setting which is not allowed."""

_ALLOWED_SETTINGS: Final = {
    # The sources of packages.
    *("index-url", "pypi-url", "extra-index-url", "no-index", "find-links"),
    *("cache-dir", "no-cache-dir", "refresh-package"),
    # The connections to them.
    *("cert", "client-cert", "trusted-host", "keyring-provider", "proxy", "no-proxy-env"),
    *("timeout", "default-timeout", "retries", "resume-retries"),
    # The operator's rules for versions, and log.
    *("constraint", "require-hashes", "uploaded-prior-to", "pre", "all-releases", "only-final"),
    *("prefer-binary", "log", "log-file", "local-log"),
}
_ALLOWED_VALUES: Final = {"use-feature": "truststore", "use-deprecated": "legacy-certs"}
"""The settings that list features, each with the one that chooses the store of certificates."""
_IRRELEVANT_SETTINGS: Final = {
    *("disable-pip-version-check", "no-python-version-warning", "no-input", "no-color", "progress-bar"),
    *("quiet", "verbose", "only-binary", "require-virtualenv", "require-venv"),
}
"""Common settings that mean nothing for a silent download of wheels, and are left out without a warning."""


def restrict_settings() -> None:
    """Patch the one method through which pip's parsers read variables and files."""
    from pip._internal.cli.parser import ConfigOptionParser

    wrap_method(ConfigOptionParser, "_get_ordered_configuration_items", _allowed_settings)


def _allowed_settings(
    original: Callable[[], Iterable[tuple[str, str]]], parser: OptionParser
) -> Iterator[tuple[str, str]]:
    for name, value in original():
        if name in _ALLOWED_SETTINGS:
            yield name, value
        elif name in _ALLOWED_VALUES:
            for feature in value.split():
                if feature == _ALLOWED_VALUES[name]:
                    yield name, feature
                else:
                    _report(f"{name}={feature}")
        elif name not in _IRRELEVANT_SETTINGS and parser.has_option(f"--{name}"):
            _report(name)


def _report(setting: str) -> None:
    print(IGNORED_SETTING_PREFIX + setting, flush=True)  # noqa: T201 - `fetch.py` reads it
