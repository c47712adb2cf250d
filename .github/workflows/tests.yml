# Runs on pull requests and on main.
name: tests

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  quick:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14", "3.15"]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: ${{ matrix.python }}
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends etcd-server
      - run: python3 make.py check
      - run: python3 make.py coverage
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: flaky-${{ matrix.python }}
          path: build/flaky
          if-no-files-found: ignore
      - uses: actions/upload-artifact@v4
        with:
          name: coverage-${{ matrix.python }}
          path: build/coverage.xml

  docs:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - run: python3 make.py docs
      - uses: actions/upload-artifact@v4
        with:
          name: site
          path: build/docs

  compiled: # the published wheels contain compiled modules, which check types that plain Python does not
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - run: python3 make.py compiled
      - run: python3 make.py compiled -- --integration
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: flaky-compiled
          path: build/flaky
          if-no-files-found: ignore

  integration:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14", "3.15"]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # Debian has chromium as a plain package, and network namespaces need root and these privileges.
    container:
      image: python:${{ matrix.python }}-bookworm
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
      - run: apt-get update && apt-get install -y --no-install-recommends chromium etcd-server iproute2 nftables nginx postgresql redis-server
      - run: >-
          curl -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal -t wasm32-wasip1 -t wasm32-wasip2
          && echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
      - run: python3 make.py integration
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: flaky-integration-${{ matrix.python }}
          path: build/flaky
          if-no-files-found: ignore
