"""`ww actor`, `--capability actor:…`, and classes in application files."""

import json
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import WAIT_SECONDS, Fleet

from wetware.admin.command_error import CommandError
from wetware.cli.apply.application_file import ApplicationFile
from wetware.cli.work.actor_class import load_deployment
from wetware.durable_actors.written_grant import parse_actor_grant
from wetware.errors import LocalError

pytestmark = [*PYTHON_GUESTS, pytest.mark.timeout(8 * WAIT_SECONDS)]

CART = """
from wetware.guest import granted, keyed
print("imported")

class Cart:
    def __init__(self):
        self.items = []

    def add(self, item):
        print("adding")
        self.items.append(item)
        keyed.emit(item)
        return self.items

    def refuse(self, text):
        raise ValueError(text)

    def remind(self):
        keyed.send(keyed.actor(keyed.key()).add, "later", delay=3600, name="reminder")
"""
ESCAPE = "\x1b[2J\u202e\n"
APP = 'name = "shop"\n'
ACTOR = APP + '[actor.Cart]\nprogram = "cart.py"\n'


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "cart.py").write_text(CART)
    (tmp_path / "job.py").write_text("print(await cart.add('job'))\nawait cart.remind()\n")
    return tmp_path


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    fleet = Fleet(tmp_path_factory.mktemp("actors"))
    try:
        fleet.start("--data", str(fleet.folder / "node"))
        yield fleet
    finally:
        fleet.close()


@pytest.fixture
def ww(fleet, folder):
    """Runs `ww` as a new account, and returns all that it has printed."""

    def ww(*words, code=0, **options):
        done = fleet.ww(*words, code=code, WW_DATA=str(folder / "account"), **options)
        return (done.stdout if "--json" in words and not code else done.stdout + done.stderr).decode()

    return ww


@pytest.mark.parametrize(
    ("given", "stored"),
    [
        ("actor:Cart", {}),
        ("actor:Cart/a/b:c=d", {"key": "a/b:c=d"}),
        ({"actor": "Cart/a", "only": ["b", "a"]}, {"key": "a", "only": ["a", "b"]}),
    ],
)
def test_written_grant_has_the_stored_form(given, stored):
    assert parse_actor_grant(given).stored == {"kind": "actor", "name": "Cart", **stored}


@pytest.mark.parametrize(
    "given",
    ["actor:", "actor:Cart/", {}, {"actor": "Cart", "onyl": ["a"]}, {"actor": "Cart", "only": "add"}],
)
def test_mistake_in_a_grant_does_not_widen_it(given):
    with pytest.raises(LocalError, match="invalid"):
        parse_actor_grant(given)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (ACTOR + "dir = '.'", "line 4: actor.Cart.dir: unknown key"),
        (ACTOR + "capabilities = { a = { actor = 1 } }", "line 4: .*invalid capability"),
        (ACTOR + "[service.Cart]\nprogram = 'cart.py'", "line 2: actor.Cart: a service has the same name"),
        (APP + "[actor.Cart]\nprogram = 'no.py:Cart'", "line 3: .*'no.py' does not exist"),
    ],
)
def test_problem_in_the_table_of_a_class_is_reported_with_its_line(folder, text, problem):
    (folder / "app.toml").write_text(text)
    with pytest.raises(CommandError, match=problem):
        ApplicationFile(str(folder / "app.toml"))


@pytest.mark.parametrize(
    ("file", "source", "problem"),
    [
        ("cart.py", "\n1 / 0", "cart.py, line 2: ZeroDivisionError"),
        ("cart.py", "Cart = 1", "has no class 'Cart'"),
        ("queue.py", CART, "not a free module name"),
    ],
)
async def test_file_without_a_usable_class_is_refused_and_leaves_no_module(folder, file, source, problem):
    (folder / file).write_text(source)
    with pytest.raises(LocalError, match=problem):
        await load_deployment(folder / file, "Cart", {})
    assert "cart" not in sys.modules


