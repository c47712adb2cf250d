"""Errors cross connections with their codes and fields, which are hostile input."""

import pickle

import pytest
from lab import pair

from wetware.capnp import CallError, DisconnectedError, FailedError, OverloadedError
from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.exceptions import call_error, encode_error_for_peer
from wetware.capnp.standard.rpc_capnp import Message
from wetware.errors import (
    BrokenError,
    LimitError,
    LocalError,
    NotRunnableError,
    OutcomeUnknownError,
    RemoteError,
)
from wetware.kept.records import NoSandboxError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server


class Failing(HostObject_Server):
    def __init__(self, error):
        self.error = error

    async def call(self, **_):
        raise self.error


async def received(error):
    """Return what the caller gets for an error that is raised two connections away."""
    far, _ = pair(Failing(error))
    near, _ = pair(far.bootstrap(HostObject))
    with pytest.raises(CallError) as caught:
        await near.bootstrap(HostObject).call(method="")
    return caught.value


@pytest.mark.parametrize(
    ("error", "kind"),
    [
        (LocalError("a mistake"), FailedError),
        (RemoteError("a failure").with_code("my-code"), FailedError),
        (NotRunnableError([LocalError("no start function")]), FailedError),
        (LimitError("full"), OverloadedError),
        (BrokenError("gone"), DisconnectedError),
        (OutcomeUnknownError("perhaps"), DisconnectedError),
    ],
)
async def test_error_keeps_its_code_and_never_becomes_a_local_error(error, kind):
    got = await received(error)
    for each in got, pickle.loads(pickle.dumps(got)):
        assert isinstance(each, kind)
        assert (str(each), each.error_code) == (str(error), error.error_code)
        assert not isinstance(each, LocalError)
        for family in LimitError, BrokenError, OutcomeUnknownError:
            assert isinstance(each, family) == isinstance(error, family)


@pytest.mark.parametrize(("used", "allowed"), [(1, 0), (0.25, 1e-7), (None, (1 << 63) + 1)])
async def test_limit_error_keeps_its_fields(used, allowed):
    got = await received(LimitError("full", limit="unread output", used=used, allowed=allowed))
    assert repr((got.limit, got.used, got.allowed)) == repr(("unread output", used, allowed))


async def test_name_cannot_inject_other_fields():
    got = await received(LimitError("no").with_code("x|memory"))
    assert not got.limit


@pytest.mark.guarantee("errors")
@pytest.mark.parametrize(
    "details",
    [
        "wetware|||nan|inf",
        "wetware|||-1|1e400|more",
        f"wetware|{'x' * 65}|{'x' * 65}|{'9' * 30}|\N{SUPERSCRIPT TWO}",
        "wetware|\x1b[2J|a\nb",
        "stack|of|another|program|1|2",
    ],
)
def test_invalid_details_are_ignored(details):
    got = call_error(1, "full", details)
    assert (got.error_code, got.limit, got.used, got.allowed) == ("", "", None, None)


def test_details_cannot_change_the_kind():
    assert type(call_error(0, "", "wetware|outcome-unknown|memory|1|1")) is FailedError
    assert type(call_error(2, "", "wetware|not-runnable")) is DisconnectedError


async def test_message_never_decides_the_code():
    message = str(NoSandboxError.of("a"))
    assert (await received(call_error(0, message, ""))).error_code != NoSandboxError.error_code
    assert (await received(LocalError(message))).error_code == "invalid-request"


@pytest.mark.parametrize("length", [0, 7, 8])
def test_details_are_a_valid_field_of_the_standard_schema(length):
    encoder = Encoder(1 << 20, lambda: None, lambda: None)
    encoder.resolve_broken(
        1, *encode_error_for_peer(LimitError("x" * length, limit="cpu", used=2, allowed=1))
    )
    exception = Message.read(b"".join(encoder.take())).resolve.exception
    assert (exception.reason, exception.trace) == ("x" * length, "wetware||cpu|2|1")
