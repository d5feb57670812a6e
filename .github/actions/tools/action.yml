name: tools
description: Installs the tools of .ci/run, and restores the packages, servers and compiled crates of an earlier run
inputs:
  cache-key:
    description: Jobs with the same key share their caches
    required: true
runs:
  using: composite
  steps:
    - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
      with:
        node-version: 26
        cache: npm
        cache-dependency-path: '**/package-lock.json'
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - run: rustup component add rustfmt clippy
      shell: bash
    - uses: Swatinem/rust-cache@c19371144df3bb44fab255c43d04cbc2ab54d1c4 # v2.9.1
      with:
        shared-key: ${{ inputs.cache-key }}
        workspaces: |
          native -> target
    - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ~/.cache/holdfast-ci
        key: servers-${{ inputs.cache-key }}-${{ hashFiles('.ci/install') }}
