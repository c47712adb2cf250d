"""The address of an etcd cluster."""

import pytest

from wetware.errors import LocalError
from wetware.kv.etcd import EtcdAddress


def test_etcd_address_may_omit_ports_and_contain_a_bracket_in_its_password():
    place = EtcdAddress.parse("etcd://ada:p[w%3F@[::1],etcd-1,10.0.0.1:7/?ca=a@b.pem")
    assert place[:3] == (("[::1]:2379", "etcd-1:2379", "10.0.0.1:7"), ("ada", "p[w?"), ("a@b.pem", "", ""))


@pytest.mark.parametrize(
    "text",
    [
        "http://ada:secret@host",
        "etcd://ada:secret@",
        "etcd://ada:secret?@host",
        "etcd://ada:secret@host:99999",
        "etcd://ada:secret@host?tls=1",
        "etcd://ada:secret@host?cert=me.pem",
        "etcd://ada:secret@host?compact=",
        "etcd://ada:secret@host?compact=1s",
    ],
)
def test_error_for_an_invalid_address_does_not_reveal_the_password(text):
    with pytest.raises(LocalError, match="invalid etcd address") as raised:
        EtcdAddress.parse(text)
    assert "secret" not in str(raised.value)


def test_compaction_is_off_by_default_and_enabling_it_does_not_enable_tls():
    assert EtcdAddress.parse("etcd://host").retention is None
    assert EtcdAddress.parse("etcd://host?compact=1h") == (("host:2379",), None, None, 3600, 0)
