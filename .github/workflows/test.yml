name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        # Each job should take about 15 minutes, including its build. Add a shard when they outgrow that.
        part: [node, 'slow:1/5', 'slow:2/5', 'slow:3/5', 'slow:4/5', 'slow:5/5', rust, lint]
    # Debian 12 has Redis 7.0. The tests of network and disk faults create namespaces, which needs privileges.
    container:
      image: rust:1.95.0-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - uses: ./.github/actions/tools
        with:
          cache-key: ${{ startsWith(matrix.part, 'slow') && 'slow' || matrix.part }}
      - run: .ci/run ${{ matrix.part }}
