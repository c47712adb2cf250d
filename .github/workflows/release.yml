# On a tag such as v0.2.0: builds and tests wheels for both machines, wetware-data and a source archive, and publishes them on PyPI once somebody approves
# the environment `pypi` (a "trusted publisher" there; no token is stored).
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  wheels:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - uses: pypa/cibuildwheel@v4.4.0
        env:
          CIBW_BUILD: "cp311-manylinux_* cp312-manylinux_* cp313-manylinux_* cp314-manylinux_*"
          CIBW_ENVIRONMENT: "WETWARE_COMPILED=1"
          # Binaryen, which optimises the interpreter for Python programs
          CIBW_BEFORE_ALL: >-
            curl -sSfL https://github.com/WebAssembly/binaryen/releases/download/version_121/binaryen-version_121-$(uname -m)-linux.tar.gz
            | tar -xzC /usr/local --strip-components=1
          CIBW_TEST_COMMAND: >-
            ww run {project}/examples/hello.wat &&
            python -c "import wetware; assert wetware.run('6 * 7').value == 42"
      - uses: actions/upload-artifact@v4
        with:
          name: wheels-${{ matrix.runner }}
          path: wheelhouse/*.whl

  data: # the package wetware-data: numpy, pandas, pydantic and regex for programs
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - run: python3 make.py data
      - run: .venv/bin/python -c "import wetware; assert wetware.run('import pandas; len(pandas.Series([1]))', packages=['pandas']).value == 1"
      - uses: actions/upload-artifact@v4
        with:
          name: data-${{ matrix.runner }}
          path: dist/wetware_data-*.whl

  archive:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - run: pipx run build --sdist
      - uses: actions/upload-artifact@v4
        with:
          name: archive
          path: dist/*.tar.gz

  publish:
    needs: [wheels, data, archive]
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          path: dist
          merge-multiple: true
      - uses: pypa/gh-action-pypi-publish@release/v1
