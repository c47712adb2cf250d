name: test-container
description: Prepares a privileged Debian container, whose image supplies Python, for the slower suites.

inputs:
  packages:
    description: Further Debian packages.
    default: ""

runs:
  using: composite
  steps:
    # git and wetware's cache refuse folders of another user.
    - shell: bash
      run: chown root "$HOME" /__w "$(dirname "$GITHUB_WORKSPACE")" "$GITHUB_WORKSPACE" && chown -R root .git
    - shell: bash
      run: >-
        apt-get update && apt-get install -y --no-install-recommends
        chromium etcd-server iproute2 nftables nginx pgbouncer postgresql redis-server $PACKAGES
      env:
        PACKAGES: ${{ inputs.packages }}
    - uses: ./.github/actions/toolchains
