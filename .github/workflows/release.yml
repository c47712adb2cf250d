# On a tag such as v0.2.0: checks the tag, runs all tests, builds the distributions and publishes them on PyPI.
# Each project has its own trusted publisher and environment: `pypi` for wetware, and `pypi-NAME` for each
# wetware-NAME of the extras. CONTRIBUTING.md lists the projects to register first. No token is stored.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag matches the version
        if: github.event_name == 'push'
        run: |
          module="$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' src/wetware/__init__.py)"
          if [[ "$GITHUB_REF_NAME" != "v$module" ]]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but wetware.__version__ is $module"
            exit 1
          fi

  tests:
    needs: version
    uses: ./.github/workflows/tests.yml

  nightly:
    needs: version
    uses: ./.github/workflows/nightly.yml

  wheels:
    needs: version
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      # Binaryen optimises the guest interpreter. conda checks each download against the channel's SHA-256, and
      # conda-forge's build runs on manylinux's old glibc.
      - uses: conda-incubator/setup-miniconda@v3
        with:
          miniforge-version: latest
      - run: conda create --yes --prefix /tmp/binaryen --override-channels --channel conda-forge binaryen=121
      - uses: pypa/cibuildwheel@v4.4.0
        env:
          CIBW_BUILD: "cp311-manylinux_* cp312-manylinux_* cp313-manylinux_* cp314-manylinux_*"
          CIBW_ENVIRONMENT: "WETWARE_COMPILED=1"
          # The container sees the runner's files under /host.
          CIBW_BEFORE_ALL: >-
            printf '#!/bin/sh\nexec /host/tmp/binaryen/bin/wasm-opt "$@"\n' > /usr/local/bin/wasm-opt &&
            chmod +x /usr/local/bin/wasm-opt && wasm-opt --version
          CIBW_TEST_COMMAND: >-
            ww run {project}/examples/hello.wat &&
            python -c "import wetware; assert wetware.run('6 * 7').value == 42"
      - uses: actions/upload-artifact@v4
        with:
          name: wetware-wheels-${{ matrix.runner }}
          path: wheelhouse/*.whl

  data: # the distributions behind the extras, which contain packages for guests
    needs: version
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container: python:3.14-trixie # Debian, whose apt names the mirror for source packages
    steps:
      - uses: actions/checkout@v4
      - name: Install the programs that recipes need
        run: |
          apt-get update
          # shellcheck disable=SC2046 # one argument per package
          apt-get install --yes $(PYTHONPATH=native python3 -c 'from builder.recipe import read_recipes
          print(*{name for recipe in read_recipes().values() for name in recipe.programs})')
      - run: python3 make.py data all -- --portable
      - run: .venv/bin/pytest --slow tests/native/test_installed_extras.py
      - uses: actions/upload-artifact@v4
        with:
          name: data-${{ matrix.runner }}
          path: dist/wetware_*.whl

  projects: # a large group is split, so the names are only known now, and may differ between architectures
    needs: data
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: data-*
          path: dist
          merge-multiple: true
      - id: list
        run: |
          names="$(PYTHONPATH=src python3 native/release_projects.py dist)"
          echo "names=$names" >> "$GITHUB_OUTPUT"

  archive:
    needs: version
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - run: pipx run build --sdist
      - uses: actions/upload-artifact@v4
        with:
          name: wetware-source
          path: dist/*.tar.gz

  publish:
    # Only a successful upload proves that the names that wetware's extras require are ours.
    needs: [tests, nightly, wheels, archive, publish-data]
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: wetware-*
          path: dist
          merge-multiple: true
      - uses: pypa/gh-action-pypi-publish@release/v1

  publish-data:
    needs: [tests, nightly, wheels, projects, archive]
    if: github.event_name == 'push'
    strategy:
      fail-fast: false
      matrix:
        project: ${{ fromJSON(needs.projects.outputs.names) }}
    runs-on: ubuntu-24.04
    environment: pypi-${{ matrix.project }}
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: data-*
          path: all
          merge-multiple: true
      - run: mkdir dist && mv all/wetware_"${PROJECT//-/_}"-*.whl dist/
        env:
          PROJECT: ${{ matrix.project }}
      - uses: pypa/gh-action-pypi-publish@release/v1
