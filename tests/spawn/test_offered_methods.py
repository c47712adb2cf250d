"""Which methods a granted object offers, with the records of real frameworks."""

import configparser
import dataclasses
import functools
import importlib
import queue
import sys
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Literal, NamedTuple, final
from unittest.mock import Mock

import pydantic
import pytest

from wetware import exported, leash
from wetware.agents.options import describe_methods
from wetware.errors import LocalError
from wetware.spawn.calls.host_objects import as_capability
from wetware.spawn.wire import offered_capability

ROW = {"name": "ada", "password": "CANARY"}
require = functools.partial(pytest.importorskip, reason="`make.py integration` installs it")


@dataclasses.dataclass
class Public:
    name: str


class Greeter:
    __slots__ = ()

    def hello(self) -> Public:
        return self


@pytest.fixture
def django_row():
    models = require("django.db.models")
    from django.apps import registry
    from django.conf import settings

    if not settings.configured:
        settings.configure(USE_I18N=False, LOGGING_CONFIG=None)
        require("django").setup()

    class User(Greeter, models.Model):
        name = models.TextField()
        password = models.TextField(choices=[("a", "b")])  # adds `get_password_display` to this class

        class Meta:
            app_label = "shop"
            apps = registry.Apps()

        def delete(self):
            super().delete()

        def verify(self):
            models.IntegerField().get_prep_value(self.password)

    return User(**ROW)


@pytest.fixture
def sqlalchemy_row():
    orm = require("sqlalchemy.orm")
    from sqlalchemy import Enum, create_mock_engine

    class User(Greeter, orm.declarative_base()):
        __tablename__ = "users"
        name: orm.Mapped[str] = orm.mapped_column(primary_key=True)
        password: orm.Mapped[str]

        def verify(self):
            Enum("a").result_processor(create_mock_engine("sqlite://", print).dialect, None)(self.password)

    return User(**ROW)


@pytest.fixture
def sqlmodel_row():
    sqlmodel = require("sqlmodel")

    class User(Greeter, sqlmodel.SQLModel, table=True):
        metadata = sqlmodel.MetaData()
        name: str = sqlmodel.Field(primary_key=True)
        password: str

        def verify(self):
            User.model_validate({"password": self.password})

    engine = sqlmodel.create_engine("sqlite://")
    User.metadata.create_all(engine)
    with sqlmodel.Session(engine) as session:
        session.add(user := User(**ROW))
        session.commit()  # which expires its fields
        yield user
    engine.dispose()


@pytest.fixture
def peewee_row():
    peewee = require("peewee")

    class User(Greeter, peewee.Model):
        name = peewee.TextField()
        password = peewee.TextField()

        def verify(self):
            User.get(User.password == self.password, User.name == "bob")

    with closing(peewee.SqliteDatabase(":memory:")) as database:
        User.bind(database)
        User.create_table()
        yield User.create(**ROW)


@pytest.fixture
def pydantic1_row():
    library = require("pydantic.v1")

    class User(Greeter, library.BaseModel):
        name: str
        password: str

        def verify(self):
            library.parse_obj_as(dict[str, int], {self.password: "a"})

    return User(**ROW)


@pytest.fixture
def pydantic2_row():
    class User(Greeter, pydantic.BaseModel):
        name: str
        password: str

        @pydantic.model_validator(mode="after")
        def check(self):
            return self

        def model_dump(self):
            return super().model_dump()

        def verify(self):
            User(password=self.password)

    return User(**ROW)


@pytest.fixture
def attrs_row():
    attrs = require("attrs")

    @attrs.define
    class User(Greeter):
        name: str = attrs.field(validator=attrs.validators.in_(["ada"]))
        password: str
        as_dict = attrs.asdict

        def verify(self):
            self.name = self.password

    return User(**ROW)


@pytest.fixture
def msgspec_row():
    msgspec = require("msgspec")

    class User(Greeter, msgspec.Struct):
        name: str
        password: str

        def verify(self):
            msgspec.convert(self.password, Literal["a"])

    return User(**ROW)


