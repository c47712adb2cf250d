"""The first message from a node to a worker, and its descriptors."""

import os
import pickle
import socket
from pathlib import Path

import pytest

from wetware.wasm.isolation import messages
from wetware.wasm.isolation.code import WorkerCode
from wetware.wasm.isolation.worker import receive_task


@pytest.mark.parametrize("count", [1, messages.MAX_DESCRIPTORS, 2 * messages.MAX_DESCRIPTORS + 1])
def test_worker_receives_all_file_descriptors_of_its_task_in_the_order_sent(count):
    node, worker = socket.socketpair()
    with node, worker, Path(os.devnull).open("rb") as null, Path(__file__).open("rb") as source:
        files = [*[null.fileno()] * (count - 1), source.fileno()]
        content = messages.encode_message(messages.START_TASK, pickle.dumps("task"))
        assert messages.send_with_descriptors(node, content, files) == len(content)
        task, received = receive_task(worker)
        same = list(map(os.path.sameopenfile, files, received))
    for descriptor in received:
        os.close(descriptor)
    assert (task, same) == ("task", [True] * count)


def test_shared_descriptors_stay_open_until_their_last_user_is_gone():
    code = WorkerCode(Path(os.devnull).open("rb"), int, modules=[Path(__file__).open("rb")])  # noqa: SIM115 - it closes them
    files, other = code.files, code.with_recipe(str)
    del code
    code = other.with_recipe(float)
    assert (code.files, code.recipe, other.recipe) == (files, float, str)
    del code
    assert os.read(files[1], 3) == b'"""'
    del other
    with pytest.raises(OSError, match="Bad file descriptor"):
        os.fstat(files[1])
