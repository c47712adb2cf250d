"""The names, arguments, flags, schemas and loggers that the previous release has documented still exist.

`collect.py` has recorded them, and describes the current interface in a separate process. Additions are
allowed.
"""

import importlib.util
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from versions import PREVIOUS_RELEASE, ROOT

HERE = Path(__file__).parent
RECORD = HERE / f"interface_v{PREVIOUS_RELEASE}.json"
BEFORE = json.loads(RECORD.read_text(encoding="utf-8"))
POSITIONAL, NAMED, REST = "positional", "named", "rest"
REMOVED = {"wetware.leash: it takes no 'typed'"}
"""What this release has removed on purpose. The changelog has an upgrade step for each."""
INTERNAL = ("wetware.Process: .charge_for", "wetware.Process: .open_direct_calls")
"""Members that have changed, and that the record has although no page of the manual shows them."""
FRAMEWORKS = {
    "wetware.agents.langchain": "langchain_core",
    **{f"wetware.agents.{name}": name for name in ("deepagents", "inspect_ai", "smolagents")},
}
"""The modules that import an agent framework, which only the integration suite installs."""
UNAVAILABLE = {module for module, package in FRAMEWORKS.items() if importlib.util.find_spec(package) is None}


@pytest.fixture(scope="module")
def today():
    """Provide the current description of all names that the record lists."""
    told = subprocess.run(
        [sys.executable, str(HERE / "collect.py"), str(ROOT), "--like", str(RECORD)],
        env={name: value for name, value in os.environ.items() if name != "PYTHONPATH"},
        capture_output=True,
        timeout=120,
        check=False,
    )
    assert told.returncode == 0, told.stderr.decode()
    return json.loads(told.stdout)


def parameters(text):
    """Parse the output of `collect.signature_text` into name -> (parameter kind, whether optional)."""
    found, how = {}, {POSITIONAL, NAMED}
    words = text.split(", ") if text else []
    for word in words:
        name = word.strip("*=")
        if word == "/":
            found = {name: ({POSITIONAL}, optional) for name, (_, optional) in found.items()}
        elif word.startswith("*") and name:
            found[word] = ({REST}, True)
        if word.startswith("*") and not word.startswith("**"):
            how = {NAMED}
        elif name and name != "/" and not word.startswith("*"):
            found[name] = (how, word.endswith("="))
    return found


def lost_arguments(before, after):
    """Describe the ways in which calls written for one signature would fail with another."""
    if before is None or after is None:
        return []
    old, new = parameters(before), parameters(after)
    lost = []
    for name, (how, optional) in old.items():
        if name not in new:
            lost.append(f"it takes no {name!r}")
        elif not how <= new[name][0]:
            lost.append(f"{name!r} is no longer {' and '.join(sorted(how - new[name][0]))}")
        elif optional and not new[name][1]:
            lost.append(f"{name!r} has to be given")
    lost += [f"{name!r} is new, and has to be given" for name in new if name not in old and not new[name][1]]
    in_order = [[name for name, (how, _) in one.items() if POSITIONAL in how] for one in (old, new)]
    if not lost and in_order[1][: len(in_order[0])] != in_order[0]:
        lost.append(f"its arguments have another order: {after}")
    return lost


def test_signature_check_detects_removed_arguments():
    assert lost_arguments("a, b=, *, c, d=", "a, b=, new=, *, d=, c, e=") == []
    assert lost_arguments("a, *, c=", "a, c=") == []
    assert lost_arguments("a, b", "a, *, b") == ["'b' is no longer positional"]
    assert lost_arguments("a, b=", "a, b") == ["'b' has to be given"]
    assert lost_arguments("a, b", "b, a") == ["its arguments have another order: b, a"]
    assert lost_arguments("*, a", "") == ["it takes no 'a'"]
    assert lost_arguments("", "x, *, y") == [
        "'x' is new, and has to be given",
        "'y' is new, and has to be given",
    ]
    assert lost_arguments("a, **more", "a") == ["it takes no '**more'"]
    assert lost_arguments("a, /", "x, /") == ["it takes no 'a'", "'x' is new, and has to be given"]


def lost_members(before, after):
    """Describe the incompatible changes to a class."""
    lost = []
    for name, was in before.get("members", {}).items():
        now = after["members"].get(name)
        kind, _, signature = was.partition(": ")
        if now is None:
            lost.append(f".{name} is not there")
        elif now.partition(": ")[0] != kind:
            lost.append(f".{name} was: {was}, and is: {now}")
        elif signature or ":" in was:
            lost += [f".{name}(): {one}" for one in lost_arguments(signature, now.partition(": ")[2])]
    return lost


