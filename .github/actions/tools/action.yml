name: tools
description: Installs the tools of .ci/run, and restores the packages, servers and compiled crates of an earlier run
inputs:
  cache-key:
    description: Jobs with the same key share their caches
    required: true
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v4
      with:
        node-version: 20
        cache: npm
        cache-dependency-path: '**/package-lock.json'
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - run: rustup component add rustfmt clippy
      shell: bash
    - uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.cache-key }}
        workspaces: |
          native -> target
    - uses: actions/cache@v4
      with:
        path: ~/.cache/holdfast-ci
        key: servers-${{ inputs.cache-key }}-${{ hashFiles('.ci/install') }}