FRAMEWORKS = ["django", "sqlalchemy", "sqlmodel", "peewee", "pydantic1", "attrs", "msgspec"]
TRY_EVERYTHING = """
print(user)
for name in names:
    for args in [(), ("password",)]:
        try:
            print(await getattr(user, name)(*args))
        except Exception as error:
            print(repr(error))
await user.hello()
"""


@pytest.mark.guarantee("granted-objects")
@pytest.mark.filterwarnings("ignore:Core Pydantic V1")
@pytest.mark.parametrize(
    "framework", ["pydantic2", *(pytest.param(each, marks=pytest.mark.slow) for each in FRAMEWORKS)]
)
async def test_no_snippet_learns_the_secret_field_of_a_record(node, request, framework, caplog):
    user = request.getfixturevalue(f"{framework}_row")
    for grant in (exported, as_capability, offered_capability):
        assert list(grant(user).functions) == ["hello", "verify"]
    assert len(describe_methods("user", user)) == 2
    assert (await node.run("await user.hello()", capabilities={"user": user})).value == {"name": "ada"}
    names = [name for name in dir(type(user)) if not name.startswith("_")]
    result = await node.run(TRY_EVERYTHING, capabilities={"user": user}, values={"names": names})
    assert result.value == {"name": "ada"}
    assert "CANARY" not in result.stdout + result.stderr
    assert "CANARY" in caplog.text, "the error of `verify` has the secret"


@pytest.mark.guarantee("granted-objects")
async def test_only_offers_a_method_of_the_framework(node):
    class Settings(pydantic.BaseModel):
        name: str = "ada"

    for grant in (exported, leash):
        held = grant(Settings(), only=["model_dump"])
        assert (await node.run("await it.model_dump()", capabilities={"it": held})).value == {"name": "ada"}
    with pytest.raises(LocalError, match="only="):
        exported(Settings())


@pytest.mark.guarantee("granted-objects")
@pytest.mark.slow
def test_manager_that_django_builds_offers_only_the_applications_methods(django_row):
    from django.db import models

    class Orders(models.QuerySet):
        def names(self): ...

    class Mine(models.Manager):
        def count_mine(self): ...

    class Derived(models.Manager.from_queryset(Orders)): ...

    for manager in (Orders.as_manager(), Derived()):
        assert list(exported(manager).functions) == ["names"]
    assert list(exported(Mine.from_queryset(Orders)()).functions) == ["count_mine", "names"]
    with pytest.raises(LocalError, match="only="):
        exported(type(django_row).objects)


def test_named_tuple_cannot_be_searched():
    class Login(NamedTuple):
        password: str

        def hello(self): ...

    assert list(exported(Login("CANARY")).functions) == ["hello"]


@pytest.mark.guarantee("granted-objects")
def test_listing_methods_evaluates_no_descriptor():
    evaluated = []

    class Lazy:
        def __get__(self, instance, owner):
            evaluated.append("lazy")
            return print

    class Shop:
        lazy = Lazy()
        cached = functools.cached_property(evaluated.append)
        computed = property(evaluated.append)

        def plain(self, value=None): ...

        fixed = functools.partialmethod(plain, 1)
        memo = functools.cache(plain)
        of_class = classmethod(plain)
        single = functools.singledispatchmethod(plain)
        static = staticmethod(plain)

    assert list(exported(Shop).functions) == ["fixed", "memo", "of_class", "plain", "single", "static"]
    assert evaluated == []
    assert exported(Shop, only=["lazy"]).functions == {"lazy": print}


