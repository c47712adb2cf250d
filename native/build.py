"""Builds recipes of `native/recipes/` into wheels for the sandbox (docs/reference/building-packages.md)."""

from __future__ import annotations

import argparse
import hashlib
import sys

from builder.download import download
from builder.prerequisites import check_prerequisites
from builder.recipe import read_recipes, with_dependencies
from builder.source_tree import update_source
from builder.steps import build, is_up_to_date
from builder.system import exit_on_failure, locked, sha256_of
from builder.workspace import Tree, Workspace


def main(arguments: list[str]) -> None:
    """Build the recipes that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="+", metavar="RECIPE")
    parser.add_argument("-j", "--jobs", type=int, help="parallel compiler processes; default: one per CPU")
    parser.add_argument("--no-deps", action="store_true", help="do not build the recipes that they need")
    parser.add_argument("--sources-only", action="store_true", help="only unpack, patch and prepare")
    parser.add_argument("--hash", action="store_true", help="only download, and print the hashes to pin")
    options = parser.parse_args(arguments)
    recipes, workspace = read_recipes(), Workspace.from_environment(options.jobs)
    chosen = with_dependencies(options.names, recipes)
    if options.no_deps or options.hash or options.sources_only:
        chosen = [recipe for recipe in chosen if recipe.name in options.names]
    if not options.hash:
        pending = [
            each for each in chosen if options.sources_only or not is_up_to_date(each, recipes, workspace)
        ]
        check_prerequisites(pending, workspace)
    for recipe in chosen:
        if options.hash:
            for source in recipe.source:
                if not source.local:
                    path = download(source, workspace.root / "downloads", verify=False)
                    print(f'{path.name}: sha256 = "{sha256_of(path)}"')
                    if source.debian:
                        name = hashlib.sha1(path.read_bytes(), usedforsecurity=False).hexdigest()
                        print(f'{path.name}: snapshot = "{name}"')
        elif options.sources_only:
            tree = Tree(workspace, recipe)
            with locked(tree.root / ".lock", recipe.name):
                tree.set_up_tools()
                update_source(tree)
        else:
            build(recipe, recipes, workspace)


if __name__ == "__main__":
    with exit_on_failure():
        main(sys.argv[1:])
