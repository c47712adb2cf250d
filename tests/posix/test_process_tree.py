"""Random histories of a sandbox's processes, compared with a naive model."""

import random
from types import SimpleNamespace

import pytest

from wetware.wasm.common.abi import EAGAIN, EINVAL, EPERM
from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.core import process_tree
from wetware.wasm.posix.core.process_tree import ECHILD, ESRCH, ROOT_PID, ProcessTree
from wetware.wasm.posix.core.signals import signal_set

SIGNALS = [2, 9, 13, 15, 17, 19, 64]
ROOM = 12


def new_row(pid):
    sets = {"ignored": set(), "caught": set(), "pending": set()}
    return SimpleNamespace(pid=pid, parent=1, group=pid, job=pid, killed_by=0, status=None, cpu_ns=0, **sets)


class Model:
    def __init__(self):
        self.rows, self.last = {ROOT_PID: new_row(ROOT_PID)}, ROOT_PID

    def add(self, me):
        if len(self.rows) == ROOM or (me and me.killed_by):
            raise FileError(EAGAIN)
        self.last += 1
        row = self.rows[self.last] = new_row(self.last)
        if me:
            row.parent, row.group, row.ignored, row.caught = me.pid, me.group, me.ignored, me.caught
            row.job = row.pid if me.pid == ROOT_PID else me.job
        return row

    def send(self, row, signal):
        if row.status is not None or row.killed_by or signal in row.ignored:
            return []
        if signal in row.caught:
            row.pending.add(signal)
            return [(row.pid, 0)]
        if signal in (0, 17, 19):
            return []
        row.killed_by = signal
        return [(row.pid, signal)]

    def matching(self, me, pid):
        rows = self.rows.values()
        return [row for row in rows if pid in (-1, row.pid, -row.group) or (pid, row.group) == (0, me.group)]

    def kill(self, me, pid, signal):
        rows = [row for row in self.matching(me, pid) if pid != -1 or row.pid not in (me.pid, ROOT_PID)]
        if not rows or signal > 64:
            raise FileError(EINVAL if rows else ESRCH)
        return [action for row in rows for action in self.send(row, signal)]

    def end(self, me, status, cpu_ns):
        me.status, me.cpu_ns, parent = me.killed_by or status, me.cpu_ns + cpu_ns, self.rows.get(me.parent)
        for row in self.rows.values():
            row.parent = 1 if row.parent == me.pid else row.parent
        self.rows = {pid: row for pid, row in self.rows.items() if row.status is None or row.parent != 1}
        if parent is None:
            return []
        if 17 in parent.ignored:
            del self.rows[me.pid]
        self.send(parent, 17)
        return [(parent.pid, 0)]

    def wait(self, me, pid):
        if not (rows := [row for row in self.matching(me, pid) if row.parent == me.pid]):
            raise FileError(ECHILD)
        if row := next((row for row in rows if row.status is not None), None):
            me.cpu_ns += self.rows.pop(row.pid).cpu_ns
        return row and (row.pid, row.status, row.cpu_ns)

    def set_dispositions(self, me, ignored, caught):
        me.ignored = {each for each in SIGNALS if ignored & signal_set(each)} - {9, 19}
        me.caught = {each for each in SIGNALS if caught & signal_set(each)} - {9, 19} - me.ignored
        released, me.pending = sorted(me.pending - me.caught), me.pending & me.caught
        return [action for each in released for action in self.send(me, each)]

    def take_signals(self, me):
        taken, me.pending = me.pending, set()
        return signal_set(*taken)

    def set_group(self, me, pid, group):
        row = self.rows.get(pid or me.pid)
        if row is None or me.pid not in (row.pid, row.parent):
            raise FileError(ESRCH)
        if group not in [0, row.pid, *(each.group for each in self.rows.values())]:
            raise FileError(EPERM)
        row.group = group or row.pid


def outcome(machine, name, *arguments):
    try:
        result = getattr(machine, name)(*arguments)
    except FileError as error:
        return f"errno {error.number}"
    return result.pid if name == "add" else result


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_random_histories_match_the_model(seed, monkeypatch):
    monkeypatch.setattr(process_tree, "MAX_MEMBERS", ROOM)
    chance, errors = random.Random(seed), set()
    for _ in range(10):
        tree, model = ProcessTree(), Model()
        for _ in range(150):
            me = chance.choice([row.pid for row in model.rows.values() if row.status is None])
            other = chance.choice([*model.rows, 0, 999])
            selector = chance.choice([other, other, -other, -1])
            name, *arguments = chance.choice(
                [
                    ("add",),
                    ("add",) if me == ROOT_PID else ("end", chance.randrange(3) << 8, chance.randrange(9)),
                    ("wait", selector),
                    ("kill", selector, chance.choice([*SIGNALS, 0, 65])),
                    ("set_dispositions", *(signal_set(*chance.sample(SIGNALS, count)) for count in (1, 4))),
                    ("take_signals",),
                    ("set_group", chance.choice([0, other]), chance.choice([0, other])),
                ]
            )
            me = None if name == "add" and chance.random() < 0.2 else me
            found = outcome(tree, name, tree.members.get(me), *arguments)
            assert found == outcome(model, name, model.rows.get(me), *arguments)
            errors.add(str(found))
            assert tree.members.keys() == model.rows.keys()
            for pid, row in model.rows.items():
                for field, value in vars(row).items():
                    expected = signal_set(*value) if isinstance(value, set) else value
                    assert getattr(tree.members[pid], field) == expected, (name, field)
    assert errors >= {f"errno {each}" for each in (EAGAIN, ECHILD, EINVAL, EPERM, ESRCH)}


def test_job_includes_orphans_that_have_changed_their_group():
    tree = ProcessTree()
    shell, _other = tree.add(None), tree.add(None)
    daemon = tree.add(shell)
    tree.set_group(daemon, 0, 0)
    tree.end(shell, 0, 0)
    assert tree.signal_job(shell.pid, 9) == [(daemon.pid, 9)]
