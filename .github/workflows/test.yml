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
      image: rust:1.100.1-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/tools
        with:
          cache-key: ${{ startsWith(matrix.part, 'slow') && 'slow' || matrix.part }}
      - run: .ci/run ${{ matrix.part }}
  # Each of the README's commands, as the first one in a fresh clone. This job has not run yet.
  macos:
    runs-on: macos-15
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        script: [start, test]
    env:
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: 26
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - run: npm ${{ matrix.script }}
  # The only job with a Docker engine. It builds every image, and follows docs/start/drop-redis.md with Compose.
  docker:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: 26
      - run: docker build -f deploy/docker/tarball.Dockerfile --output build/npm .
      - name: Build the images, and load the addon in each
        run: |
          for context in deploy/docker examples/service; do
            cp build/npm/*.tgz "$context/holdfast.tgz"
            docker build -t image --build-arg PACKAGE=./holdfast.tgz "$context"
            docker run --rm --entrypoint holdfast image exec -- true
          done
      - name: Build the checkout for the test helpers
        run: |
          npm ci --ignore-scripts
          tar -xzf build/npm/*.tgz --strip-components=1 package/build
          node tools/bundle.mjs --no-types
      - run: HOLDFAST_TEST_DOCKER_TARBALL=$(realpath build/npm/*.tgz) npx vitest run test/libraries/compose
