# Builds the addon for all platforms, creates the tarballs, and tries them on each platform. A tag such as v0.1.0 also
# publishes them, but only if `.ci/run`, the upgrade test and all platforms have passed.
# npm trusts this file by its name. See release/README.md, and "Publish a release" in CONTRIBUTING.md.
name: release
on:
  push:
    tags: ['v*']
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash
env:
  # Includes npm 11.21.3. Trusted publishing needs 11.5.1 or later.
  NODE_VERSION: 26.15.1
  RUSTUP_TOOLCHAIN: 1.100.1
  REGISTRY: https://registry.npmjs.org
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: ${{ env.NODE_VERSION }}
      - if: github.ref_type == 'tag'
        run: node release/check.mjs "$GITHUB_REF_NAME"

  test:
    needs: check
    uses: ./.github/workflows/test.yml

  addon:
    needs: check
    strategy:
      fail-fast: false
      # The job `try` has the same matrix, so no addon can be built without being loaded. The addon is built on `builder`,
      # and tried on `runner`, inside `image` if there is one. `suffix` is the oldest glibc that Node.js supports.
      matrix: &platforms
        include:
          - target: x86_64-unknown-linux-gnu
            suffix: .2.28
            platform: linux-x64-gnu
            builder: ubuntu-24.04
            runner: ubuntu-24.04
            image: '' # actionlint needs a row with this key, even if the Alpine rows are removed.
          - target: aarch64-unknown-linux-gnu
            suffix: .2.28
            platform: linux-arm64-gnu
            builder: ubuntu-24.04
            runner: ubuntu-24.04-arm
          - target: x86_64-unknown-linux-musl
            platform: linux-x64-musl
            builder: ubuntu-24.04
            runner: ubuntu-24.04
            image: node:26-alpine
          - target: aarch64-unknown-linux-musl
            platform: linux-arm64-musl
            builder: ubuntu-24.04
            runner: ubuntu-24.04-arm
            image: node:26-alpine
          - target: x86_64-apple-darwin
            platform: darwin-x64
            builder: macos-15
            runner: macos-15-intel
          - target: aarch64-apple-darwin
            platform: darwin-arm64
            builder: macos-15
            runner: macos-15
          - target: x86_64-pc-windows-msvc
            platform: win32-x64-msvc
            builder: windows-2025
            runner: windows-2025
    name: build ${{ matrix.platform }}
    runs-on: ${{ matrix.builder }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: ${{ env.NODE_VERSION }}
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update --target ${{ matrix.target }}
      - if: runner.os == 'Linux'
        run: |
          python3 -m venv "$RUNNER_TEMP/zig" && "$RUNNER_TEMP/zig/bin/pip" install -r release/requirements.txt
          echo "$RUNNER_TEMP/zig/bin" >> "$GITHUB_PATH"
      - run: npm ci --ignore-scripts
      # `-x` builds with cargo-zigbuild.
      - run: node native/build.mjs --dist --target ${{ matrix.target }}${{ matrix.suffix }} ${{ runner.os == 'Linux' && '-x' || '' }}
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: addon-${{ matrix.platform }}
          path: build/holdfast.${{ matrix.platform }}.node
          if-no-files-found: error

  tarballs:
    needs: addon
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: ${{ env.NODE_VERSION }}
      # cargo lists the licenses of the crates.
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - run: npm ci --ignore-scripts
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: addon-*
          path: build
          merge-multiple: true
      - run: node release/package.mjs --split
      # A stopped script unwinds through Lua's C code, which only this workflow compiles with zig.
      - run: npm run build:ts && npx vitest run test/release/versions/golden.test.ts test/native/script/stops.test.ts
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: tarballs
          path: build/npm/*.tgz
          if-no-files-found: error

  try:
    needs: tarballs
    strategy:
      fail-fast: false
      matrix: *platforms
    name: try ${{ matrix.platform }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    env:
      # The project is outside of the checkout, so that it can find nothing but what it has installed.
      SUITE: >-
        node test/release/short/install.mjs "${RUNNER_TEMP:-/tmp}/project" tarballs/holdfast-[0-9]*.tgz tarballs/holdfast-native-${{ matrix.platform }}-*.tgz
        && node "${RUNNER_TEMP:-/tmp}/project/main.mjs"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: tarballs
          path: tarballs
      - if: ${{ !matrix.image }}
        uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: ${{ env.NODE_VERSION }}
      - if: ${{ !matrix.image }}
        run: sh -c "$SUITE"
      # This is no container of the job, because actions do not run in Alpine on arm64.
      - if: matrix.image
        run: docker run --rm --init --volume "$PWD:/checkout" --workdir /checkout ${{ matrix.image }} sh -c "$SUITE"

  upgrade:
    needs: addon
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: ${{ env.NODE_VERSION }}
      - run: npm ci --ignore-scripts
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: addon-linux-x64-gnu
          path: build
      - run: node release/upgrade.mjs --registry "$REGISTRY"

  publish:
    if: github.ref_type == 'tag' && github.event_name == 'push'
    needs: [test, try, upgrade]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    # The dist-tag depends on what is already published.
    concurrency: publish
    environment: npm
    # npm exchanges this job's OIDC token for a short-lived one, so the repository stores no npm token.
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@949feb2413d6458794dcd2491c4babbbce0c15c1 # v7.1.0
        with:
          node-version: ${{ env.NODE_VERSION }}
      - run: npm ci --ignore-scripts
      # These are the files that were tried. Nothing is built or packed again.
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: tarballs
          path: tarballs
      - run: node release/publish.mjs tarballs --registry "$REGISTRY"
        env:
          # By default, npm publishes without provenance if it cannot provide it.
          NPM_CONFIG_PROVENANCE: 'true'
