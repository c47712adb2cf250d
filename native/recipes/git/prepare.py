"""Generates the headers that git's makefile would, and a table of the commands that are shell scripts."""

import json
import os
import subprocess
import tomllib
from pathlib import Path

HEADERS = """
sh generate-cmdlist.sh command-list.txt > command-list.h
sh generate-configlist.sh > config-list.h
sh generate-hooklist.sh > hook-list.h
"""
# In this order, because the included scripts have placeholders too.
REPLACEMENTS = {
    ". git-sh-setup": Path("git-sh-setup.sh").read_text(encoding="utf-8"),
    '. "$(git --exec-path)/git-sh-i18n"': Path("git-sh-i18n.sh").read_text(encoding="utf-8"),
    "@@USE_GETTEXT_SCHEME@@": "fallthrough",
    "git sh-i18n--envsubst": "envsubst",
    "@SHELL_PATH@": "/bin/sh",
    "@@DIFF@@": "diff",
    "@@PAGER_ENV@@": "",
}

subprocess.run(["/bin/sh", "-ec", HEADERS], check=True)
recipe = tomllib.loads(Path(os.environ["WW_RECIPE"], "recipe.toml").read_text(encoding="utf-8"))
with Path("sandbox/scripts.h").open("w", encoding="utf-8") as table:
    for command in recipe["program"][1]["commands"]:
        if (path := Path(f"{command}.sh")).exists():
            text = path.read_text(encoding="utf-8")
            for old, new in REPLACEMENTS.items():
                text = text.replace(old, new)
            table.write(f'{{"{command}", {json.dumps(text, ensure_ascii=False)}}},\n')
