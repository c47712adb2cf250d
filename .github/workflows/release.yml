# On a tag such as v0.6.0: builds and checks the release, and publishes it in this repository.
# Started by hand, it publishes nothing. CONTRIBUTING.md describes the commands, and the optional upload to PyPI.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env: # a library that is released after the commit cannot fail its checks
  PIP_UPLOADED_PRIOR_TO: ${{ github.event.head_commit.timestamp }}

jobs:
  engine:
    uses: ./.github/workflows/engine.yml

  checks: # with fixed seeds and without other projects' branches, unlike the nightly workflow
    needs: engine
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: ./.github/actions/toolchains
      - if: github.event_name == 'push'
        run: python3 make.py release check -- --tag "$GITHUB_REF_NAME"
      - uses: ./.github/actions/built-engine
      - run: python3 make.py test --no-rerun
      - run: python3 make.py integration --no-rerun
      - run: python3 make.py compiled --no-rerun
      - run: python3 make.py compiled --no-rerun -- --integration

  extras:
    needs: engine
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: sudo apt-get update && sudo apt-get install --yes f2c gcc make patch perl pkg-config
      - uses: ./.github/actions/built-engine
      - run: rustup toolchain install 1.100 --target wasm32-unknown-emscripten && rustup default 1.100
      - run: python3 make.py data all -- --portable
      - run: python3 make.py slow native --no-rerun --minutes 0 -- -k test_installed_extras
      - uses: actions/upload-artifact@v7
        with:
          name: extras-${{ matrix.runner }}
          path: dist/wetware_*.whl

  gate:
    needs: engine
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container: # as for the integration job in tests.yml
      image: python:3.14-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the compatibility tests check out earlier commits
      - uses: ./.github/actions/test-container
      - uses: ./.github/actions/built-engine
      - run: python3 make.py gate --no-rerun

  source: # lists the extras of both architectures, so that all wheels have the same interpreter
    needs: extras
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/download-artifact@v8
        with: {pattern: "{extras-*,wetware-*,site}", path: dist, merge-multiple: true}
      - run: python3 make.py release source site
      - uses: actions/upload-artifact@v7
        with:
          name: wetware-source
          path: dist/*.tar.gz
      - uses: actions/upload-artifact@v7
        with:
          name: site
          path: dist/*.zip

  wheels:
    needs: source
    strategy:
      matrix:
        python: [cp314-cp314, cp315-cp315]
        machine: [x86_64, aarch64]
    runs-on: ${{ matrix.machine == 'aarch64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    container: quay.io/pypa/manylinux_2_28_${{ matrix.machine }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: {pattern: "{extras-*,wetware-source}", path: dist, merge-multiple: true}
      - uses: ./.github/actions/built-engine
      - uses: mamba-org/setup-micromamba@v3 # conda-forge's wasm-opt runs on manylinux's old glibc
        with:
          environment-name: tools
          create-args: --channel conda-forge binaryen=121
      - run: /opt/python/${{ matrix.python }}/bin/python3 make.py release wheel rehearse
        shell: bash -el {0}
      - uses: actions/upload-artifact@v7
        with:
          name: wetware-${{ matrix.python }}-${{ matrix.machine }}
          path: dist/wetware-*.whl

  images:
    needs: [checks, gate, wheels]
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - uses: actions/download-artifact@v8
        with: {pattern: "{extras-*,wetware-*,site}", path: dist, merge-multiple: true}
      - uses: ./.github/actions/built-engine
      - run: python3 make.py release image node-image
      - uses: docker/login-action@v4 # podman reads these credentials too
        with: {registry: ghcr.io, username: "${{ github.actor }}", password: "${{ github.token }}"}
      - if: github.event_name == 'push'
        run: python3 make.py release push
        env:
          GH_TOKEN: ${{ github.token }}

  publish:
    needs: images
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/download-artifact@v8
        with: {pattern: "{extras-*,wetware-*,site}", path: dist, merge-multiple: true}
      - uses: docker/login-action@v4
        with: {registry: ghcr.io, username: "${{ github.actor }}", password: "${{ github.token }}"}
      - run: python3 make.py release publish
        env:
          GH_TOKEN: ${{ github.token }}

  pypi: # one trusted publisher serves all projects
    needs: publish
    if: vars.PUBLISH_TO_PYPI == 'true'
    runs-on: ubuntu-24.04
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with: {pattern: extras-*, path: extras, merge-multiple: true}
      - uses: actions/download-artifact@v8
        with: {pattern: wetware-*, path: dist, merge-multiple: true}
      # First, because only a successful upload proves that the names that wetware's extras require are ours.
      - uses: pypa/gh-action-pypi-publish@release/v1
        with: {packages-dir: extras}
      - uses: pypa/gh-action-pypi-publish@release/v1
