# Builds the addon for all platforms and creates the tarballs. A tag such as v0.1.0 also publishes them, which needs the
# secret NPM_TOKEN with access to `holdfast` and the scope `@holdfast`.
name: release
on:
  push:
    tags: ['v*']
  workflow_dispatch:
jobs:
  addon:
    strategy:
      matrix:
        include:
          # The suffix is the oldest supported version of glibc. `-x` builds with cargo-zigbuild.
          - { os: ubuntu-latest, target: x86_64-unknown-linux-gnu, suffix: .2.17, flags: -x }
          - { os: ubuntu-latest, target: aarch64-unknown-linux-gnu, suffix: .2.17, flags: -x }
          - { os: ubuntu-latest, target: x86_64-unknown-linux-musl, flags: -x }
          - { os: ubuntu-latest, target: aarch64-unknown-linux-musl, flags: -x }
          - { os: macos-latest, target: x86_64-apple-darwin }
          - { os: macos-latest, target: aarch64-apple-darwin }
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - run: rustup update stable && rustup target add ${{ matrix.target }}
      - if: matrix.flags == '-x'
        run: |
          python3 -m venv "$RUNNER_TEMP/zig" && "$RUNNER_TEMP/zig/bin/pip" install cargo-zigbuild
          echo "$RUNNER_TEMP/zig/bin" >> "$GITHUB_PATH"
      - run: npm ci --ignore-scripts
      - run: node native/build.mjs --dist --target ${{ matrix.target }}${{ matrix.suffix }} ${{ matrix.flags }}
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.target }}
          path: build/*.node
          if-no-files-found: error
  tarballs:
    needs: addon
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 20
          registry-url: https://registry.npmjs.org
      - run: npm ci --ignore-scripts
      - uses: actions/download-artifact@v4
        with:
          path: build
          merge-multiple: true
      - run: node release/package.mjs --split
      # A stopped script unwinds through Lua's C code, which only this workflow compiles with zig.
      - run: npm run build:ts && npx vitest run test/versions/golden.test.ts test/scripts/stops.test.ts
      - name: try the packages
        run: |
          mkdir try && cd try && npm init -y
          npm install ../build/npm/holdfast-[0-9]*.tgz ../build/npm/holdfast-native-linux-x64-gnu-*.tgz
          node -e "const { Keyspace } = require('holdfast'); new Keyspace().set('key', 'value')"
      - uses: actions/upload-artifact@v4
        with:
          name: tarballs
          path: build/npm/*.tgz
      # The platforms come first: the main package depends on them.
      - if: startsWith(github.ref, 'refs/tags/v')
        run: |
          for tarball in build/npm/holdfast-native-*.tgz build/npm/holdfast-[0-9]*.tgz; do
            npm publish "$tarball" --access public
          done
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
