"""Builds, tries and publishes the files of a release: `python3 make.py release [STEP...]`.

The steps work on `dist/`, which starts with the extras' wheels. CONTRIBUTING.md describes them.
"""

from __future__ import annotations

import argparse
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from builder.recipe import NATIVE
from builder.system import BuildError, exit_on_failure, say, sha256_of
from release_engine import check_wheel, place_pinned_library
from release_projects import projects_to_publish

from wetware import __version__
from wetware.errors import LocalError

ROOT = NATIVE.parent
TAG = f"v{__version__}"
PREBUILT = Path("src", "wetware", "base", "distribution", "prebuilt.py")
MACHINES = ("x86_64", "aarch64")
IMAGES = ("wetware", "wetware-sandbox")
REHEARSAL = """
import wetware
with wetware.Sandbox(packages=["pandas", "matplotlib"]) as sandbox:
    plot = "import pandas, matplotlib.pyplot as plt; pandas.Series([1, 4, 9]).plot(); plt.savefig('a.png')"
    result = sandbox.run(plot)
    assert result.ok and sandbox.files.read("a.png").startswith(b"\\x89PNG"), result
    result = sandbox.commands.run("git init -q && git add a.png && git commit -qm plot && git log --stat")
    assert "a.png" in result.stdout, result
"""


@dataclass(frozen=True)
class Release:
    """The options of a release; `main` describes them."""

    folder: Path
    repository: str
    address: str
    base: str
    tag: str
    builder: str = "podman"

    def files(self) -> list[Path]:
        """Return the files to publish, without the checksums."""
        return sorted(self.folder.glob(f"wetware*-{__version__}[-.]*"))

    def only(self, pattern: str, step: str) -> Path:
        """Return the one file that an earlier step has made."""
        found = list(self.folder.glob(pattern))
        if len(found) != 1:
            raise BuildError(f"{self.folder} has {len(found)} files {pattern}: run `make.py release {step}`")
        return found[0]

    def published_image(self, name: str) -> str:
        """Return the name of one of `IMAGES` in the repository's registry."""
        return f"ghcr.io/{self.repository.lower()}{name.removeprefix('wetware')}:{__version__}"


def call(*command: str | Path, cwd: Path = ROOT, **variables: str) -> None:
    """Run a program, with its output visible."""
    if shutil.which(command[0]) is None:
        raise BuildError(f"this step needs the program {command[0]}: install it")
    if code := subprocess.call(command, cwd=cwd, env={**os.environ, **variables}):
        raise BuildError(f"{command[0]} failed with exit code {code}: see its output above")


def check(release: Release) -> None:
    """Check that the tag names this version."""
    if release.tag != TAG:
        raise BuildError(f"the tag is {release.tag}, but wetware.__version__ is {__version__}")


def prebuilt_module(release: Release) -> str:
    """Return `prebuilt.py` with the address, and with the extras' wheels in the release's folder."""
    wheels: dict[str, dict[str, tuple[int, str]]] = {}
    for path in release.files():
        if group := re.match(r"wetware_([a-z]+).*\.whl$", path.name):
            wheels.setdefault(group[1], {})[path.name] = path.stat().st_size, sha256_of(path)
    if not wheels:
        raise BuildError(f"{release.folder} has no extras: run `python3 make.py data all -- --portable`")
    text = (ROOT / PREBUILT).read_text(encoding="utf-8")
    return text.replace(" = {}\n", f" = {wheels!r}\n").replace(' = ""\n', f" = {release.address!r}\n")


def source(release: Release) -> None:
    """Build the source archive, with the list of extras. All wheels are built from it."""
    listed, name = prebuilt_module(release), f"wetware-{__version__}"
    with tempfile.TemporaryDirectory() as scratch:
        call(sys.executable, "-m", "hatchling", "build", "--target", "sdist", "--directory", scratch)
        call("tar", "xzf", f"{name}.tar.gz", cwd=Path(scratch))
        Path(scratch, name, PREBUILT).write_text(listed, encoding="utf-8")
        shutil.make_archive(str(release.folder / name), "gztar", scratch, name)


