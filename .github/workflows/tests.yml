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
        python: ["3.14", "3.15"]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends etcd-server
      - run: python3 make.py check
      - run: python3 make.py coverage
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: flaky-${{ matrix.python }}
          path: build/flaky
          if-no-files-found: ignore
      - uses: actions/upload-artifact@v7
        with:
          name: coverage-${{ matrix.python }}
          path: build/coverage.xml

  docs:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: python3 make.py docs
      - uses: actions/upload-artifact@v7
        with:
          name: site
          path: build/docs

  compiled: # the published wheels contain compiled modules, which check types that plain Python does not
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: ./.github/actions/toolchains
      - run: python3 make.py compiled
      - run: python3 make.py compiled -- --integration
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: flaky-compiled
          path: build/flaky
          if-no-files-found: ignore

  integration:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.14", "3.15"]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # Debian has chromium as a plain package, and network namespaces need root and these privileges.
    container:
      image: python:${{ matrix.python }}-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the compatibility tests check out earlier commits
      - uses: ./.github/actions/test-container
      - run: python3 make.py integration
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: flaky-integration-${{ matrix.python }}
          path: build/flaky
          if-no-files-found: ignore
