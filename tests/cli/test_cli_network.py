"""The options that grant HTTP and TCP access."""

import click
import pytest

from wetware.cli.network import pop_network_options
from wetware.services.http.capability import Http
from wetware.services.tcp.capability import Tcp

NOTHING = {
    "http": (),
    "http_method": (),
    "http_secret": (),
    "http_size": None,
    "http_time": None,
    "connect": (),
}


def given(**options):
    options = {**NOTHING, **options, "memory": 1}
    return *pop_network_options(options), options


@pytest.mark.guarantee("environment-and-network")
def test_program_gets_no_network_access_by_default():
    assert given() == (None, None, {"memory": 1})


async def test_options_configure_http_and_tcp_capabilities(monkeypatch):
    monkeypatch.setenv("TOKEN", "Bearer s")
    http, tcp, _ = given(
        http=("example.org", "*.site.test=127.0.0.1:8080"),
        http_method=("get",),
        http_secret=("Authorization=TOKEN@example.org",),
        http_size=10,
        http_time=1.5,
        connect=("redis.test:6379",),
    )
    assert isinstance(http, Http)
    assert isinstance(tcp, Tcp)
    assert http._permission.methods == {"GET"}
    assert http._sender().bounds.received == 10
    assert http._sender().bounds.seconds == 1.5


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"http": ("http://example.org",)}, "not a URL"),
        ({"connect": ("example.org",)}, "has no port"),
        ({"http_size": 5}, "require --http HOST"),
        ({"http": ("a.org",), "http_method": ("TRACE",)}, "cannot grant the HTTP method"),
        ({"http": ("a.org",), "http_secret": ("Authorization",)}, "HEADER=VARIABLE@HOST"),
        ({"http": ("a.org",), "http_secret": ("A=WW_NOT_SET@a.org",)}, "WW_NOT_SET is not set"),
    ],
)
def test_invalid_option_value_is_a_usage_error(options, problem):
    with pytest.raises(click.UsageError) as caught:
        given(**options)
    assert problem in caught.value.message
