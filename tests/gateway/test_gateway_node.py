"""The options of `ww gateway` for its own node, and the status of a node's failures."""

import click
import pytest

from wetware.capnp.rpc.exceptions import call_error, encode_error_for_peer
from wetware.cli.gateway import serve
from wetware.errors import InternalError, LocalError, RemoteError
from wetware.gateway.errors import status_of


@pytest.mark.parametrize(
    ("words", "variable", "problem"),
    [
        ("--cluster --blob-space 0", "", "--blob-space is for the embedded node"),
        ("--peer 127.0.0.1:1 --policy p", "", "--policy is for the embedded node"),
        ("--cluster --http a.test", "", "--http is for the embedded node"),
        ("--cluster", "WW_GATEWAY_DATA", "--data is for the embedded node"),
        ("--processes 2 --volume a=b", "WW_TIMEOUT", "--volume needs --processes 1"),
        ("--processes 2", "WW_GATEWAY_POLICY", "--policy needs --processes 1"),
        ("--cluster-key k", "", "--cluster-key is for a client"),
    ],
)
def test_option_that_cannot_apply_is_refused(monkeypatch, words, variable, problem):
    monkeypatch.delattr(serve, "_serve")
    if variable:
        monkeypatch.setenv(variable, "5s")
    with pytest.raises(click.UsageError, match=problem):
        serve.gateway.main(words.split(), standalone_mode=False, auto_envvar_prefix="WW_GATEWAY")


@pytest.mark.parametrize(
    ("error", "status"),
    [(FileNotFoundError(), 500), (InternalError(), 500), (LocalError(), 400), (RemoteError(), 400)],
)
def test_only_an_internal_failure_is_a_500_after_any_number_of_hops(error, status):
    for _ in range(2):
        error = call_error(*encode_error_for_peer(error))
        assert status_of(error) == status
