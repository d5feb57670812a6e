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
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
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
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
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
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: 26
      - run: rustup update stable --no-self-update && cargo install --locked cargo-fuzz
      - run: npm ci
      - run: npm run fuzz -- 120
      - run: HOLDFAST_FUZZ_RUNS=10000 npx vitest run test/resp-server/fuzz.test.ts
      - if: failure()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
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
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - run: rustup update stable --no-self-update
      - run: bash native/sanitize ${{ matrix.checker }}
  advisories:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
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
