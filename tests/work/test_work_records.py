"""Records of work, as earlier and later versions read them."""

import pytest

from wetware.base import plain_data
from wetware.errors import LocalError
from wetware.work.core.records import JOB, PROGRAM, USE, Job, Place, Use, has_later_names

STORED_USE = {"form": 1, "source": "item", "suffix": "", "spec": {"limits": {"memory": 9}}, "tries": 2}
STORED_JOB = {"form": 1, "item": ["a", 1], "begun": 1, "holder": 7, "due": 0.0}
"""The fields of the first version, all of which it wrote."""


def test_what_the_first_version_wrote():
    assert Use.read(plain_data.encode(STORED_USE)) == Use("item", spec={"limits": {"memory": 9}}, tries=2)
    assert Job.read(plain_data.encode(STORED_JOB)) == Job(item=["a", 1], begun=1, holder=7)


def test_what_the_first_version_reads():
    assert plain_data.decode(Job(item=3, begun=1, holder=7).content()).keys() <= STORED_JOB.keys()
    assert plain_data.decode(Use("item", tries=2).content()).keys() <= STORED_USE.keys()
    assert (Use("item").kind, Use("item", at_once=3).kind, Use("item", rate=0.5).kind) == (
        USE,
        PROGRAM,
        PROGRAM,
    )


def test_names_that_earlier_nodes_do_not_look_up():
    assert not has_later_names({"network": True, "dirs": {}, "capabilities": {}})
    assert has_later_names({"secrets": {}})
    assert has_later_names({"capabilities": {}}, "capabilities")
    assert Use("item", named=True).kind == PROGRAM


def test_places():
    place = Place("work/ada/mail/", JOB, "a/b")
    assert Place.of("work/ada/mail/job/a/b") == place
    assert (str(place), place.account) == ("work/ada/mail/job/a/b", "ada")
    assert Place.of("work/ada/mail/use") == Place("work/ada/mail/", USE)
    assert Place.of("work/ada/mail/later/a") == Place("work/ada/mail/", "later/", "a")
    for other in ("work/ada", "work/ada/mail", "holder/7", "works/ada/mail/job/a"):
        assert Place.of(other) is None


@pytest.mark.parametrize("fields", [{"form": 2}, {"form": 1, "new": 3}, {"form": 1, "begun": "x"}, 7])
def test_what_cannot_be_read(fields):
    with pytest.raises(LocalError, match="a record of work is"):
        Job.read(plain_data.encode(fields))
