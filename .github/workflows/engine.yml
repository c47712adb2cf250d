# Builds the engine once for each architecture, as the artifacts `engine-X64` and `engine-ARM64`.
# All jobs of a release need the same file, because machine code is used only with the library that compiled it.
name: engine

on:
  workflow_call:

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        machine: [x86_64, aarch64]
    runs-on: ${{ matrix.machine == 'aarch64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 60
    container: quay.io/pypa/manylinux_2_28_${{ matrix.machine }} # the oldest C library of the wheels
    steps:
      - uses: actions/checkout@v7
      - run: |
          curl -sSf https://sh.rustup.rs | sh -s -- -y --profile minimal --default-toolchain 1.100
          echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
      - run: /opt/python/cp314-cp314/bin/python3 make.py engine
      - uses: actions/upload-artifact@v7
        with:
          name: engine-${{ runner.arch }}
          path: src/wetware/wasm/packaged_engine
