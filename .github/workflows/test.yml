name: test
on:
  push:
    branches: [main]
  pull_request:
jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        part: [node, rust, lint]
    # Debian 12 has Redis 7.0. The tests of network and disk faults create namespaces, which needs privileges.
    container:
      image: rust:1-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/tools
        with:
          cache-key: ${{ matrix.part }}
      - run: .ci/run ${{ matrix.part }}
