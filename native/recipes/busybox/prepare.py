"""Configures busybox for the recipe's commands, and lists the files that they need in `selected/`."""

import os
import re
import subprocess
import tomllib
from pathlib import Path

# These commands are GNU's, but scripts that call `busybox tar` must keep working.
APPLETS_WITHOUT_COMMAND = ("expr", "tar")
# All other features keep their defaults, which is nearly always "on".
SETTINGS = """
NOMMU=y BUSYBOX_EXEC_PATH="/bin/busybox" SH_IS_NONE=y LOCALE_SUPPORT=y UNICODE_USING_LOCALE=y
LAST_SUPPORTED_WCHAR=0 UNICODE_COMBINING_WCHARS=y UNICODE_WIDE_WCHARS=y
FEATURE_COPYBUF_KB=64
"""
DISABLED = """
SHELL_ASH SHELL_HUSH FEATURE_SH_EMBEDDED_SCRIPTS FEATURE_COMPRESS_USAGE FEATURE_INSTALLER FEATURE_SUID
FEATURE_UTMP FEATURE_PIDFILE FEATURE_EDITING FEATURE_USE_SENDFILE FEATURE_IPV6 FEATURE_SHADOWPASSWDS
USE_BB_PWD_GRP SHA1_HWACCEL SHA256_HWACCEL FEATURE_SYNC_FANCY
FEATURE_BC_INTERACTIVE FEATURE_LESS_REGEXP FEATURE_SEAMLESS_LZMA FEATURE_NON_POSIX_CP
"""
UNUSED_LIBRARY_FILES = """
appletlib alloc_affinity bb_askpass bb_do_delay change_identity device_open find_pid_by_name find_root_device
get_console get_volsize getpty herror_msg inet_common kernel_version lineedit_ptr_hack login pidfile
progress run_shell securetty setup_environment speed_table xconnect xgethostbyname
"""


def configure(commands: set[str]) -> None:
    """Write `.config`, and generate the headers."""
    settings = dict(word.split("=") for word in SETTINGS.split()) | dict.fromkeys(DISABLED.split(), "n")
    for path in sorted(Path().rglob("*.c")):
        pattern = r"(?m)^//applet:\s*IF_(\w+)\(.*?APPLET\w*\(\s*([^\s,]+)"
        for option, command in re.findall(pattern, path.read_text(encoding="latin-1")):
            settings[option] = "y" if command in commands else "n"
    lines = [f"CONFIG_{name}={value}\n" for name, value in settings.items()]
    Path(".config").write_text("".join(lines), encoding="ascii")
    make = "make KCONFIG_NOTIMESTAMP=1 HOSTCFLAGS=-w"
    subprocess.run(["/bin/sh", "-ec", f"yes '' | {make} oldconfig; {make} applets_dir"], check=True)


def select_sources() -> None:
    """Write a file that includes it for each source that busybox's makefiles would compile."""
    enabled = re.findall(r"(?m)^(\w+)=y", Path(".config").read_text(encoding="ascii"))
    lists = {"lib-y", "COMMON_FILES", *(f"lib-$({name})" for name in enabled)}
    Path("selected").mkdir()
    for makefile in Path().rglob("Kbuild"):
        text = makefile.read_text(encoding="latin-1").replace("\\\n", " ")
        for variable, objects in re.findall(r"(?m)^ *(\S+?)\s*[+:]=([^#\n]*)", text):
            for name in re.findall(r"(\S+)\.o\b", objects) if variable in lists else ():
                path = makefile.with_name(f"{name}.c")
                if path.exists() and name not in UNUSED_LIBRARY_FILES.split():
                    Path("selected", "-".join(path.parts)).write_text(f'#include "../{path}"\n', "ascii")


recipe = tomllib.loads(Path(os.environ["WW_RECIPE"], "recipe.toml").read_text(encoding="utf-8"))
configure({*recipe["program"][0]["commands"], *APPLETS_WITHOUT_COMMAND})
select_sources()
