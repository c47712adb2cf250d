name: toolchains
description: Installs the Go, Node.js and Rust with which tests build guests and run clients.

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-node@v7
      with:
        node-version: "26"
    - shell: bash
      run: |
        if ! command -v rustup; then
            curl -sSf https://sh.rustup.rs | sh -s -- -y --default-toolchain none
            echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
            PATH="$HOME/.cargo/bin:$PATH"
        fi
        rustup toolchain install 1.100 --profile minimal --target wasm32-wasip1,wasm32-wasip2
        rustup default 1.100
