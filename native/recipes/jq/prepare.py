"""Generates the files that the makefiles of jq and oniguruma would."""

import json
import re
from pathlib import Path

FEATURES = """
ALLOCA ALLOCA_H ATEXIT GETTIMEOFDAY GMTIME_R INTTYPES_H ISATTY LIBONIG LOCALTIME_R MEMMEM PTHREAD_KEY_CREATE
PTHREAD_ONCE SETENV SETLOCALE STDINT_H STRFTIME STRPTIME SYS_TYPES_H TIMEGM TM_TM_GMT_OFF UNISTD_H
"""
SETTINGS = {
    "IEEE_8087": 1,
    "USE_DECNUM": 1,
    "SIZEOF_INT": 4,
    "SIZEOF_LONG": 4,
    "SIZEOF_LONG_LONG": 8,
    "SIZEOF_VOIDP": 4,
}

maths = set(re.findall(r"HAVE_([A-Z]\w*)", Path("src/libm.h").read_text(encoding="utf-8"))) - {"GAMMA"}
defines = SETTINGS | {f"HAVE_{name}": 1 for name in sorted({*FEATURES.split(), *maths})}
generated = {
    "config.h": "".join(f"#define {name} {value}\n" for name, value in defines.items()),
    "src/builtin.inc": json.dumps(Path("src/builtin.jq").read_text(encoding="utf-8")),
    "src/config_opts.inc": '#define JQ_CONFIG "--host=wasm32-wasi"\n',
    "src/version.h": '#define JQ_VERSION "1.7.1"\n',
}
for name, text in generated.items():
    Path(name).write_text(text, encoding="utf-8")
