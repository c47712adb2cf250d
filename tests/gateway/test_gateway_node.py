"""The options of `ww gateway` for its own node, and the status of a node's failures."""

from unittest.mock import AsyncMock, Mock

import click
import pytest

from wetware.capnp.rpc.exceptions import call_error, encode_error_for_peer
from wetware.cli.gateway import plan, serve, supervisor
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


def plan_of(monkeypatch, words):
    monkeypatch.setattr(serve, "_serve", served := AsyncMock())
    serve.gateway.main(words.split(), standalone_mode=False)
    return served.call_args.args[0]


@pytest.mark.parametrize("flag", ["--cluster-key", "--timeout"])
def test_option_of_a_client_only_warns(monkeypatch, capsys, flag):
    plan_of(monkeypatch, f"{flag} 5")
    assert f"{flag} has no effect" in capsys.readouterr().err


@pytest.mark.parametrize(("words", "count"), [("", 20), ("--volume a=b", 1), ("--policy p", 1)])
def test_automatic_count_follows_the_options_of_the_node(monkeypatch, words, count):
    monkeypatch.setattr(plan, "usable_cpus", lambda: 64)
    assert plan_of(monkeypatch, f"--processes auto --max-memory 40GiB {words}").processes == count


@pytest.mark.parametrize("responses", [0, 1])
async def test_process_with_late_metrics_is_healthy_if_it_responds(monkeypatch, responses):
    monkeypatch.setattr(supervisor, "METRICS_TIMEOUT_SECONDS", 0.01)
    slot = supervisor._Slot(1)

    def send(kind):
        slot.messages += responses if kind == "ping" else 0

    slot.control = Mock(send=send)
    parent = Mock(_slots=[slot], _restarts=0, _plan=Mock(processes=1), _ended_metrics="")
    assert f"\nwetware_gateway_healthy {responses}" in await supervisor.Supervisor.metrics(parent)
