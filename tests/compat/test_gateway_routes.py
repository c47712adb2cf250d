"""The gateway keeps the routes and fields that `collect_routes.py` has recorded for the previous release."""

import json
from pathlib import Path

import pytest
from collect_routes import describe_routes
from versions import PREVIOUS_RELEASE


@pytest.fixture(scope="module")
def today():
    return describe_routes()


@pytest.fixture
def before():
    return json.loads(
        (Path(__file__).parent / f"routes_v{PREVIOUS_RELEASE}.json").read_text(encoding="utf-8")
    )


def breaking_changes(before, after):
    """Return the fields that were lost, and those that an earlier request would now lack."""

    def is_demand(field):
        return field.startswith("request") and field.endswith(": required")

    lost = [field for field in before if field not in after and not is_demand(field)]
    demands = [field for field in after if field not in before and is_demand(field)]
    known = {"request", *(field.partition(":")[0] for field in before)}
    return lost + [field for field in demands if field.rpartition(".")[0] in known]


@pytest.mark.parametrize(
    ("before_fields", "after_fields", "breaks"),
    [
        (["200.id: string"], ["200.id: integer"], True),
        (["200.id: required"], [], True),
        ([], ["request.key: required"], True),
        (["request.key: required"], ["200.new: required"], False),
        ([], ["request.new: object", "request.new.key: required"], False),
    ],
)
def test_field_check_tells_breaking_changes_from_additions(before_fields, after_fields, breaks):
    assert bool(breaking_changes(before_fields, after_fields)) == breaks


@pytest.mark.parametrize("application", ["api", "ports"])
def test_routes_of_the_previous_release_still_exist(before, today, application):
    # FastAPI answers HEAD with the route for GET, without listing it.
    implied = {route.replace("GET ", "HEAD ", 1) for route in today[application]}
    assert set(before[application]) <= {*today[application], *implied}


def test_requests_and_responses_keep_their_fields(before, today):
    for route, fields in before["bodies"].items():
        assert not breaking_changes(fields, today["bodies"][route]), route
