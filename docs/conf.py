"""The Sphinx configuration. `python3 make.py docs` builds the site in build/docs/.

The source directory is the repository's root, so that the same relative links work on the site and in the
repository. The navigation is derived from docs/index.md, and the API reference from docstrings.
"""

import re
from pathlib import Path

from docutils import nodes
from pygments.lexers.special import TextLexer
from sphinx.addnodes import download_reference, pending_xref
from sphinx.application import Sphinx

import wetware

ROOT = Path(__file__).resolve().parent.parent
DOWNLOADS = ROOT / "build" / "docs-static"  # make.py puts mermaid.min.js here

project = "wetware"
release = wetware.__version__
extensions = ["myst_parser", "sphinx.ext.autodoc", "sphinx.ext.napoleon"]

root_doc = "docs/index"
include_patterns = ["*.md", "docs/*.md", "docs/*/*.md", "examples/*/README.md", "sdk/*/README.md"]
# Without these, Sphinx would walk through the virtual environment and the caches.
exclude_patterns = [".*", "build", "dist", "src", "tests", "docs/package.md"]
myst_heading_anchors = 4
smartquotes = False  # it would turn the two hyphens of an option into a dash

autodoc_default_options = {"members": True}
autodoc_member_order = "bysource"
autodoc_preserve_defaults = True
autodoc_mock_imports = ["langchain_core", "smolagents"]
napoleon_use_ivar = True  # otherwise a documented attribute that is also a property is listed twice
python_maximum_signature_line_length = 100
python_use_unqualified_type_names = True
toc_object_entries_show_parents = "hide"

html_theme = "furo"
html_title = f"wetware {release}"
html_static_path = ["_static", *([str(DOWNLOADS)] if DOWNLOADS.is_dir() else [])]
html_css_files = ["site.css"]
html_copy_source = False
html_show_copyright = False

_HEADING_OR_LINK = re.compile(r"^#{2,3} (.+)$|^- \[(.+?)\]\((.+?)\.md\)", re.MULTILINE)
_CODE_OR_MARKUP = re.compile(r"(?<!`)`([^`]+)`(?!`)|([*|]|_(?!\w))")
_DIRECTIVE_OR_TYPE = re.compile(r"\s*(\.\. |\| |:(type|rtype|vartype|default|options)\b)")
_FIELD_NAME = re.compile(r"\s*:\w+[^:`]*: ")


def add_navigation(_app: Sphinx, name: str, source: list[str]) -> None:
    """Append a hidden toctree to the index for each of its lists of pages."""
    if name != root_doc:
        return
    groups: dict[str, list[str]] = {}
    for heading, title, page in _HEADING_OR_LINK.findall(source[0]):
        if heading:
            entries = groups[heading] = []
        else:
            entries.append(f"{title.replace('`', '')} <{page}>\n")
    for caption, entries in groups.items():
        if entries:
            source[0] += f"\n```{{toctree}}\n:hidden:\n:caption: {caption}\n\n{''.join(entries)}```\n"


def convert_inline_markup(*arguments: object) -> None:
    """Convert `code` in docstrings to reStructuredText, and escape accidental markup.

    autodoc passes the lines to change as the last argument.
    """
    lines = arguments[-1]
    assert isinstance(lines, list)

    def convert(match: re.Match[str]) -> str:
        # An escaped space is invisible, and lets a literal touch the text around it.
        return rf"\ ``{match[1].strip()}``\ " if match[1] else rf"\{match[2]}"

    literal_indent = None
    for number, line in enumerate(lines):
        indent = len(line) - len(line.lstrip())
        if not line.strip() or (literal_indent is not None and indent > literal_indent):
            continue
        literal_indent = indent if line.endswith("::") and ".. " not in line else None
        if not _DIRECTIVE_OR_TYPE.match(line):
            start = field.end() if (field := _FIELD_NAME.match(line)) else 0
            lines[number] = line[:start] + _CODE_OR_MARKUP.sub(convert, line[start:])


def unlink_source_paths(app: Sphinx, doctree: nodes.document) -> None:
    """Show links to the repository's folders and source files as text: the site does not contain them."""
    folder = (ROOT / app.env.docname).parent
    for link in list(doctree.findall(lambda node: isinstance(node, pending_xref | download_reference))):
        target = folder / link["reftarget"]
        if link.get("reftype") == "myst" and link.get("refdomain") != "doc" and target.exists():
            link.replace_self(nodes.inline("", "", *link.children))


def link_exact_names_only(_app: Sphinx, doctree: nodes.document) -> None:
    """Turn off fuzzy matching of type names, which is ambiguous: there are several `Limits` and `Store`."""
    for link in doctree.findall(pending_xref):
        link.attributes.pop("refspecific", None)


def add_diagram_scripts(app: Sphinx, _name: str, _template: str, context: dict, _doctree: object) -> None:
    """Load Mermaid on the pages that have a diagram. Without it, they show the diagram's source."""
    if "highlight-mermaid" in context.get("body", "") and (DOWNLOADS / "mermaid.min.js").exists():
        app.add_js_file("mermaid.min.js")
        app.add_js_file("diagrams.js")


def write_front_page(app: Sphinx, error: Exception | None) -> None:
    """Redirect the site's root to the index."""
    if error is None:
        redirect = f'<!doctype html><meta http-equiv="refresh" content="0; url={root_doc}.html">\n'
        Path(app.outdir, "index.html").write_text(redirect, encoding="utf-8")


def setup(app: Sphinx) -> None:
    """Register the hooks above."""
    app.add_lexer("mermaid", TextLexer)
    app.connect("source-read", add_navigation)
    app.connect("autodoc-process-docstring", convert_inline_markup, priority=600)  # after napoleon
    app.connect("doctree-read", unlink_source_paths, priority=400)  # before Sphinx collects downloads
    app.connect("doctree-read", link_exact_names_only)
    app.connect("html-page-context", add_diagram_scripts)
    app.connect("build-finished", write_front_page)