@pytest.mark.slow
def test_class_is_registered_called_inspected_and_removed(ww, folder):
    assert "not registered" in ww("actor", "call", "Cart", "a", "add", "tea", code=None, WW_TIMEOUT="60s")
    for _ in range(2):
        state = json.loads(ww("actor", "register", "--json", "--memory=200MiB", f"{folder}/cart.py:Cart"))
        assert (state["version"], state["ready"]) == (1, 1)
    assert ww("actor", "call", "Cart", "a/b", "add", "tea") == '["tea"]\n'
    assert json.loads(ww("actor", "call", "--json", "Cart", "a/b", "add", "7")) == {"value": ["tea", 7]}
    printed = [
        ww("actor", "call", "Cart", "a/b", "add", ESCAPE),
        ww("actor", "call", "Cart", "a/b", "refuse", ESCAPE, code=1),
        ww("actor", "show", "Cart", "a/b"),
        ww("actor", "events", "--after", "1", "Cart", "a/b"),
    ]
    assert not {"\x1b", "\u202e"} & set("".join(printed))
    assert "ValueError" in printed[1]
    assert "in refuse" in printed[1]
    assert printed[2].startswith("items  ['tea', 7, ")
    assert printed[3] == '2 7\n3 "\\u001b[2J\\u202e\\n"\n'
    assert json.loads(ww("actor", "events", "--json", "Cart", "a/b"))["events"][1] == {
        "number": 2,
        "value": 7,
    }
    assert "has no key" in ww("actor", "show", "Cart", "b", code=127)
    assert "a/b" in ww("actor", "keys", "Cart")
    assert "adding" in ww("actor", "logs", "Cart")
    assert "Cart (actor class)" in ww("service", "ls")
    words = {"_WW_COMPLETE": "bash_complete", "COMP_WORDS": "ww actor keys C", "COMP_CWORD": "3"}
    assert any(ww(**words) == "plain,Cart\n" for _ in range(10))  # a busy machine can miss its short timeout

    ww("job", "use", "--fresh-attempts", "--capability", "cart=actor:Cart/b/c", "q", folder / "job.py")
    ww("job", "add", "q", "j")
    assert "['job']" in ww("job", "logs", "--follow", "q", "j")
    (alarm,) = json.loads(ww("actor", "messages", "--json", "Cart"))["messages"]
    assert (alarm["key"], alarm["name"]) == ("b/c", "reminder")
    assert "reminder" in ww("actor", "messages", "Cart")
    assert "reminder" not in ww("actor", "messages", "--failed", "Cart")
    assert "0 messages discarded" in ww("actor", "retry", "--discard", "Cart", alarm["id"], code=127)
    assert "0 messages retried" in ww("actor", "retry", "--fresh", "Cart", alarm["id"], code=127)
    assert "choose one" in ww("actor", "retry", "--fresh", "--discard", "Cart", alarm["id"], code=2)
    assert "0 jobs again" in ww("job", "retry", "--fresh", "q")
    assert "needs ids" in ww("actor", "retry", "--discard", "Cart", code=2)
    assert "other  not found" in ww("actor", "delete", "Cart", "a/b", "other", code=127)

    ww("actor", "rm", "Cart")
    assert "not registered" in ww("actor", "ls")
    assert "--yes" in ww("actor", "remove", "--purge", "Cart", code=None)
    assert [each["key"] for each in json.loads(ww("actor", "keys", "--json", "Cart"))["keys"]] == ["b/c"]
    ww("actor", "remove", "--purge", "--yes", "Cart")
    assert json.loads(ww("actor", "ls", "--json")) == {"classes": []}
    ww("actor", "remove", "Cart", code=127)


@pytest.mark.slow
def test_apply_deploys_compares_and_prunes_a_class(ww, folder):
    def apply(text, *options):
        (folder / "app.toml").write_text(text)
        parts = json.loads(ww("apply", "--json", *options, folder / "app.toml"))["parts"]
        return {f"{each['kind']} {each['name']}": [each["action"], *each["details"]] for each in parts}

    def refusal(text):
        (folder / "app.toml").write_text(text)
        return ww("apply", folder / "app.toml", code=2)

    queue = '[queue.q]\nprogram = "job.py"\ncapabilities = { cart = { actor = "Cart/a", only = ["add"] } }\n'
    assert apply(ACTOR + queue, "--dry-run") == {"actor Cart": ["create"], "queue q": ["create"]}
    assert json.loads(ww("actor", "ls", "--json")) == {"classes": []}
    apply(ACTOR + queue)
    assert "actor  Cart" in ww("apps")
    ww("job", "add", "q", "j")
    output = ww("job", "logs", "--follow", "q", "j", code=None)
    assert "['job']" in output
    assert "remind was not granted" in output
    ww("actor", "register", f"{folder}/cart.py:Cart")
    assert apply(ACTOR + queue, "--prune") == {"actor Cart": ["unchanged"], "queue q": ["unchanged"]}

    (folder / "cart.py").write_text(CART.replace("adding", "added"))
    ww("secret", "set", "mail", stdin=b"first")
    changed = ACTOR + 'turn_timeout = "10s"\nsecrets = { MAIL = "mail" }\n' + queue
    differences = ["program changed", "secrets MAIL added", "turn_timeout: 5 m 0 s -> 10.0 s"]
    assert apply(changed)["actor Cart"][:4] == ["update", *differences]
    ww("secret", "set", "mail", stdin=b"second")
    assert apply(changed)["actor Cart"] == ["update", "secret mail changed"]
    assert apply(changed)["actor Cart"] == ["unchanged"]
    assert "is the name of a class" in refusal(APP + '[service.Cart]\nprogram = "cart.py"')

    assert apply(APP + queue)["actor Cart"][0] == "keep"
    action, note, warning = apply(APP + queue, "--prune")["actor Cart"]
    assert (action, "its data stays" in note, "q still has" in warning) == ("remove", True, True)
    apply(ACTOR + queue)
    assert ww("actor", "call", "Cart", "a", "add", "tea") == '["job", "tea"]\n'
    assert apply(APP, "--prune", "--delete-actors")["actor Cart"] == ["remove", "with its data"]
    assert json.loads(ww("actor", "ls", "--json")) == {"classes": []}

    ww("actor", "register", f"{folder}/cart.py:Cart")
    assert "actor Cart" not in apply(APP, "--prune", "--delete-actors")
    assert "1 of 1" in ww("actor", "ls")
