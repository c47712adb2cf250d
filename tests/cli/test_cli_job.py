"""`ww job`, and the files from which it reads items."""

import json
import time

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import WAIT_SECONDS

from wetware.cli.work.job_items import read_items
from wetware.errors import LocalError

pytestmark = PYTHON_GUESTS
ROWS = {"7": {"id": "7", "name": "Zoë"}}
PRICES = {"tea": {"name": "tea", "price, EUR": "3,50"}}


@pytest.mark.parametrize(
    ("name", "content", "items"),
    [
        ("stdin", "ada \r\n\r\nbob".encode("utf-16"), {"ada": "ada", "bob": "bob"}),
        ("a.CSV", "id;name\r\n7;Zoë\r\n;\r\n".encode("utf-8-sig"), ROWS),
        ("a.jsonl", json.dumps(ROWS["7"]).encode(), ROWS),
        ("a.json", json.dumps(ROWS).encode(), ROWS),
        ("excel.csv", "sep=;\r\nid;name\r\n7;Zoë\r\n\x1a".encode(), ROWS),
        ("long.csv", b"id,text\n7," + b"x" * 200_000, {"7": {"id": "7", "text": "x" * 200_000}}),
        ("blank.csv", "  \nid;name\n \t\n7;Zoë\n ; ; \n".encode(), ROWS),
        ("blank.json", json.dumps([{}, {"name": " "}, ROWS["7"], None]).encode(), ROWS),
        ("typed.csv", b"id, a\n7,x", {"7": {"id": "7", "a": "x"}}),
        ("spaced.csv", b'id, a, b\n7, "x; y, z", w', {"7": {"id": "7", "a": "x; y, z", "b": "w"}}),
        ("trailing.csv", "id;name;;\n7;Zoë;;".encode(), ROWS),
        ("padded.csv", "\xa0id ; name\n7;Zoë".encode(), ROWS),
        ("comma.tsv", b"name\tprice, EUR\ntea\t3,50", PRICES),
        ("hint.csv", b"sep=;\nname;price, EUR\ntea;3,50", PRICES),
        ("quoted.csv", b'name;"price, EUR"\ntea;3,50', PRICES),
        (
            "settled.csv",
            b"name;price, EUR\ntea;3,50\npie;4",
            PRICES | {"pie": {"name": "pie", "price, EUR": "4"}},
        ),
        ("broken.csv", b'"a\nb";c\n7;x,y,z', {"7": {"a\nb": "7", "c": "x,y,z"}}),
        (
            "tags.csv",
            b"id,tags\n7,a;b\n8,c;d",
            {"7": {"id": "7", "tags": "a;b"}, "8": {"id": "8", "tags": "c;d"}},
        ),
        ("column.csv", b"id\na;b\nc", {"a;b": {"id": "a;b"}, "c": {"id": "c"}}),
        ("frame.csv", b",a\n0,x", {"0": {"": "0", "a": "x"}}),
        ("header.csv", b"name;price, EUR\n", {}),
        ("separators.csv", b";;\n", {}),
        ("empty.csv", b"", {}),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_items_are_read_from_common_file_formats(name, content, items):
    assert read_items(content, name, None, None) == items


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (b"a,b\n1,2\n1,3", "have the same key '1'"),
        (b"a,b\n ,2", "no key in the field 'a'"),
        (b"a\n1,2", "more fields"),
        (b"a\n\xe9", "save it as UTF-8"),
        (b'id,name\n1,a\n2,"open\n3,b\n', "line 3 .* not valid CSV"),
        (b"id,name,name\n1,a,b", "several columns called 'name'"),
        (b"id,a, a\n7,x,y", "several columns called 'a'"),
        (b"name;price, EUR\ntea;3,50\ncake;4,20", "has commas and semicolons: .* --delimiter"),
        (b"name;price, EUR;note\ntea;3,50", "has commas and semicolons: .* --delimiter"),
        (b"id,,\n1,a,b", "unnamed columns"),
        (b"PK\x03\x04", "save it as CSV"),
    ],
)
def test_error_for_an_unusable_item_file_states_the_cause(content, problem):
    with pytest.raises(LocalError, match=problem):
        read_items(content, "a.csv", None, None)


@pytest.mark.parametrize("delimiter", [",", ";", "\t"])
@pytest.mark.parametrize(
    "title", ["Prices", "Prices\n", "Prices|", "Prices|\n|", "Prices\nof March", '"A, B"']
)
def test_title_above_the_header_is_named_as_the_cause(title, delimiter):
    content = f"{title}\nname|price\ntea|3\n".replace("|", delimiter).encode()
    with pytest.raises(LocalError, match="title above the header"):
        read_items(content, "a.csv", None, None)


