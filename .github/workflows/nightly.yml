# Runs all suites but the quick one on the built engine, and the engine's tests with wasmtime's newest Python
# package. Reports wasmtime's patches.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  engine:
    uses: ./.github/workflows/engine.yml

  commands:
    runs-on: ubuntu-24.04
    outputs:
      all: ${{ steps.list.outputs.all }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - id: list
        shell: python
        run: |
          import json, os, runpy
          make = runpy.run_path("make.py")
          elsewhere = {"cpython", "native", "posix", "sandbox"}  # in `upstream`, and in the job `packages`
          names = sorted(make["slow_suites"](make["ROOT"] / "tests").keys() - elsewhere)
          with open(os.environ["GITHUB_OUTPUT"], "a") as output:
              print("all=" + json.dumps([*(f"slow {name}" for name in names), "soak", "upstream"]), file=output)

  slow:
    needs: [commands, engine]
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(needs.commands.outputs.all) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container: # as for the integration job in tests.yml
      image: python:3.14-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the compatibility tests check out earlier commits
      - uses: ./.github/actions/test-container
        with:
          packages: binaryen mariadb-server-core mmdebstrap prometheus qemu-user
      - uses: ./.github/actions/built-engine
      - if: matrix.command == 'upstream'
        uses: actions/checkout@v7
        with:
          repository: WebAssembly/wasi-testsuite
          ref: prod/testsuite-base
          path: build/wasi-testsuite
      - run: WASI_TESTSUITE="$PWD/build/wasi-testsuite" python3 make.py ${{ matrix.command }} -- --real-processes
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: flaky-${{ matrix.command }}
          path: build/flaky
          if-no-files-found: ignore

  packages: # these suites skip the tests of every extra that is not installed
    needs: engine
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container: # scipy is built with Python 3.14
      image: python:3.14-trixie
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
      # git and wetware's cache refuse folders of another user.
      - run: chown root "$HOME" /__w "$(dirname "$GITHUB_WORKSPACE")" "$GITHUB_WORKSPACE" && chown -R root .git
      - uses: ./.github/actions/built-engine
      - name: Install the programs that recipes need
        run: |
          apt-get update
          # shellcheck disable=SC2046 # one argument per package
          apt-get install --yes rustup $(PYTHONPATH=native python3 -c 'from builder.recipe import read_recipes
          print(*{name for recipe in read_recipes().values() for name in recipe.programs})')
      - run: rustup toolchain install 1.100 --target wasm32-unknown-emscripten && rustup default 1.100
      - run: python3 make.py data all
        id: extras
      - run: python3 make.py slow native posix sandbox
      - if: ${{ !cancelled() && steps.extras.outcome == 'success' }}
        run: python3 make.py soak native posix sandbox
      - if: ${{ !cancelled() && steps.extras.outcome == 'success' }}
        run: python3 make.py upstream native posix sandbox

  newest:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: ./.github/actions/toolchains
      - run: python3 make.py newest

  patches: # fails if wasmtime has a newer patch than a release would have
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: python3 make.py setup
      - run: .venv/bin/python native/release_engine.py --check