def _own_wheel() -> str:
    return f"wetware-{__version__}-cp3{sys.version_info.minor}-*_{platform.machine()}.whl"


def wheel(release: Release) -> None:
    """Build the wheel for this Python, with compiled modules and an optimised interpreter."""
    call("wasm-opt", "--version")
    archive = release.only(f"wetware-{__version__}.tar.gz", "source")
    with tempfile.TemporaryDirectory() as scratch:
        call("tar", "xzf", archive, cwd=Path(scratch))
        project = Path(scratch, f"wetware-{__version__}")
        place_pinned_library(project)
        options = "--no-deps", "--wheel-dir", scratch
        call(
            sys.executable,
            "-m",
            "pip",
            "wheel",
            *options,
            project,
            WETWARE_COMPILED="1",
            WETWARE_OPTIMIZED="1",
        )
        (built,) = Path(scratch).glob("*.whl")
        for old in release.folder.glob(_own_wheel()):
            old.unlink()
        if "AUDITWHEEL_PLAT" in os.environ:  # in a manylinux image
            call("auditwheel", "repair", "--wheel-dir", release.folder, built)
        else:
            shutil.copy(built, release.folder)


def rehearse(release: Release) -> None:
    """Serve the folder, and go from an empty environment to a plot and a git commit, as a user would."""
    check_wheel(built := release.only(_own_wheel(), "wheel"))
    name, started = built.name, time.monotonic()
    handler = partial(SimpleHTTPRequestHandler, directory=release.folder)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server, tempfile.TemporaryDirectory() as scratch:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        address, programs = f"http://127.0.0.1:{server.server_port}", Path(scratch, "env", "bin")
        folders = {f"WW_{kind}": f"{scratch}/{kind}" for kind in ("CACHE", "DATA", "RUNTIME")}
        use = partial(call, cwd=Path(scratch), PYTHONPATH="", **folders)
        try:
            use(sys.executable, "-m", "venv", programs.parent)
            use(programs / "pip", "install", "--quiet", "--only-binary=:all:", f"{address}/{name}")
            use(programs / "ww", "install", "--from", address, "shell", "plots")
            use(programs / "python", "-c", REHEARSAL)
        finally:
            server.shutdown()
        say(f"a plot and a commit after {time.monotonic() - started:.0f} s")


def site(release: Release) -> None:
    """Build the documentation site, and add it as an archive."""
    call(sys.executable, "make.py", "docs")
    shutil.make_archive(str(release.folder / f"wetware-docs-{__version__}"), "zip", ROOT / "build" / "docs")


def checksums(release: Release) -> None:
    """Write SHA256SUMS."""
    lines = [f"{sha256_of(path)}  {path.name}\n" for path in release.files()]
    (release.folder / "SHA256SUMS").write_text("".join(lines), encoding="utf-8")


def _build_image(release: Release, name: str, file: str, context: Path) -> None:
    options = "--build-arg", f"BASE={release.base}", "-t", f"localhost/{name}:{__version__}"
    call(release.builder, "build", *options, "-f", ROOT / "deploy" / file, context)


def image(release: Release) -> None:
    """Build the image of the whole sandbox from the wheels."""
    built = release.only(_own_wheel(), "wheel")
    check_wheel(built)
    _build_image(release, "wetware-sandbox", "Containerfile.sandbox", release.folder)


def node_image(release: Release) -> None:
    """Build the image of a node from the checkout."""
    place_pinned_library(ROOT)
    _build_image(release, "wetware", "Containerfile", ROOT)


def _check_engines(release: Release) -> None:
    for path in release.folder.glob(f"wetware-{__version__}-*.whl"):
        check_wheel(path)


