name: test
on:
  push:
    branches: [main]
  pull_request:
jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        # Each job should take about 15 minutes, including its build. Add a shard when they outgrow that.
        part: [node, 'slow:1/5', 'slow:2/5', 'slow:3/5', 'slow:4/5', 'slow:5/5', rust, lint]
    # Debian 12 has Redis 7.0. The tests of network and disk faults create namespaces, which needs privileges.
    container:
      image: rust:1-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/tools
        with:
          cache-key: ${{ startsWith(matrix.part, 'slow') && 'slow' || matrix.part }}
      - run: .ci/run ${{ matrix.part }}
