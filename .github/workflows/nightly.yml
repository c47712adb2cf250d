# Runs every slow and nightly test, and the engine's tests with the newest wasmtime. Reports its patches.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suites:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: python3 -c 'import json, make; print("names=" + json.dumps([*make.slow_suites(make.ROOT / "tests")]))' >> "$GITHUB_OUTPUT"

  slow:
    needs: suites
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.suites.outputs.names) }}
        exclude: [suite: native, suite: posix, suite: sandbox] # the job `packages` runs these
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container: # as for the integration job in tests.yml
      image: python:3.14-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the compatibility tests check out earlier commits
      # git and wetware's cache refuse folders of another user.
      - run: chown root "$HOME" /__w "$(dirname "$GITHUB_WORKSPACE")" "$GITHUB_WORKSPACE" && chown -R root .git
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - run: >-
          apt-get update && apt-get install -y --no-install-recommends
          binaryen chromium etcd-server iproute2 nftables prometheus redis-server
          mariadb-server-core mmdebstrap postgresql qemu-user
      - run: >-
          curl -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal -t wasm32-wasip1 -t wasm32-wasip2
          && echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
      - if: matrix.suite == 'cli'
        uses: actions/checkout@v4
        with:
          repository: WebAssembly/wasi-testsuite
          ref: prod/testsuite-base
          path: build/wasi-testsuite
      - run: WASI_TESTSUITE="$PWD/build/wasi-testsuite" python3 make.py slow "$SUITE" -- --real-processes
        env:
          SUITE: ${{ matrix.suite }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: flaky-${{ matrix.suite }}
          path: build/flaky
          if-no-files-found: ignore

  packages: # these suites skip the tests of every extra that is not installed
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container: # scipy is built with Python 3.14
      image: python:3.14-trixie
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      # git and wetware's cache refuse folders of another user.
      - run: chown root "$HOME" /__w "$(dirname "$GITHUB_WORKSPACE")" "$GITHUB_WORKSPACE" && chown -R root .git
      - name: Install the programs that recipes need
        run: |
          apt-get update
          # shellcheck disable=SC2046 # one argument per package
          apt-get install --yes rustup $(PYTHONPATH=native python3 -c 'from builder.recipe import read_recipes
          print(*{name for recipe in read_recipes().values() for name in recipe.programs})')
      - run: rustup toolchain install 1.93 --target wasm32-unknown-emscripten && rustup default 1.93
      - run: python3 make.py data all
      - run: python3 make.py slow native posix sandbox

  newest:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: python3 make.py newest

  patches: # fails if wasmtime has a newer patch than a release would have
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: python3 make.py release engine
      - run: .venv/bin/python native/release_engine.py
