"""Rust for guests: the compiler of this machine that has a target for WASI, and what it makes of a project.

Rules that hold here:

1. The target is called `wasm32-wasip1`, and `wasm32-wasi` by compilers before 1.78, such as Debian's. The
   cargo on the PATH goes first; where it has neither target, the system's own is taken.
2. A project's own settings for its toolchain and its crates are used: cargo is run in the project's folder.
3. The program contains neither the path of the sources nor that of the crates.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.cli.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.cli.toolchains import run_compiler

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["Rust", "compile_rust", "find_rust", "rust_missing"]

_TARGETS: Final = ("wasm32-wasip1", "wasm32-wasi")
_SYSTEM: Final = "/usr/bin"
_UNREACHABLE: Final = "cargo needs to download each crate once: try again when its registry is reachable"
_HINTS: Final = {
    "failed to download": _UNREACHABLE,
    "failed to fetch": _UNREACHABLE,
    "Could not resolve host": _UNREACHABLE,
    "spurious network error": _UNREACHABLE,
    "linker `rust-lld` not found": "apt install lld, as root",
}


@dataclass(frozen=True, slots=True)
class Rust:
    """A compiler with a target for WASI."""

    cargo: str
    rustc: str
    target: str


def find_rust(folder: Path | None = None) -> Rust | None:
    """The compiler for the project in a folder, or for any."""
    for cargo, rustc in _installed():
        for target in _TARGETS:
            asked = subprocess.run(  # noqa: S603 - a fixed program, its arguments are not a shell's
                [rustc, "--print", "target-libdir", "--target", target],
                cwd=folder,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                check=False,
            )
            if not asked.returncode and any(Path(asked.stdout.strip()).glob("libstd-*.rlib")):
                return Rust(cargo, rustc, target)
    return None


def _installed() -> Iterator[tuple[str, str]]:
    seen = set()
    for path in (None, _SYSTEM):
        cargo, rustc = shutil.which("cargo", path=path), shutil.which("rustc", path=path)
        if cargo and rustc and cargo not in seen:
            seen.add(cargo)
            yield cargo, rustc


def rust_missing() -> str:
    """The command that installs the missing compiler."""
    if shutil.which("rustup"):
        return "rustup target add wasm32-wasip1"
    debian = "apt install cargo libstd-rust-dev-wasm32 lld, as root"
    other = "install Rust (https://rustup.rs), then: rustup target add wasm32-wasip1"
    return f"{debian}; or {other}" if shutil.which("apt") else other


def compile_rust(source: Path | None, folder: Path, output: Path) -> None:
    """Compile a project, or a single file; crates come from cargo's cache or its registry."""
    rust = find_rust(folder)
    if rust is None:
        what = "here" if shutil.which("cargo") is None else "for WebAssembly: cargo has no target for WASI"
        raise CommandError(f"there is no Rust compiler {what}", hint=rust_missing())
    try:
        _compile(rust, source, folder, output)
    except CommandError as problem:
        if not problem.hint:
            problem.hint = next((hint for sign, hint in _HINTS.items() if sign in str(problem)), "")
        raise


def _compile(rust: Rust, source: Path | None, folder: Path, output: Path) -> None:
    if source is not None:
        options = ["--edition", "2021", "-O", "-C", "strip=symbols", f"--remap-path-prefix={folder}=."]
        run_compiler([rust.rustc, *options, "--target", rust.target, "-o", str(output), str(source)], folder)
        return
    environment = {
        "RUSTC": rust.rustc,
        "CARGO_PROFILE_RELEASE_STRIP": "symbols",
        "CARGO_BUILD_RUSTFLAGS": _flags(),
    }
    command = [rust.cargo, "build", "--release", "--bins", "--target", rust.target]
    run_compiler(command, folder, environment)
    # nothing is compiled again: this only tells where the programs are
    told = run_compiler([*command, "--quiet", "--message-format=json"], folder, environment)
    programs = _programs(told)
    if len(programs) != 1:
        raise CommandError(
            f"this project has {len(programs)} programs: {', '.join(sorted(programs))}"
            if programs
            else "this project has no program: no src/main.rs",
            exit_code=ExitCode.NOT_RUNNABLE,
            hint=f"run one of them with ww run; they are in {Path(next(iter(programs.values()))).parent}"
            if programs
            else "",
        )
    shutil.copyfile(next(iter(programs.values())), output)


def _flags() -> str:
    """The user's compiler flags, with a flag that keeps the path of the crates out of the program.

    The project's own files have relative names anyway. Of cargo's variables for flags this one gives way to
    all others; it is split at spaces.
    """
    flags = os.environ.get("CARGO_BUILD_RUSTFLAGS", "")
    home = os.environ.get("CARGO_HOME") or str(Path.home() / ".cargo")
    return flags if len(home.split()) != 1 else f"{flags} --remap-path-prefix={home}=cargo".strip()


def _programs(told: str) -> dict[str, str]:
    """The programs that cargo tells of, by name."""
    found = {}
    for line in told.splitlines():
        if not line.startswith("{"):
            continue
        message = json.loads(line)
        if message.get("reason") == "compiler-artifact" and "bin" in message["target"]["kind"]:
            for path in message["filenames"]:
                if path.endswith(".wasm"):
                    found[message["target"]["name"]] = path
    return found