def push(release: Release) -> None:
    """Upload this architecture's images, unless the release exists: they would differ from its files."""
    _check_engines(release)
    view = "gh", "release", "view", "--repo", release.repository, TAG
    if shutil.which("gh") and not subprocess.run(view, capture_output=True, check=False).returncode:
        raise BuildError(f"{TAG} is already published: raise the version")
    for name in IMAGES:
        target = f"{release.published_image(name)}-{platform.machine()}"
        call("podman", "push", f"localhost/{name}:{__version__}", target)


def publish(release: Release) -> None:
    """Join the pushed images, create the repository's release, and put the site on the branch `gh-pages`."""
    projects_to_publish(release.folder, (ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    _check_engines(release)
    pages = release.only(f"wetware-docs-{__version__}.zip", "site")
    checksums(release)
    for name in map(release.published_image, IMAGES):
        call("podman", "manifest", "create", name, *(f"docker://{name}-{each}" for each in MACHINES))
        call("podman", "manifest", "push", "--rm", name, f"docker://{name}")
    with tempfile.TemporaryDirectory() as scratch:
        shutil.unpack_archive(pages, scratch)
        call(sys.executable, "-m", "ghp_import", "--no-jekyll", "--no-history", "--push", "--force", scratch)
    notes = (
        "Install the wheel for your Python with pip or uv, and then run `ww install shell plots`. Or run "
        "`docker run -p 127.0.0.1:49980:49980 -v wetware:/data --stop-timeout 90 "
        f"{release.published_image(IMAGES[1])}`."
    )
    # Last, because it alone cannot be repeated.
    options = "--repo", release.repository, "--verify-tag", "--title", TAG, "--notes", notes
    call("gh", "release", "create", TAG, *options, *release.files(), release.folder / "SHA256SUMS")


STEPS = {
    step.__name__.replace("_", "-"): step
    for step in (check, source, wheel, rehearse, site, checksums, image, node_image, push, publish)
}
DEFAULT_STEPS = ("source", "wheel", "rehearse", "checksums")


def main(arguments: list[str]) -> None:
    """Run the steps that the command line names."""
    parser = argparse.ArgumentParser(prog="make.py release", description=__doc__)
    parser.add_argument("steps", nargs="*", metavar="STEP", help=", ".join(STEPS))
    parser.add_argument("--folder", type=Path, default=ROOT / "dist", help="default: dist/")
    parser.add_argument("--repository", default=os.environ.get("GITHUB_REPOSITORY", ""), help="OWNER/NAME")
    parser.add_argument("--address", help="where users find the files; default: the release, else the folder")
    base = f"docker.io/library/python:3.{sys.version_info.minor}-slim"
    parser.add_argument("--base", default=base, help="the base image; default: %(default)s")
    builder = next(filter(shutil.which, ("podman", "docker")), "buildah")
    parser.add_argument("--builder", default=builder, help="builds the images; default: %(default)s")
    tag = os.environ.get("GITHUB_REF_NAME") if os.environ.get("GITHUB_REF_TYPE") == "tag" else None
    parser.add_argument("--tag", default=tag, help="the tag of this release; default: the workflow's, if any")
    given = parser.parse_args(arguments)
    if unknown := [name for name in given.steps if name not in STEPS]:
        parser.error(f"unknown step {unknown[0]}: choose from {', '.join(STEPS)}")
    if {"push", "publish"} & {*given.steps} and not given.repository:
        parser.error("publishing needs --repository")
    folder = given.folder.resolve()
    folder.mkdir(parents=True, exist_ok=True)
    published = f"https://github.com/{given.repository}/releases/download/{TAG}"
    address = given.address or (published if given.repository else folder.as_uri())
    release = Release(folder, given.repository, address, given.base, given.tag or TAG, given.builder)
    for name in given.steps or DEFAULT_STEPS:
        say(f"release step: {name}")
        STEPS[name](release)


if __name__ == "__main__":
    with exit_on_failure(LocalError):
        main(sys.argv[1:])
