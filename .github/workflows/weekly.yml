# Checks that take too long for each change, or whose result changes without one: new advisories appear at any time.
name: weekly
on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:
jobs:
  long:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # test.yml explains the container.
    container:
      image: rust:1-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/tools
        with:
          cache-key: node
      - run: .ci/install ~/.cache/holdfast-ci && echo ~/.cache/holdfast-ci/bin >>"$GITHUB_PATH"
      - run: npm ci && node test/libraries/install.mjs && node test/support/required-tools.ts
      - run: npm run test:long
  sim:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: 26
      - run: npm ci
      # Each run starts at a random seed. A failure prints the command that replays it on this commit.
      - run: npm run sim -- --seconds 3600
  fuzz:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: 26
      - run: rustup update stable --no-self-update && cargo install --locked cargo-fuzz
      - run: npm ci
      - run: npm run fuzz -- 120
      - run: HOLDFAST_FUZZ_RUNS=10000 npx vitest run test/resp-server/fuzz.test.ts
      - if: failure()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: fuzz-artifacts
          path: native/fuzz/artifacts
  sanitizers:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        checker: [address, thread]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: rustup update stable --no-self-update
      - run: bash native/sanitize ${{ matrix.checker }}
  advisories:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: 26
      - run: npm audit --omit=dev
      # The command line and the console contain some of the development dependencies.
      - if: ${{ !cancelled() }}
        run: npm audit
      # Neither tool knows faults in the C source of Lua, which the addon contains.
      - if: ${{ !cancelled() }}
        run: cargo install --locked cargo-audit && cargo audit --file native/Cargo.lock
