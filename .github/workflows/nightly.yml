# Runs every slow and nightly test, and the engine's tests with the newest wasmtime. The release workflow calls it too.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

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
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container: # as for the integration job in tests.yml
      image: python:3.13-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the compatibility tests check out earlier commits
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - run: apt-get update && apt-get install -y --no-install-recommends chromium etcd-server iproute2 redis-server
      - if: matrix.suite == 'sandbox'
        run: python3 make.py data
      - run: python3 make.py slow "$SUITE"
        env:
          SUITE: ${{ matrix.suite }}

  newest:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: python3 make.py newest
