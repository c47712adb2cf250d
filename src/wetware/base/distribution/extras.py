"""wetware's extras, and the commands that provide them.

No command names wetware or an extra's distribution. They are not published, so an index could supply a
stranger's package, whose native code the node would trust.
"""

from __future__ import annotations

import operator
import re
import shlex
import shutil
import sys
from pathlib import Path
from typing import Final, NamedTuple

from wetware.base.distribution import prebuilt
from wetware.base.distribution.installing import install_command

__all__ = ["ALL_EXTRAS", "Extra", "extra_command", "is_prebuilt", "is_satisfied"]


class Extra(NamedTuple):
    """An extra's purpose and its requirements. An extra without requirements is for the sandbox."""

    purpose: str
    requirements: tuple[str, ...] = ()


ALL_EXTRAS: Final = {
    "shell": Extra("bash and Unix tools in the sandbox"),
    "data": Extra("numpy and pandas in the sandbox"),
    "plots": Extra("matplotlib and pillow in the sandbox"),
    "science": Extra("scipy and scikit-learn in the sandbox"),
    "crypto": Extra("cryptography, bcrypt and LangGraph's serializers in the sandbox"),
    "gateway": Extra(
        "ww gateway",
        ("fastapi>=0.173,<1", "mcp>=2.4.1,<3", "python-multipart>=0.0.38", "uvicorn>=0.59.1,<0.60"),
    ),
    "mcp": Extra("ww mcp", ("mcp>=2.4.1,<3",)),
    "etcd": Extra("a key-value store in etcd", ("aetcd>=1.0,<2",)),
    "postgres": Extra("a key-value store in PostgreSQL", ("asyncpg>=0.32,<1",)),
    "s3": Extra("blobs in an S3 bucket", ("obstore>=0.12.1,<0.13",)),
    "testing": Extra("pytest fixtures", ("pytest>=9.2", "pytest-asyncio>=1.5")),
    "traces": Extra("OpenTelemetry traces", ("opentelemetry-api>=1.46.2,<2",)),
    "smolagents": Extra("the adapter for smolagents", ("smolagents>=1.26.2,<2",)),
    "langchain": Extra("the adapter for LangChain", ("langchain-core>=1.9.9,<2",)),
    "deepagents": Extra("the adapter for deepagents", ("deepagents>=0.7.61,<0.8",)),
    "inspect": Extra("the adapter for Inspect", ("inspect-ai>=0.3.299,<0.4",)),
    "c-guests": Extra("a compiler for C, C++ and Zig", ("ziglang>=0.17.1",)),
    "python-guests": Extra("rebuilding the interpreter", ("componentize-py==0.25.1",)),
    "figures": Extra("the charts of ww bench", ("matplotlib>=3.11.2",)),
}
"""The extras for users. A test compares them with pyproject.toml, which an installation does not have."""

_COMPARISONS: Final = {">=": operator.ge, "<": operator.lt, "==": operator.eq}


def extra_command(*names: str) -> str:
    """Return the command that adds extras of one kind to the running Python environment."""
    if requirements := [each for name in names for each in ALL_EXTRAS[name].requirements]:
        return install_command(*requirements)
    if is_prebuilt(*names):
        # Another environment's `ww` would succeed, and change nothing here.
        is_own = Path(shutil.which("ww") or "ww").resolve().parent == Path(sys.prefix, "bin").resolve()
        command = "ww" if is_own else f"{shlex.quote(sys.executable)} -m wetware"
        return f"{command} install {' '.join(names)}"
    return f"python3 make.py data {' '.join(names)} && {install_command('--no-deps')} dist/wetware_*.whl"


def is_prebuilt(*names: str) -> bool:
    """Return whether this build's release has these extras. Otherwise they are built in a checkout."""
    return all(name in prebuilt.WHEELS for name in names)


def is_satisfied(requirement: str) -> bool:
    """Return whether a requirement of `ALL_EXTRAS` is installed in a version that it allows."""
    from importlib import metadata

    try:
        installed = _release(metadata.version(re.split(r"[<>=]", requirement)[0]))
    except metadata.PackageNotFoundError:
        return False
    bounds = re.findall(r"([<>=]+)([\d.]+)", requirement)
    return all(_COMPARISONS[sign](installed, _release(bound)) for sign, bound in bounds)


def _release(version: str) -> list[int]:
    numbers = re.findall(r"\d+", re.split(r"[^\d.]", version)[0])
    return [*map(int, numbers), 0, 0, 0][:3]