def lost_of_name(before, after):
    """Describe the incompatible changes to a name."""
    if "missing" in after:
        return [f"it is not there ({after['missing']})"]
    if after["kind"] != before["kind"] and before["kind"] != "value":
        return [f"it was a {before['kind']}, and is a {after['kind']}"]
    lost = lost_members(before, after)
    if "call" in before:
        lost += lost_arguments(before["call"], after.get("call"))
    if not after.get("is one", True):
        lost.append("there are two of it: the one of the old path is not the one that wetware itself uses")
    lost += [
        f"`except {one}` no longer catches it"
        for one in before.get("caught as", [])
        if one not in after["caught as"]
    ]
    if before["kind"] == "protocol":
        lost += [
            f"users have written no .{name}" for name in after["members"] if name not in before["members"]
        ]
    if "served by" in before:
        for name, signature in after["served by"].items():
            was = before["served by"].get(name)
            if was is None:
                lost.append(f"users have written no method {name} for its server")
            else:  # here wetware is the caller
                lost += [f"servers' {name}(): {one}" for one in lost_arguments(signature, was)]
    return lost


def test_documented_modules_can_be_imported(today):
    lost = [f"{name}: {why}" for name, why in today["modules"].items() if why and name not in UNAVAILABLE]
    assert not lost, "\n".join(lost)
    assert today["modules"].keys() == BEFORE["names"].keys()


@pytest.mark.slow
@pytest.mark.parametrize("module", BEFORE["names"])
def test_documented_names_keep_their_members_and_arguments(today, module):
    if module in UNAVAILABLE:
        pytest.skip(f"needs {FRAMEWORKS[module]}, which `make.py integration` installs")
    lost = [
        f"{module}.{name}: {one}"
        for name, was in BEFORE["names"][module].items()
        for one in lost_of_name(was, today["names"][module][name])
        if f"{module}.{name}: {one}" not in REMOVED and not f"{module}.{name}: {one}".startswith(INTERNAL)
    ]
    assert not lost, "\n".join(lost)


@pytest.mark.slow
@pytest.mark.parametrize("command", BEFORE["commands"])
def test_commands_accept_all_earlier_options(today, command):
    assert command in today["commands"], f"there is no `{command}`"
    before, now = BEFORE["commands"][command], today["commands"][command]
    lost = []
    for name, was in before["options"].items():
        found = now["options"].get(name)
        if found is None:
            lost.append(f"{command} takes no {name}")
            continue
        lost += [
            f"{command} {name}: {trait} was {was[trait]}, and is {found.get(trait)}"
            for trait in ("takes", "repeatable", "variable")
            if trait in was and found.get(trait) != was[trait]
        ]
        gone = set(was.get("choices", ())) - set(found.get("choices", was.get("choices", ())))
        lost += [f"{command} {name} takes no {one}" for one in sorted(gone)]
    for name, found in now["options"].items():
        if found.get("required") and not before["options"].get(name, {}).get("required"):
            lost.append(f"{command} {name} has to be given")
    was, found = ([(one["count"], one["required"]) for one in each["arguments"]] for each in (before, now))
    if was != found[: len(was)] or any(required for _, required in found[len(was) :]):
        lost.append(f"{command} takes other arguments: {now['arguments']} in place of {before['arguments']}")
    assert not lost, "\n".join(lost)


def test_exit_codes_keep_their_meanings(today):
    for number, meaning in BEFORE["exit codes"]["ww"].items():
        now = today["exit codes"]["ww"].get(number, "nothing")
        assert now.partition(":")[0] == meaning.partition(":")[0], (
            f"exit code {number} was {meaning}, and is {now}"
        )


def test_exit_reasons_keep_their_codes_and_json(today):
    for was, now in zip(BEFORE["exit codes"]["ends"], today["exit codes"]["ends"], strict=True):
        assert (was["wait"], was["exit"]) == (now["wait"], now["exit"]), was["json"]
        assert was["json"].items() <= now["json"].items()


def test_ids_names_and_offsets_in_the_schemas_are_unchanged_since_earlier_versions(today):
    lost = []
    for number, was in BEFORE["schemas"].items():
        now = today["schemas"].get(number)
        if now is None:
            lost.append(f"{was['name']} ({number}) is not there")
            continue
        for name, place in was["inside"].items():
            if now["inside"].get(name) != place:
                lost.append(
                    f"{was['name']}.{name} was {place}, and is {now['inside'].get(name, 'not there')}"
                )
    assert not lost, "\n".join(lost)


def test_go_sdk_keeps_all_earlier_declarations(today):
    lost = [line for line in BEFORE["go"] if line not in today["go"]]
    assert not lost, "sdk/go no longer has\n" + "\n".join(lost)


@pytest.mark.parametrize("name", BEFORE["loggers"])
def test_documented_logger_is_still_used(today, name):
    assert name in today["loggers"]
