"""Extracting the reply from the output of untrusted code."""

import json

import pytest
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware.base.steps import finish
from wetware.sandbox.replies import MAX_REPLY_BYTES, extracting_reply, result_fields

pytestmark = OTHER_MODE_NIGHTLY

TOKEN = "0" * 32


def extract_reply(output, token):
    found = finish(extracting_reply(output, token))
    return None if isinstance(found, int) else found


def written(reply, after=b""):
    content = reply if isinstance(reply, bytes) else json.dumps(reply).encode()
    return bytearray(b"before" + f"{TOKEN}{len(content):08x}".encode() + content + after)


def test_result_record_of_a_snippet_is_extracted_from_the_captured_output():
    output = written({"value": 1, "files": [["a/b", 2]]}, b"hiafter")
    assert extract_reply(output, TOKEN) == {"value": 1, "files": {"a/b": b"hi"}}
    assert output == b"beforeafter"


def test_files_with_escaping_paths_are_dropped():
    names = ["../a", "/a", "a/../../b", "", ".", "kept"]
    output = written({"files": [[name, 1] for name in names]}, b"123456")
    assert extract_reply(output, TOKEN) == {"files": {"kept": b"6"}}
    assert output == b"before"


@pytest.mark.parametrize(
    "output",
    [
        b"",
        TOKEN.encode(),
        f"{TOKEN}zzzzzzzz".encode(),
        f"{TOKEN}-0000001".encode(),
        f"{TOKEN}{MAX_REPLY_BYTES + 1:08x}".encode() + bytes(MAX_REPLY_BYTES + 1),
        written(b"[]"),
        written(b"{"),
        written({"files": 1}),
        written({"files": [["a", 9]]}),
        written({"files": [["a", -1]]}),
        written({"files": [[1, 0]]}),
        written({"files": [["a", "b"]]}),
    ],
    ids=range(12),
)
def test_malformed_reply_is_not_extracted_from_the_captured_output(output):
    before = bytes(output)
    assert extract_reply(bytearray(output), TOKEN) is None
    assert bytes(output) == before


def test_repr_that_is_not_text_is_dropped():
    assert result_fields({"repr": 10**5000})["value_repr"] == ""


@pytest.mark.guarantee("errors")
@ISOLATED_TOO
def test_error_of_a_reply_is_checked_and_bounded():
    valid = dict.fromkeys(("name", "message", "traceback"), "x" * (5 << 20))
    error = result_fields({"error": valid})["error"]
    assert [len(getattr(error, name)) for name in valid] == [200, 4 << 20, 50_000]
    for invalid in None, "text", [], {}, {**valid, "name": b"x"}, {**valid, "message": 10**5000}:
        assert result_fields({"error": invalid})["error"] is None


def test_incomplete_reply_reports_the_size_at_which_it_is_worth_decoding_again():
    output = written({"files": [["a", 9], ["b", 100]]})
    assert finish(extracting_reply(output, TOKEN)) == len(output) + 109
