"""The fast decoder for common snippet requests agrees with the general decoder."""

import pytest

from wetware.base.guest_protocol import snippet_request
from wetware.base.values import plain_data

TOKEN = "0123456789abcdef" * 2
USUAL = snippet_request.default_fields()


@pytest.mark.parametrize(
    "source", ["", "1", 'print("é")\n', "\ud800\0\\", '","name":"<snippet>"', str(USUAL)]
)
def test_output_of_the_fast_encoder_is_readable_by_the_plain_data_decoder(source):
    content = snippet_request.encode(TOKEN, source)
    assert plain_data.decode(content) == {"token": TOKEN, "source": source, **USUAL}
    assert snippet_request.decode(content.decode()) == plain_data.decode(content)


@pytest.mark.parametrize("names", [["f"], ["price", "größe", "shop"], ['","', "]}", ""]])
def test_fast_encoding_carries_the_names_of_capabilities(names):
    content = snippet_request.encode(TOKEN, "1", names)
    expected = {"token": TOKEN, "source": "1", **USUAL, "capabilities": names}
    assert plain_data.decode(content) == snippet_request.decode(content.decode()) == expected


@pytest.mark.parametrize("flags", [["script"], ["script", "may_await"]])
def test_fast_encoding_carries_the_flags_of_a_script(flags):
    content = snippet_request.encode(TOKEN, "1", ["f"], flags)
    expected = {"token": TOKEN, "source": "1", **USUAL, "capabilities": ["f"], **dict.fromkeys(flags, True)}
    assert plain_data.decode(content) == snippet_request.decode(content.decode()) == expected


@pytest.mark.parametrize(
    "other",
    [
        {"source": "1", "token": TOKEN, **USUAL},
        {"token": TOKEN, "source": "1", "more": 1, **USUAL},
        {"token": TOKEN, "source": "1", **USUAL, "values": {"a": 1}},
        {"token": "", "source": "1", **USUAL},
        {"token": TOKEN, "source": "1", **USUAL, "persistent": True},
        {"token": TOKEN, "source": "1", **USUAL, "capabilities": ["f"], "more": ["g"]},
        {"interrupt": True},
    ],
)
def test_fast_decoder_returns_none_for_requests_it_does_not_support(other):
    assert snippet_request.decode(plain_data.encode(other).decode()) is None


@pytest.mark.parametrize("source", ["", 'print("é")\n', "\ud800\0\\", '","name":"<snippet>"'])
def test_hand_optimized_encoding_of_a_session_snippet_is_accepted_by_the_general_decoder(source):
    content = snippet_request.encode_persistent_request(source, "<snippet 2>")
    expected = {"source": source, "name": "<snippet 2>", "stdin": b"", "values": {}, "files": {}}
    assert plain_data.decode(content) == snippet_request.decode(content.decode()) == expected


@pytest.mark.parametrize("source", ["", 'print("é")\n', "\ud800\0\\", '",{}]},"source":"'])
@pytest.mark.parametrize("names", [[], ["f", '","', "]}"]])
def test_typed_request_without_values_is_the_same_for_both_decoders(source, names):
    typed = {"source": snippet_request.TYPED_SOURCE, "values": {snippet_request.TYPED_VARIABLE: [source, {}]}}
    for content, fields in (
        (snippet_request.encode_typed(source, name='"n"'), {"name": '"n"', "files": {}}),
        (
            snippet_request.encode_typed(source, token=TOKEN, capabilities=names),
            {**USUAL, "token": TOKEN, "capabilities": names},
        ),
    ):
        assert plain_data.decode(content) == {**fields, **typed}
        assert snippet_request.decode(content.decode()) == {
            **fields,
            "source": source,
            "values": {},
            "is_typed": True,
        }
        assert snippet_request.decode(content.decode()[:-1] + ',"more":1}') is None
