"""`ww` reads text files with a BOM, other line endings or UTF-16 like plain UTF-8 files."""

import codecs
import json
import re

import pytest

from wetware.admin.command_error import CommandError
from wetware.base.text import NotTextError, decode_text, normalize_pem, numbered_lines, to_utf8
from wetware.cli import local_input
from wetware.cli.cluster import pubsub
from wetware.cli.options import read_environment_file
from wetware.cli.policy_file import PolicyFile
from wetware.cli.work.function import _read_source
from wetware.cluster.keys.cluster_key import ClusterKey
from wetware.cluster.keys.identity import NodeKey
from wetware.cluster.keys.key_file import load_key, load_or_create_key
from wetware.cluster.keys.key_paths import load_ring
from wetware.packages.declared import read_dependencies
from wetware.wasm.binary.cid import Cid
from wetware.wasm.loading.loader import NotRunnableError, program_bytes
from wetware.wasm.python.bundle import MAIN_FILE_NAME, BundleError, read_program_files

SAVED = {
    "utf-8 with a mark": lambda text: codecs.BOM_UTF8 + text.encode(),
    "utf-16 little-endian": lambda text: codecs.BOM_UTF16_LE + text.encode("utf-16-le"),
    "utf-16 big-endian": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    "utf-32": lambda text: text.encode("utf-32"),
    "utf-16 without a mark": lambda text: text.encode("utf-16-le"),
    "line ends of Windows": lambda text: text.replace("\n", "\r\n").encode(),
    "all of Windows": lambda text: codecs.BOM_UTF8 + text.replace("\n", "\r\n").encode(),
}
saved = pytest.mark.parametrize("save", SAVED.values(), ids=SAVED)


@saved
def test_env_file_is_read_in_any_text_encoding(save, tmp_path):
    path = tmp_path / "vars"
    path.write_bytes(save("# of today\nNAME=Ada Lovelace\nCITY=København\n"))
    assert read_environment_file(str(path)) == {"NAME": "Ada Lovelace", "CITY": "København"}


@saved
def test_text_is_decoded_from_any_supported_encoding(save):
    text = "first\nsecond\n"
    assert decode_text(save(text), "it") == text


def test_non_latin_text_is_preserved():
    text = "# Grüße, 你好, Привет, 🦊\nx\n"
    assert decode_text(text.encode(), "it") == text
    assert decode_text(codecs.BOM_UTF8 + text.encode(), "it") == text


def test_undecodable_text_error_names_the_line():
    with pytest.raises(
        NotTextError, match=r"notes\.txt is not valid UTF-8: line 2 has the byte 0xfc; save it"
    ):
        decode_text("ok\nGrüße".encode("latin-1"), "notes.txt")
    with pytest.raises(NotTextError, match="unknown encoding: klingon"):
        decode_text(b"# coding: klingon\n", "it", python=True)


def test_python_encoding_declaration_is_honored():
    text = "#!/usr/bin/python\n# -*- coding: latin-1 -*-\n# Grüße\n"
    assert decode_text(text.encode("latin-1"), "it", python=True) == text


def test_comments_and_blank_lines_are_skipped():
    assert numbered_lines("# a\n\n  one \n#b\ntwo") == [(3, "one"), (5, "two")]


async def published_lines(monkeypatch, *chunks):
    async def read_chunks():
        for chunk in chunks:
            yield chunk

    monkeypatch.setattr(local_input, "read_chunks", read_chunks)
    return [line async for line in pubsub._stdin_lines()]


@pytest.mark.parametrize("name", sorted(SAVED.keys() - {"utf-16 without a mark"}))
@pytest.mark.parametrize("size", [1, 3, 1000])
async def test_stream_is_decoded_in_chunks(name, size, monkeypatch):
    """Only a BOM can identify the encoding of a stream."""
    content = SAVED[name]("rain\nsnö\nhail")
    chunks = [content[at : at + size] for at in range(0, len(content), size)]
    assert await published_lines(monkeypatch, *chunks) == [b"rain", "snö".encode(), b"hail"]


@pytest.mark.parametrize("line", [b"\x80\xff", b"a\0b\0", b"\0\0\0a"])
async def test_stream_without_a_bom_is_unchanged(line, monkeypatch):
    assert await published_lines(monkeypatch, line + b"\r\n") == [line]
    assert await published_lines(monkeypatch) == []


@pytest.mark.parametrize(
    "content", [b"\0asm\1\0\0\0", b"\x80\xff\r\n", b"PK\3\4\0\0", b"\0\0\0\x18ftyp", b""]
)
def test_binary_content_is_not_converted(content):
    assert to_utf8(content) == content


async def test_cut_off_last_character_of_a_stream_is_marked(monkeypatch):
    assert await published_lines(monkeypatch, "ab".encode("utf-16")[:-1]) == ["a\ufffd".encode()]


def test_webassembly_is_not_taken_for_utf_16():
    with pytest.raises(NotTextError, match=r"a\.wasm is a WebAssembly program"):
        decode_text(b"\0asm\1\0\0\0", "a.wasm", python=True)


@saved
def test_function_is_read_in_any_text_encoding(save, tmp_path):
    (tmp_path / "greet.py").write_bytes(save("# coding: utf-8\n'Grüße'\n"))
    assert _read_source(str(tmp_path / "greet.py")) == "# coding: utf-8\n'Grüße'\n"


@pytest.mark.parametrize(
    "source", [b"# Gr\xfc\n", b"a\nb\n\xfc", b"# coding: hex\n", b"# coding: ascii\n\xfc"]
)
def test_undecodable_python_source_is_refused_with_the_remedy(source):
    with pytest.raises(NotTextError, match=r"^a\.py .*; save it as UTF-8"):
        decode_text(source, "a.py", python=True)


