"""Untrusted output cannot control the user's terminal, however it is split into chunks."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware.base.escape_filter import MAX_SEQUENCE_LENGTH, EscapeFilter
from wetware.cli.render import escape_controls

FORBIDDEN = re.compile(r"[\x00-\x07\x0b\x0c\x0e-\x1f\x7f-\x9f]")


def shown(*pieces, encoding="utf-8"):
    escapes = EscapeFilter(encoding)
    return b"".join([*[escapes.feed(piece) for piece in pieces], escapes.close()])


@pytest.mark.parametrize(
    "text",
    [
        "plain",
        "two\nlines\r\n",
        "a\ttab, and a bar: 10 %\r20 %\b",
        "größer, 大きい, 🐍",
        "a [31m that is not an escape",
    ],
)
def test_ordinary_text_is_left_alone(text):
    assert shown(text.encode()) == text.encode()


@pytest.mark.guarantee("terminals")
@pytest.mark.parametrize(
    ("name", "attack"),
    [
        ("colour", "\x1b[31m"),
        ("clear the screen", "\x1b[2J"),
        ("cursor, private mode", "\x1b[?25l"),
        ("intermediate byte", "\x1b[!p"),
        ("window title, BEL", "\x1b]0;owned\x07"),
        ("window title, ST", "\x1b]0;owned\x1b\\"),
        ("clipboard", "\x1b]52;c;cm0gLXJm\x07"),
        ("hyperlink", "\x1b]8;;https://example.org\x1b\\"),
        ("device control string", "\x1bP$q\x1b\\"),
        ("APC", "\x1b_payload\x1b\\"),
        ("PM", "\x1b^payload\x1b\\"),
        ("SOS", "\x1bXpayload\x1b\\"),
        ("reset", "\x1bc"),
        ("character set", "\x1b(0"),
        ("8-bit CSI", "\x9b31m"),
        ("8-bit OSC", "\x9d0;owned\x9c"),
        ("bell", "\x07"),
        ("null", "\x00"),
        ("shift out", "\x0e"),
        ("delete", "\x7f"),
        ("next line", "\x85"),
    ],
)
def test_escape_sequence_is_removed_at_any_chunk_boundary(name, attack):
    text = f"before{attack}after".encode()
    assert shown(text) == b"beforeafter"
    for cut in range(1, len(text)):
        assert shown(text[:cut], text[cut:]) == b"beforeafter", f"{name}, cut at {cut}"
    assert shown(*[bytes([byte]) for byte in text]) == b"beforeafter"


def test_raw_8_bit_control_bytes_are_replaced():
    assert shown(b"a\x9b31mb") == "a\ufffd31mb".encode()


def test_unterminated_control_string_ends_at_the_newline():
    assert shown(b"\x1b]0;unfinished\nnext line") == b"\nnext line"


def test_filter_buffers_only_a_limited_part_of_an_unterminated_control_string():
    text = b"\x1b]0;" + b"x" * (3 * MAX_SEQUENCE_LENGTH)
    escapes = EscapeFilter()
    out = b"".join(escapes.feed(text[at : at + 100]) for at in range(0, len(text), 100))
    assert len(escapes._held) <= MAX_SEQUENCE_LENGTH
    assert out.endswith(b"xxx")
    assert b"\x1b" not in out


def test_incomplete_sequence_at_eof_is_shown_as_text():
    assert shown(b"half \x1b[3") == b"half [3"


def test_non_utf8_terminal_gets_only_ascii():
    # the last byte of this character is CSI for a terminal that reads Latin-1
    assert "仛".encode()[-1] == 0x9B
    assert shown("仛[31m".encode(), encoding="latin-1") == b"?[31m"


@pytest.mark.slow
@given(
    st.lists(
        st.binary(max_size=40) | st.sampled_from([b"\x1b", b"[", b"]0;", b"\x07", b"\x1b\\", b"\xc2\x9b"])
    )
)
def test_output_never_contains_control_sequences(pieces):
    assert not FORBIDDEN.search(shown(*pieces).decode())


@pytest.mark.slow
@given(st.text(st.characters(blacklist_categories=["Cc", "Cs"])), st.integers(0, 100))
def test_text_without_control_characters_is_unchanged(text, cut):
    data = text.encode()
    assert shown(data[:cut], data[cut:]) == data


@pytest.mark.slow
@given(st.text())
def test_escaping_any_name_produces_one_printable_line(name):
    text = escape_controls(name)
    assert not FORBIDDEN.search(text.replace("\n", ""))
    text.encode()  # any input can be encoded


def test_control_and_bidi_characters_are_escaped():
    assert escape_controls("a\x1b[2Jb\u202ec\udc80") == r"a\x1b[2Jb\u202ec\udc80"
