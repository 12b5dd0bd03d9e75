# This action has never run on GitHub.
name: Prepare
description: Installs what the tests need in a Debian container.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        # The checkout belongs to the runner's user, and the tests run as root.
        git config --system --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update
        apt-get install --yes --no-install-recommends iproute2 nftables postgresql-client procps zstd
        npm ci
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
