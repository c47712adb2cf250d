"""A leash hides a secret argument whether it is passed by name or by position."""

from wetware import leash
from wetware.base.values import plain_data
from wetware.schema.host_object_capnp import HostObject


class Mail:
    def login(self, user: str, password: str) -> None:
        pass

    def rotate(self, user: str, *tokens: str) -> None:
        pass


async def test_password_passed_as_a_positional_argument_is_not_recorded():
    lines = []
    mail = leash(Mail(), record=lambda call: lines.append(str(call))).client._as(HostObject)
    for method, arguments in (("login", ["ada", "sesame"]), ("rotate", ["ada", "sesame", "sesame"])):
        await mail.call(method=method, arguments=plain_data.encode([arguments, {}]))
    assert lines == ["login('ada', …) -> None", "rotate('ada', …, …) -> None"]
