"""A template's `max_lifetime`. `tests/kept/test_timeouts.py` has the tests of its timing."""

from datetime import datetime

import pytest
from guests_fixtures import PYTHON_GUESTS
from waiting import until

from wetware.errors import LocalError
from wetware.kept.node.ledger import Address
from wetware.tokens.templates import Template

pytestmark = PYTHON_GUESTS


async def set_lifetime(gateway, **keys):
    await gateway.admin.set_template("default", {"accounts": "all", "isolation": "shared", **keys})


@pytest.mark.slow
async def test_lifetime_is_fixed_at_creation_and_no_request_extends_it(gateway):
    async def post(path, key="", **body):
        answer = await http.post(path, json={"timeout": 1e6, **body}, headers={"idempotency-key": key})
        return answer.raise_for_status().content and answer.json()

    async def fork(box):
        return (await post(f"/sandboxes/{box['sandboxID']}/fork"))[0]["sandbox"]

    def lifetime(box):
        return (
            datetime.fromisoformat(box["expiresAt"]) - datetime.fromisoformat(box["startedAt"])
        ).total_seconds()

    async with gateway.client() as http:
        old = await post("/sandboxes", "old")
        await set_lifetime(gateway, max_lifetime="10h")
        box, offline = await post("/sandboxes", "new"), await post("/sandboxes", allow_internet_access=False)
        for each in box, offline, await fork(old):
            assert 36000 <= lifetime(each) < 37000
            assert each["endAt"] == each["expiresAt"]
        assert (await post("/sandboxes", "old"))["expiresAt"] is None

        for keys in {"max_lifetime": "20h"}, {}:
            await set_lifetime(gateway, **keys)
            path = f"/sandboxes/{box['sandboxID']}"
            await post(f"{path}/timeout")
            (await http.post(f"{path}/pause")).raise_for_status()
            later = [await fork(box), await post(f"{path}/connect"), await post("/sandboxes", "new")]
            assert {each[name] for each in later for name in ("endAt", "expiresAt")} == {box["endAt"]}
        await set_lifetime(gateway, max_lifetime="1h")
        assert lifetime(await fork(box)) < 4600


@pytest.mark.slow
async def test_end_of_the_lifetime_stops_a_running_sandbox(gateway):
    await set_lifetime(gateway, max_lifetime=1, idle=3000)
    async with gateway.client() as http:
        box = (await http.post("/sandboxes", json={"timeout": 3000})).json()["sandboxID"]
        keeper = gateway.node.features.kept.keeper()
        await until(lambda: not keeper.awake)
        assert await keeper.ledger.find(Address(gateway.account, box)) is None
        assert (await http.post(f"/sandboxes/{box}/connect", json={})).status_code == 404


@pytest.mark.parametrize("value", [0, -1, True, "soon", float("inf")])
def test_invalid_lifetime_is_refused(value):
    with pytest.raises(LocalError, match="invalid max_lifetime"):
        Template.parse({"accounts": "all", "max_lifetime": value})
