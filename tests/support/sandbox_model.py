"""What a kept sandbox may contain, given what its client has done and seen.

1. Only a crash of its node, or a restore, loses files. They return to one state since the last known save.
2. The same holds for variables, which the end of the interpreter also loses.
3. Every loss is reported, and so is work that a save has ended. No restart is reported without a cause.

The model has no clock: a sandbox may be saved at any moment without the client's knowledge.
"""

import random
import zlib
from dataclasses import dataclass, field

ROOTS = "/work", "/tmp/work"
OBSERVE = f"""
import os, zlib
def digest(path):
    crc = 0
    with open(path, 'rb') as file:
        while chunk := file.read(1 << 20):
            crc = zlib.crc32(chunk, crc)
    return [os.path.getsize(path), crc]
paths = [f'{{top}}/{{name}}' for root in {ROOTS} for top, _, names in os.walk(root) for name in names]
variables = {{name: zlib.crc32(value) for name, value in list(globals().items()) if name.startswith('v_')}}
[{{path: digest(path) for path in paths}}, variables]
"""


def random_content(rng, size):
    """Return about `size` bytes, and an expression for them. Their period fits no page or chunk."""
    seed, period = rng.getrandbits(32), min(size, 65521)
    count = -(-size // 65521)
    source = f"random.Random({seed}).randbytes({period}) * {count}"
    return random.Random(seed).randbytes(period) * count, source


def digests(files):
    return {path: [len(content), zlib.crc32(content)] for path, content in files.items()}


@dataclass(repr=False)
class Model:
    """One sandbox. `files` and `variables` are replaced, never changed in place.

    Attributes:
        node: The node that gets its requests, and so the only one on which it can be awake.
        earlier_files: The states since the last known save, each with the paths that were written next.
        at_risk: Which of "files" and "variables" may have been lost since the last check.
        work: The kinds of its background work.
        notices: What the client has been told since the last check.
    """

    id: str
    node: int
    on_timeout: str
    files: dict = field(default_factory=dict)
    variables: dict = field(default_factory=dict)
    earlier_files: list = field(default_factory=list)
    earlier_variables: list = field(default_factory=list)
    at_risk: set = field(default_factory=set)
    work: set = field(default_factory=set)
    notices: str = ""
    has_ended_work: bool = False

    @property
    def is_busy(self):
        return bool(self.work - {"daemon"})

    def change_files(self, changes):
        """Apply new contents by path; None removes a file."""
        self.earlier_files.append((self.files, set(changes)))
        self.files = {path: each for path, each in (self.files | changes).items() if each is not None}

    def assign(self, name, content):
        self.earlier_variables.append(self.variables)
        self.variables = self.variables | {name: zlib.crc32(content)}

    def end_work(self):
        self.has_ended_work |= self.is_busy
        self.work &= {"daemon"}

    def mark_saved(self):
        self.end_work()
        if "files" not in self.at_risk:
            self.earlier_files = []
        if "variables" not in self.at_risk:
            self.earlier_variables = []

    def crash(self):
        self.at_risk, self.work, self.has_ended_work = {"files", "variables"}, set(), False

    def check(self, files, variables):
        """Compare the result of `OBSERVE`, and adopt a permitted loss. Return the half-written paths."""
        told, partial = f"sandbox {self.id}, with the notices {self.notices!r}", set()
        is_reported = "was restarted" in self.notices or "from a backup" in self.notices
        if wrong := self._differences(self.files, files):
            assert "files" in self.at_risk, f"lost or changed files {sorted(wrong)[:5]} in {told}"
            assert is_reported, f"unreported loss of files in {told}"
            states = [old for old, written in self.earlier_files if self._differences(old, files) <= written]
            assert states, f"lost saved files {sorted(wrong)[:5]} in {told}"
            self.files = states[-1]
            partial = self._differences(self.files, files)
        if variables != self.variables:
            assert "variables" in self.at_risk, f"lost or changed variables in {told}"
            assert is_reported, f"unreported loss of variables in {told}"
            assert variables in self.earlier_variables, f"lost saved variables in {told}"
            self.variables, self.earlier_variables = variables, []
        assert self.at_risk or not is_reported, f"restart without a cause of {told}"
        assert is_reported or not self.has_ended_work or "ended" in self.notices, f"ended work in {told}"
        if is_reported:
            self.work = set()
        self.at_risk, self.notices, self.has_ended_work = set(), "", False
        return partial

    @staticmethod
    def _differences(files, seen):
        expected = digests(files)
        return {path for path in expected | seen if expected.get(path) != seen.get(path)}