@pytest.mark.guarantee("granted-objects")
@pytest.mark.parametrize("decorate", [final, dataclasses.dataclass])
@pytest.mark.parametrize("base", [queue.Queue, configparser.ConfigParser, dict, pytest.MonkeyPatch])
def test_object_offers_no_method_of_a_library(caplog, decorate, base):
    @decorate
    class Inbox(Greeter, base):
        copy_file = staticmethod(Path.copy)

        def put(self): ...

    for grant in (exported, as_capability, offered_capability):
        assert list(grant(Inbox()).functions) == ["hello", "put"]
    assert not caplog.messages


@pytest.mark.guarantee("granted-objects")
@pytest.mark.parametrize(("thing", "name"), [(Path(), "exists"), (queue.Queue(), "put"), ({}, "get")])
def test_object_of_the_standard_library_needs_only(thing, name):
    with pytest.raises(LocalError, match=r"no method of its own .* `exported\(\.\.\., only="):
        exported(thing)
    with pytest.raises(LocalError, match="name it in `only`"):
        exported(thing, max_calls={name: 1})
    assert list(exported(thing, only=[name]).functions) == [name]
    with pytest.raises(LocalError, match="not a capability"):
        offered_capability(thing)


def test_only_can_name_the_call_of_an_object():
    assert list(exported(Mock(), only=["__call__"]).functions) == [""]


def test_object_of_a_library_offers_that_librarys_methods():
    assert "setenv" in exported(pytest.MonkeyPatch()).functions


def test_installed_record_offers_the_methods_of_its_own_distribution(tmp_path, monkeypatch):
    sources = {
        "shop_base": "class Own:\n def hello(self): ...",
        "shop_library": "import dataclasses\n@dataclasses.dataclass\nclass Foreign:\n def dump(self): ...",
        "shop_models": "import dataclasses, shop_base, shop_library\n"
        "@dataclasses.dataclass\nclass User(shop_base.Own, shop_library.Foreign): ...",
    }
    for name, source in sources.items():
        (tmp_path / f"{name}.py").write_text(source)
    for name, files in {"shop": "shop_base.py,,\nshop_models.py,,", "library": "shop_library.py,,"}.items():
        (tmp_path / f"{name}-1.dist-info").mkdir()
        (tmp_path / f"{name}-1.dist-info/RECORD").write_text(files)
    monkeypatch.syspath_prepend(tmp_path)
    try:
        assert list(exported(importlib.import_module("shop_models").User).functions) == ["hello"]
    finally:
        for name in sources:
            sys.modules.pop(name, None)


@pytest.mark.parametrize(
    ("module", "name", "bases", "method"),
    [
        ("tortoise.models", "Model", (), "delete"),
        ("pony.orm.core", "Entity", (), "to_dict"),
        ("mongoengine.base.document", "BaseDocument", (), "to_json"),
        ("google.protobuf.message", "Message", (), "SerializeToString"),
        ("shop_sdk", "BaseModel", (pydantic.BaseModel,), "to_dict"),
    ],
)
def test_record_of_a_library_withholds_the_methods_of_its_base(monkeypatch, module, name, bases, method):
    monkeypatch.setitem(sys.modules, "shop_sdk", SimpleNamespace(__file__="/site-packages/shop_sdk.py"))
    base = type(name, bases, {"__module__": module, method: lambda _: ROW})
    members = {"__module__": "shop_sdk", "hello": lambda _: None}
    members["hello"].__module__ = "shop_sdk"
    assert list(exported(type("User", (base,), members)).functions) == ["hello"]


@pytest.mark.parametrize(
    "bind",
    [
        lambda _self, instance, _owner: functools.partial(Greeter.hello, instance),
        lambda _self, instance, owner: Greeter.hello.__get__(instance, owner),
        lambda _self, instance, _owner: lambda: instance,
    ],
)
def test_method_behind_a_descriptor_is_offered(bind):
    class Shop:
        hello = type("Decorator", (), {"__get__": bind})()
        value = type("ClassProperty", (), {"__get__": bind})()

    assert list(exported(Shop).functions) == ["hello"]
    assert list(exported(dataclasses.dataclass(Shop)).functions) == ["hello"]
