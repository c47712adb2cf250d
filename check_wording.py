"""Reject non-standard wording in finished files: `python check_wording.py [PATH ...]`.

Without arguments, this checks the paths in `FINISHED`. Add a file or a folder to that list once it passes.
Only forms that are wrong in any context are rejected; everything else is left to review.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parent

FINISHED = (
    "docs/capstore.md",
    "docs/channels.md",
    "docs/cluster.md",
    "docs/glossary.md",
    "docs/http.md",
    "docs/isolation.md",
    "docs/leashes.md",
    "docs/pool.md",
    "docs/python.md",
    "docs/remote.md",
    "docs/run.md",
    "docs/sandbox.md",
    "docs/serving.md",
    "docs/sessions.md",
    "src/wetware/base/backoff.py",
    "src/wetware/base/base58.py",
    "src/wetware/base/compilers.py",
    "src/wetware/base/deadline.py",
    "src/wetware/base/installing.py",
    "src/wetware/base/lines.py",
    "src/wetware/base/locks.py",
    "src/wetware/base/plain_data.py",
    "src/wetware/base/process_group.py",
    "src/wetware/base/records.py",
    "src/wetware/base/scratch.py",
    "src/wetware/base/snippet_request.py",
    "src/wetware/base/stopwatch.py",
    "src/wetware/base/text.py",
    "src/wetware/base/uninterrupted.py",
    "src/wetware/base/units.py",
    "src/wetware/capnp/generate",
    "src/wetware/capnp/wire",
    "src/wetware/client/core",
    "src/wetware/client/failover.py",
    "src/wetware/client/frozen_nodes.py",
    "src/wetware/client/node_search.py",
    "src/wetware/client/provider.py",
    "src/wetware/client/reconnecting.py",
    "src/wetware/client/remote_sessions.py",
    "src/wetware/client/remote_site.py",
    "src/wetware/client/sending_once.py",
    "src/wetware/client/sent_directories.py",
    "src/wetware/client/supervisor.py",
    "src/wetware/cluster/core/__init__.py",
    "src/wetware/cluster/core/anti_entropy.py",
    "src/wetware/cluster/core/datagrams.py",
    "src/wetware/cluster/core/dissemination.py",
    "src/wetware/cluster/core/failure_detector.py",
    "src/wetware/cluster/core/gossip.py",
    "src/wetware/cluster/core/handshake.py",
    "src/wetware/cluster/core/heartbeat.py",
    "src/wetware/cluster/core/indirect_probes.py",
    "src/wetware/cluster/core/load.py",
    "src/wetware/cluster/core/local_health.py",
    "src/wetware/cluster/core/login.py",
    "src/wetware/cluster/core/member_list.py",
    "src/wetware/cluster/core/messages.py",
    "src/wetware/cluster/core/own_heartbeat.py",
    "src/wetware/cluster/core/query.py",
    "src/wetware/cluster/core/ring.py",
    "src/wetware/cluster/core/routing_table.py",
    "src/wetware/cluster/core/settings.py",
    "src/wetware/cluster/core/tombstones.py",
    "src/wetware/cluster/environment.py",
    "src/wetware/cluster/keys/cluster_key.py",
    "src/wetware/cluster/keys/envelope.py",
    "src/wetware/cluster/keys/identity.py",
    "src/wetware/cluster/keys/key_file.py",
    "src/wetware/cluster/net",
    "src/wetware/errors.py",
    "src/wetware/pool",
    "src/wetware/process",
    "src/wetware/raft/core",
    "src/wetware/services/http",
    "src/wetware/services/outbound",
    "src/wetware/services/tcp",
    "src/wetware/services/volumes.py",
    "src/wetware/serving/core",
)

SUFFIXES = frozenset({".py", ".md"})

_GAP = r"(?:\s+(?:#:?\s+)?)"
"""The space between two words, which may be a line break inside a comment."""

RULES = (
    (re.compile(r"(?i)(?<![a-z])whoever(?![a-z])"), "name the subject: the caller, the client, the holder"),
    (re.compile(r"(?i)(?<![a-z])anew(?![a-z])"), 'write "again", or use a verb such as "restart"'),
    (re.compile(rf"\b(?:None|False|True){_GAP}where\b"), 'use "if" for a condition'),
    (
        # "There is no file" and "is no longer" are standard English.
        re.compile(
            rf"\b(?![Tt]here\b)\w+[`'\")}}]*{_GAP}(?:is|are){_GAP}no{_GAP}(?!longer|more|\w+er than)\w+"
        ),
        'write "is not a ..."',
    ),
    (
        re.compile(r"\b_?(?:MOST|LOOK|PATIENCE)\b"),
        "give the constant a noun and a unit, such as MAX_PENDING_CALLS or POLL_INTERVAL_SECONDS",
    ),
)


def find_problems(text: str) -> list[tuple[int, str]]:
    """Return the line number and a description of each rejected form in `text`, in line order."""
    return sorted(
        (text.count("\n", 0, match.start()) + 1, f"{' '.join(match[0].split())!r}: {advice}")
        for pattern, advice in RULES
        for match in pattern.finditer(text)
    )


def check_path(path: Path) -> Iterator[str]:
    """Yield a message for each problem in a file, or in the Python and Markdown files of a folder."""
    if not path.exists():
        yield f"{path}: no such file or folder"
        return
    files = sorted(file for file in path.rglob("*") if file.suffix in SUFFIXES) if path.is_dir() else [path]
    for file in files:
        for line, problem in find_problems(file.read_text(encoding="utf-8")):
            yield f"{file}:{line}: {problem}"


def main(arguments: Sequence[str]) -> int:
    """Print the problems in the given paths, or in `FINISHED`, and return the exit code."""
    paths = [Path(name) for name in arguments] or [ROOT / name for name in FINISHED]
    messages = [message for path in paths for message in check_path(path)]
    sys.stdout.writelines(f"{message}\n" for message in messages)
    return 1 if messages else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
