"""An error survives the way through a process pool or a task queue."""

import copy
import errno
import pickle
from pathlib import Path

import pytest

from wetware.capnp import OverloadedError
from wetware.errors import LimitError, LocalError, NodeLostError, NotRunnableError
from wetware.tokens.errors import NotPermittedError
from wetware.wasm.loading.loader import UnreadableError

ERRORS = [
    LocalError("a message").with_code("a-code"),
    LimitError("too much", limit="memory", used=2, allowed=1),
    NodeLostError("it is gone", node="anna", begun=False),
    OverloadedError("it is busy", limit="calls"),
    NotPermittedError("it is not yours"),
    NotRunnableError([LocalError("the first"), LocalError("the second")]),
    UnreadableError(Path("app.wasm"), OSError(errno.EACCES, "Permission denied")),
]
WAYS = {
    "copy": copy.copy,
    "oldest pickle": lambda error: pickle.loads(pickle.dumps(error, 0)),
    "pickle": lambda error: pickle.loads(pickle.dumps(error)),
}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("error", ERRORS, ids=lambda error: type(error).__name__)
def test_copied_error_keeps_its_class_message_and_attributes(error, way):
    copied = WAYS[way](error)
    assert type(copied) is type(error)
    assert str(copied) == str(error)
    assert repr(vars(copied)) == repr(vars(error))
