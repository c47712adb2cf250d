"""Replays a supervisor's events and decisions.

A transcript starts with a paragraph of `#` lines. Each following block has commands, `----`, and one line of
output per command. The commands are:

- `supervise STRATEGY [KIND:]NAME... [intensity=N] [period=S] [first=S] [most=S] [steady=S]`
- `begin`: start supervising.
- `up NAME [NAME...]`: these children are running.
- `down NAME [normal]`: this child has exited.
- `at T`: set the time to T.
- `stop`: stop all children.

WW_REWRITE=1 rewrites the expected output.
"""

from wetware.pool.core.supervision import (
    Backoff,
    GaveUp,
    StartChild,
    StopChild,
    Supervision,
    SupervisionFinished,
)

_BACKOFF = ("first", "most", "steady")


class TranscriptPlayer:
    def __init__(self):
        self.now = 0.0

    def play(self, line):
        name, *words = line.split()
        out = getattr(self, "do_" + name)(*words)
        text = [self.told(instruction) for instruction in out]
        if (at := self.core.next_deadline) is not None:
            text.append(f"(wakes at {at:g})")
        return "; ".join(text) or "ok"

    @staticmethod
    def told(instruction):
        match instruction:
            case StartChild(name):
                return f"start {name}"
            case StopChild(name):
                return f"stop {name}"
            case SupervisionFinished():
                return "finished"
            case GaveUp(why):
                return f"gave up: {why}"

    def do_supervise(self, strategy, *words):
        self.now = 0.0
        options = dict(word.split("=") for word in words if "=" in word)
        kinds = [word.rpartition(":")[::2] for word in words if "=" not in word]
        backoff = Backoff(**{key: float(options.pop(key)) for key in _BACKOFF if key in options})
        self.core = Supervision(
            {name: kind or "permanent" for kind, name in kinds},
            strategy=strategy,
            backoff=backoff,
            **{key: (int if key == "intensity" else float)(value) for key, value in options.items()},
        )
        return []

    def do_begin(self):
        return self.core.begin(self.now)

    def do_at(self, time):
        self.now = float(time)
        return self.core.advance(self.now)

    def do_up(self, *names):
        return [instruction for name in names for instruction in self.core.started(name, self.now)]

    def do_down(self, name, how=""):
        return self.core.ended(name, self.now, normal=how == "normal", why="ended")

    def do_stop(self):
        return self.core.stop(self.now)


def replay(path):
    """Return the transcript with the output of the current code."""
    player, out = TranscriptPlayer(), []
    for block in path.read_text().split("\n\n"):
        lines = block.strip("\n").split("\n")
        commands = lines[: lines.index("----")] if "----" in lines else lines
        if all(line.startswith("#") for line in commands):
            out.append("\n".join(commands))
            continue
        told = [line if line.startswith("#") else player.play(line) for line in commands]
        out.append("\n".join([*commands, "----", *(t for t in told if not t.startswith("#"))]))
    return "\n\n".join(out) + "\n"
