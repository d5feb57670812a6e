# Builds the addon for all platforms, creates the tarballs, and tries them on each platform. A tag such as v0.1.0 also
# publishes them, but only if all platforms have passed. See "Publish a release" in CONTRIBUTING.md.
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
jobs:
  addon:
    strategy:
      fail-fast: false
      # The job `try` has the same matrix, so no addon can be built without being loaded. The addon is built on `builder`,
      # and tried on `runner`, inside `image` if there is one. `suffix` is the oldest supported version of glibc.
      matrix: &platforms
        include:
          - target: x86_64-unknown-linux-gnu
            suffix: .2.17
            platform: linux-x64-gnu
            builder: ubuntu-24.04
            runner: ubuntu-24.04
          - target: aarch64-unknown-linux-gnu
            suffix: .2.17
            platform: linux-arm64-gnu
            builder: ubuntu-24.04
            runner: ubuntu-24.04-arm
          - target: x86_64-unknown-linux-musl
            platform: linux-x64-musl
            builder: ubuntu-24.04
            runner: ubuntu-24.04
            image: node:20-alpine
          - target: aarch64-unknown-linux-musl
            platform: linux-arm64-musl
            builder: ubuntu-24.04
            runner: ubuntu-24.04-arm
            image: node:20-alpine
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
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - run: rustup update stable --no-self-update && rustup target add ${{ matrix.target }}
      - if: runner.os == 'Linux'
        run: |
          python3 -m venv "$RUNNER_TEMP/zig" && "$RUNNER_TEMP/zig/bin/pip" install cargo-zigbuild
          echo "$RUNNER_TEMP/zig/bin" >> "$GITHUB_PATH"
      - run: npm ci --ignore-scripts
      # `-x` builds with cargo-zigbuild.
      - run: node native/build.mjs --dist --target ${{ matrix.target }}${{ matrix.suffix }} ${{ runner.os == 'Linux' && '-x' || '' }}
      - uses: actions/upload-artifact@v4
        with:
          name: addon-${{ matrix.platform }}
          path: build/holdfast.${{ matrix.platform }}.node
          if-no-files-found: error

  tarballs:
    needs: addon
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - if: github.ref_type == 'tag'
        name: compare the tag with the version in package.json
        run: test "$GITHUB_REF_NAME" = "v$(node -p "require('./package.json').version")"
      - run: npm ci --ignore-scripts
      - uses: actions/download-artifact@v4
        with:
          pattern: addon-*
          path: build
          merge-multiple: true
      - run: node release/package.mjs --split
      # A stopped script unwinds through Lua's C code, which only this workflow compiles with zig.
      - run: npm run build:ts && npx vitest run test/release/versions/golden.test.ts test/native/script/stops.test.ts
      - uses: actions/upload-artifact@v4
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
        node test/release/short/install.mjs ../project tarballs/holdfast-[0-9]*.tgz tarballs/holdfast-native-${{ matrix.platform }}-*.tgz
        && node ../project/main.mjs
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: tarballs
          path: tarballs
      - if: ${{ !matrix.image }}
        uses: actions/setup-node@v4
        with:
          node-version: 20
      - if: ${{ !matrix.image }}
        run: sh -c "$SUITE"
      # This is no container of the job, because actions do not run in Alpine on arm64.
      - if: matrix.image
        run: docker run --rm --init --volume "$PWD:/checkout" --workdir /checkout ${{ matrix.image }} sh -c "$SUITE"

  publish:
    if: github.ref_type == 'tag' && github.event_name == 'push'
    needs: try
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/setup-node@v4
        with:
          node-version: 20
          registry-url: https://registry.npmjs.org
      # These are the files that were tried. Nothing is built or packed again.
      - uses: actions/download-artifact@v4
        with:
          name: tarballs
      # The platforms come first, because the main package depends on them. A repeated job skips only the same file. For
      # a file of another build, npm refuses the version, so no JavaScript goes out with addons that it has not run with.
      - run: |
          if [[ $GITHUB_REF_NAME == *-* ]]; then tag=next; else tag=latest; fi
          for tarball in ./holdfast-native-*.tgz ./holdfast-[0-9]*.tgz; do
            package=$(tar xOf "$tarball" package/package.json | jq -r '.name + "@" + .version')
            [ "$(npm view "$package" dist.shasum 2>/dev/null)" = "$(sha1sum "$tarball" | cut -d ' ' -f 1)" ] ||
              npm publish "$tarball" --access public --tag "$tag"
          done
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
