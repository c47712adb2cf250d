"""A router sends a request to another node only if the first one cannot have started it."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from wetware.client.routing import Router
from wetware.errors import BrokenError, NodeStoppingError
from wetware.pool.core.placement import Candidate


@pytest.fixture
def router(monkeypatch):
    monkeypatch.setattr("wetware.client.routing.time", SimpleNamespace(monotonic=lambda: 0.0))
    members, connection = [Candidate("first"), Candidate("second")], SimpleNamespace(is_closed=False)
    return Router(SimpleNamespace(node="first", members=members, connection=connection))


def receivers(request):
    return [call.args[1] for call in request.await_args_list]


async def test_request_whose_node_is_lost_is_not_sent_again(router):
    request = AsyncMock(side_effect=[BrokenError("the connection was lost"), "reply"])
    with pytest.raises(BrokenError, match="was lost"):
        await router.send(AsyncMock(), request)
    assert receivers(request) == ["first"]


async def test_request_for_an_unreachable_node_goes_to_another(router):
    reach = AsyncMock(side_effect=[BrokenError("cannot connect"), "session"])
    assert await router.send(reach, request := AsyncMock(return_value="reply")) == "reply"
    assert receivers(request) == ["second"]


async def test_request_that_a_stopping_node_refuses_goes_to_another(router):
    request = AsyncMock(side_effect=[NodeStoppingError(), "reply"])
    assert await router.send(AsyncMock(), request) == "reply"
    assert receivers(request) == ["first", "second"]
