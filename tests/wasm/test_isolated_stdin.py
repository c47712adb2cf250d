"""The stdin of an isolated guest, which requests input from its node."""

from wetware.wasm.isolation import messages
from wetware.wasm.isolation.messages import U32
from wetware.wasm.isolation.streams import RelayedInput


class QuickLink:
    """Delivers the reply before the call that sends the request returns."""

    def __init__(self, content):
        self.content = content
        self.stdin = RelayedInput(self, 0)

    def send(self, kind, _content, _waker):
        if kind == messages.POLL_INPUT:
            self.stdin.on_response(messages.INPUT_AVAILABLE, U32.pack(len(self.content)))
        else:
            self.stdin.on_response(messages.INPUT_DATA, self.content)
        return True


def test_stdin_data_is_kept_if_it_arrives_before_the_request_for_it_has_been_fully_sent():
    stdin = QuickLink(b"all of it").stdin
    assert [stdin.available(None), stdin.read(None, 99), stdin.read(None, 99)] == [9, None, b"all of it"]
