"""Build the compiled baselines and clients into build/bench/, and report missing tools."""

import importlib.util
import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PROGRAMS = ROOT / "benchmarks" / "programs"
BUILT = ROOT / "build" / "bench"
PYODIDE = BUILT / "node_modules" / "pyodide"


def report_skipped(what, why):
    """Report that a measurement is skipped, and why."""
    print(f"  {what}: skipped: {why}", file=sys.stderr, flush=True)


def installed(module):
    """Return whether a baseline's Python package is installed, and report it if not."""
    found = importlib.util.find_spec(module) is not None
    if not found:
        report_skipped(module, "it is not installed")
    return found


def has_monty():
    """Return whether Monty is installed. Exit if it would be measured at a disadvantage."""
    if not installed("pydantic_monty"):
        return False
    if importlib.util.find_spec("opentelemetry") is None:
        # Monty imports it for each snippet and host call, and a failing import searches `sys.path` each time.
        sys.exit("Monty is several times slower without opentelemetry-api: install that package")
    return True


def go_client():
    """Build `programs/client/`. Return None if Go is missing or its modules cannot be fetched."""
    if os.environ.get("WETWARE_BENCH_GO_CLIENT") == "0":  # the first build compiles gRPC, which is slow
        return report_skipped("Go clients", "WETWARE_BENCH_GO_CLIENT is 0")
    go = shutil.which("go") or shutil.which("go", path="/usr/local/go/bin")
    if go is None:
        return report_skipped("Go clients", "go is not on PATH (https://go.dev/dl)")
    BUILT.mkdir(parents=True, exist_ok=True)
    target = BUILT / "client"
    done = subprocess.run(
        [go, "build", "-o", target, "."],
        cwd=PROGRAMS / "client",
        env={**os.environ, "GOWORK": "off"},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        return report_skipped("Go clients", f"go build failed:\n{done.stderr.strip()}")
    return target


def wstd_server():
    """Build the tests' Rust server. Return None if Rust for WASI 0.2 or its crates are missing."""
    if shutil.which("cargo") is None:
        return report_skipped("components", "cargo is not on PATH (https://rustup.rs)")
    target = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "build" / "cargo"))
    done = subprocess.run(
        ["cargo", "build", "--release", "--locked", "--target", "wasm32-wasip2", "--target-dir", target],
        cwd=ROOT / "tests" / "guests" / "web" / "rust",
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        return report_skipped("components", f"cargo build failed:\n{done.stderr.strip()[-500:]}")
    return target / "wasm32-wasip2" / "release" / "server.wasm"


def erlang(module="beam"):
    """Return the command that runs a compiled module of `programs/`, or None if Erlang is missing."""
    if shutil.which("erl") is None or shutil.which("erlc") is None:
        return report_skipped("Erlang", "erl or erlc is not on PATH (Debian: erlang-base)")
    BUILT.mkdir(parents=True, exist_ok=True)
    subprocess.run(["erlc", "-o", BUILT, PROGRAMS / f"{module}.erl"], check=True)
    loopback = ["-start_epmd", "false", "-kernel", "inet_dist_use_interface", "{127,0,0,1}"]
    return ["erl", "-noshell", *loopback, "-pa", str(BUILT), "-s", module, "main"]
