name: built-engine
description: Makes the checkout use the library that the workflow `engine` has built, as `make.py engine` would.

runs:
  using: composite
  steps:
    - uses: actions/download-artifact@v8
      with:
        name: engine-${{ runner.arch }}
        path: src/wetware/wasm/packaged_engine
