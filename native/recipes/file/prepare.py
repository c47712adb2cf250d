"""Generates `magic.h`, and the rules that are built in. `file` parses them at each start, so they are few."""

import re
from pathlib import Path

FORMATS = """
animation apache archive audio c-lang commands compress diff elf fonts images java javascript jpeg mail.news
make matroska msooxml pdf perl python riff rtf ruby sgml sql ssh ssl tex varied.script webassembly zip
"""

Path("magic.h").write_bytes(Path("src/magic.h.in").read_bytes().replace(b"X.YY", b"546"))
files = {path.name: path.read_bytes() for path in sorted(Path("magic/Magdir").iterdir())}
entries = {name: re.split(rb"(?m)^(?=[-\d])", re.sub(rb"(?m)^(#.*)?\n", b"", files[name])) for name in files}
subroutines = {
    found[1]: entry
    for each in entries.values()
    for entry in each
    if (found := re.match(rb"0\s+name\s+(\S+)", entry))
}
chosen = [entry for name in FORMATS.split() for entry in entries[name]]
for entry in chosen:  # the list grows by the subroutines that are in other files
    used = dict.fromkeys(re.findall(rb"(?m)^\S+\s+use\s+[\\^]*(\S+)", entry))
    chosen.extend([subroutines[name] for name in used if subroutines[name] not in chosen])
Path("src/rules.txt").write_bytes(b"".join(chosen))