def test_requirements_cannot_declare_an_encoding(tmp_path):
    (tmp_path / "requirements.txt").write_bytes("# coding: latin-1\n# Größe\nshapes\n".encode("latin-1"))
    with pytest.raises(BundleError, match=r"requirements\.txt .* line 2 has the byte 0xf6; save it as UTF-8"):
        read_dependencies(tmp_path)


@saved
def test_policy_is_read_in_any_text_encoding(save, tmp_path):
    path = tmp_path / "policy.toml"
    path.write_bytes(save('[login]\npolicy = "allow"\ngrant = ["view"]\nlimits = { memory = "64MiB" }\n'))
    grant = PolicyFile(path).load().decide(NodeKey(bytes(32)).peer)
    assert grant.names == {"view"}
    assert grant.limits.memory == 64 << 20


@pytest.mark.parametrize("login", ["", '[login]\npolicy = "only"\n'])
def test_policy_that_lists_accounts_but_admits_none_causes_a_warning(login, tmp_path, caplog):
    (path := tmp_path / "policy.toml").write_text(f'{login}[accounts."{NodeKey(bytes(32)).peer}"]\n')
    PolicyFile(path).load()
    assert ("denies every account" in caplog.text) == (not login)


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("[login]\npolicy = “allow”", "line 2 has '\\u201c' instead of a quote"),
        ("[login]\npolicy =\xa0'allow'", "line 2 has '\\xa0' instead of a blank"),
        ("[login]\npolicy = allow # “so”", "Invalid value (at line 2, column 10)"),
    ],
)
def test_error_identifies_typographic_characters_in_a_policy_file(text, cause, tmp_path):
    (tmp_path / "policy.toml").write_text(text)
    with pytest.raises(CommandError, match=re.escape(cause)):
        PolicyFile(tmp_path / "policy.toml").load()


@saved
def test_key_files_are_read_in_any_text_encoding(save, tmp_path):
    key, path = ClusterKey(bytes(range(32))), tmp_path / "cluster.key"
    path.write_bytes(save(f"# our key, schlüsselfertig\n{key.show()}\n"))
    path.chmod(0o600)
    assert load_ring(path).keys == (key,)
    own = load_or_create_key(tmp_path / "keys" / "node.key")
    (tmp_path / "keys" / "node.key").write_bytes(save((tmp_path / "keys" / "node.key").read_text()))
    assert load_key(tmp_path / "keys" / "node.key").peer == own.peer


@saved
def test_certificates_are_read_in_any_text_encoding(save):
    """OpenSSL reads PEM files as ASCII only, but text between the blocks may have any encoding."""
    text = "# für uns\n-----BEGIN CERTIFICATE-----\nTUlJQg==\n-----END CERTIFICATE-----\n"
    assert normalize_pem(save(text), "it") == text.encode()
    assert normalize_pem(text.replace("\n", "\r").encode("latin-1"), "it") == text.encode("latin-1")


def test_non_pem_or_encrypted_certificate_is_rejected():
    with pytest.raises(NotTextError, match="it is not in PEM format"):
        normalize_pem(b"0\x82\x01", "it")
    with pytest.raises(NotTextError, match="it is protected by a password"):
        normalize_pem(b"-----BEGIN ENCRYPTED PRIVATE KEY-----", "it")


@saved
async def test_wat_has_the_same_cid_in_any_text_encoding(save, tmp_path):
    text = '(module ;; 你好\n (memory (export "memory") 1) (func (export "_start")))\n'
    (tmp_path / "clean.wat").write_text(text, encoding="utf-8")
    (tmp_path / "saved.wat").write_bytes(save(text))
    clean, found = [await program_bytes(tmp_path / name) for name in ("clean.wat", "saved.wat")]
    assert Cid.of(clean) == Cid.of(found)


async def test_non_utf8_wat_error_names_the_line():
    with pytest.raises(NotRunnableError, match="it is not valid UTF-8: line 2 has the byte 0xfc"):
        await program_bytes("(module\n ;; Grüße\n)".encode("latin-1"))


@saved
def test_dependencies_are_read_in_any_text_encoding(save, tmp_path):
    """Inline script metadata, a requirements file and a project each declare `shapes`."""
    script = tmp_path / "app.py"
    script.write_bytes(save('# /// script\n# dependencies = ["shapes"]\n# ///\nimport shapes\n'))
    assert read_dependencies(script).requirements == ("shapes",)
    for number, (name, text) in enumerate(
        [
            ("pyproject.toml", '[project]\nname = "p"\ndependencies = ["shapes"]\n'),
            ("requirements.txt", "# Formen\nshapes\n"),
        ]
    ):
        folder = tmp_path / str(number)
        folder.mkdir()
        (folder / name).write_bytes(save(text))
        assert read_dependencies(folder).source == folder / name


def test_utf16_python_source_is_converted_to_utf8(tmp_path):
    script = tmp_path / "app.py"
    script.write_bytes("print('你好')\n".encode("utf-16"))
    assert read_program_files(script)[MAIN_FILE_NAME] == "print('你好')\n".encode()


@pytest.mark.slow
@pytest.mark.parametrize("mark", [b"", codecs.BOM_UTF8])
def test_key_is_imported_from_any_text_encoding(ww, tmp_path, mark):
    shown = ClusterKey(bytes(range(32))).show()
    path = tmp_path / "cluster.key"
    done = ww(
        *("cluster", "key", "import", "--json", "--cluster-key", path),
        input=mark + f"{shown}\r\n".encode(),
    )
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["keys"][0]["id"] == ClusterKey.parse(shown).id.hex()