@pytest.mark.parametrize(
    ("content", "advice", "option", "first"),
    [
        (
            b"id\tLast, First\n1\tA, B\n",
            r"--delimiter tab for the columns \['id', 'Last, First'\]",
            "tab",
            "1",
        ),
        (b"id,tags (a;b)\n1,p;q\n", r"--delimiter ',' for the columns \['id', 'tags \(a;b\)'\]", ",", "1"),
        (b"query\nselect 1;\nselect 2;\n", "only one column, pass --delimiter ','", ",", "select 1;"),
    ],
)
def test_refusal_names_the_option_that_reads_the_table(content, advice, option, first):
    with pytest.raises(LocalError, match=advice):
        read_items(content, "a.csv", None, None)
    assert next(iter(read_items(content, "a.csv", None, None, option))) == first


def test_tsv_file_with_another_delimiter_is_refused():
    with pytest.raises(LocalError, match=r"has no tabs, .* --delimiter"):
        read_items(b"id,name\n7,Ada", "a.tsv", None, None)


def test_title_with_another_delimiter_is_not_taken_for_the_header():
    with pytest.raises(LocalError, match="title above the header"):
        read_items(b"Prices, March\nname;price\ntea;3,50", "a.csv", None, None)


@pytest.mark.parametrize(("option", "character"), [(";", ";"), ("|", "|"), ("tab", "\t"), ("\\t", "\t")])
@pytest.mark.parametrize("name", ["a.csv", "a.tsv", "stdin"])
def test_delimiter_option_decides(name, option, character):
    content = f"name{character}price, EUR\ntea{character}3,50".encode()
    assert read_items(content, name, None, None, option) == PRICES


@pytest.mark.parametrize(("form", "delimiter"), [(None, ""), (None, ";;"), (None, '"'), ("json", ";")])
def test_unusable_delimiter_option_is_refused(form, delimiter):
    with pytest.raises(LocalError, match="--delimiter"):
        read_items(b"a;b\n1;2", "a.csv", form, None, delimiter)


def test_rows_that_start_with_different_fields_need_a_key_option():
    content = b'{"id": "A1", "name": "Ada"}\n{"name": "Bob", "id": "B2"}'
    with pytest.raises(LocalError, match=r"item 2 .* 'name', .* 'id': .* --key"):
        read_items(content, "a.jsonl", None, None)
    assert list(read_items(content, "a.jsonl", None, "id")) == ["A1", "B2"]


@pytest.mark.parametrize("key", ["id", " id"])
def test_key_column_is_found_by_its_trimmed_name_and_as_typed(key):
    assert list(read_items(b"name, id\nAda,7", "a.csv", None, key)) == ["7"]


@pytest.mark.slow
@pytest.mark.timeout(4 * WAIT_SECONDS)
def test_stopping_a_node_lets_its_running_job_finish(fleet):
    def job(*words, **options):
        return json.loads(fleet.ww("job", *words, "--json", code=0, **options).stdout or "{}")

    data, program = str(fleet.folder / "kept"), fleet.folder / "copy.py"
    program.write_text("import time\ntime.sleep(4)\nopen('out', 'w').write(item)\n")
    fleet.start("--data", data, "--grace", "1m")
    job("schedule", "q", "nightly", "--cron", "@yearly")
    assert job("add", "q", "--from", "-", stdin=b"ada\nbob\n") == {"added": 2, "existing": 0}
    job("cancel", "q", "bob")
    job("use", "q", str(program), "--max-attempts", "1", "--capability", "state=store:app/")
    while job("show", "q", "ada")["state"] == "waiting":
        time.sleep(0.1)
    fleet.ww("stop", "--all", "--timeout", "1m", code=0)
    fleet.start("--data", data)
    shown = job("show", "q", "ada", "--save", str(fleet.folder))
    assert (shown["state"], shown["value"], len(shown["attempts"])) == ("done", 3, 1)
    assert (fleet.folder / "out").read_text() == "ada"
    assert b"killed" in fleet.ww("job", "show", "q", "bob", code=0).stdout
    assert b"already done" in fleet.ww("job", "cancel", "q", "ada", code=127).stderr
    assert b"'ada' is done" in fleet.ww("job", "retry", "q", "ada", code=0).stderr
    assert job("logs", "q", "ada", "--attempt", "1")["reason"]["text"] == "exited with code 0"
    assert b"0 jobs again" in fleet.ww("job", "retry", "q", code=0).stdout
    retried = fleet.ww("job", "retry", "q", "bob", code=0)
    assert b"1 job again, of which 1 had been cancelled" in retried.stdout
