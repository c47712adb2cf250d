"""The address of a store in PostgreSQL."""

import os
import sys

import pytest

from wetware.errors import LocalError
from wetware.kv.external_address import parse_external_address
from wetware.kv.postgres.address import PostgresAddress


@pytest.fixture(autouse=True)
def without_variables(monkeypatch):
    for name in [name for name in os.environ if name.startswith("PG")]:
        monkeypatch.delenv(name)


@pytest.mark.parametrize(
    ("text", "servers"),
    [
        ("postgres://db", ["db:5432"]),
        ("postgresql://ada@one:1,two,[::1]:3/shop", ["one:1", "two:5432", "[::1]:3"]),
        ("postgres:///shop?host=one,::1&port=1,2", ["one:1", "[::1]:2"]),
        ("postgres://%2Frun%2Fpg/shop", ["/run/pg:5432"]),
        ("postgres://:7/shop", ["localhost:7"]),
        ("postgres://", ["the default host"]),
    ],
)
def test_servers_are_parsed_as_by_libpq(text, servers):
    assert list(map(str, PostgresAddress.parse(text).endpoints)) == servers


def test_variables_complete_the_address(monkeypatch):
    for name, value in {"PGHOST": "one,two", "PGPORT": "7", "PGCONNECT_TIMEOUT": "9"}.items():
        monkeypatch.setenv(name, value)
    address = PostgresAddress.parse("postgres://?quota=2GiB")
    assert (address.server_names, address.connect_seconds, address.quota) == (["one:7", "two:7"], 9, 2 << 30)
    assert PostgresAddress.parse("postgres://db:1").server_names == ["db:1"]


def test_password_may_contain_an_at_sign_and_is_not_shown():
    address = PostgresAddress.parse("postgres://ada:a@secret+%2F@db/shop")
    assert address.options == {"user": "ada", "password": "a@secret+/", "dbname": "shop"}
    assert "secret" not in repr(address)


@pytest.mark.parametrize(
    "text",
    [
        "postgre://db?password=secret",
        "host=db password=secret",
        "postgres://ada:1/secret@db",
        "postgres://ada:1?secret@db",
        "postgres://ada:secret",
        "postgres://ada:secret@db:99999",
        "postgres://db?password=a&secret",
        "postgres://ada:secret@db?channel_binding=require",
        "postgres://ada:secret@db?target_session_attrs=standby",
        "postgres://ada:secret@db?connect_timeout=soon",
        "postgres://ada:secret@db?quota=1",
        "postgres://ada:secret@a,b,c?port=1,2",
    ],
)
def test_error_for_an_invalid_address_does_not_reveal_the_password(text):
    with pytest.raises(LocalError, match=r"invalid (PostgreSQL )?address") as raised:
        parse_external_address(text)
    assert "secret" not in str(raised.value)


def test_missing_file_or_library_is_named(monkeypatch):
    with pytest.raises(LocalError, match=r"cannot read missing\.pem, PostgreSQL's sslrootcert"):
        PostgresAddress.parse("postgres://db?sslrootcert=missing.pem").check_setup()
    monkeypatch.setitem(sys.modules, "asyncpg", None)
    with pytest.raises(LocalError, match=r"'postgres' extra: .*asyncpg"):
        PostgresAddress.parse("postgres://db").check_setup()
