# Builds the binaries, smoke-tests those that have a runner, and attaches them to a tag's release if
# every proof passes in its short form. A manual run on a branch attaches nothing.
# `deno task release` builds the same files locally.
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
env:
  DENO: npx -y deno@2.9.6
jobs:
  prove:
    uses: ./.github/workflows/prove.yml
    with:
      arguments: --short
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: $DENO task compile --all
      - uses: actions/upload-artifact@v6
        with:
          name: binaries
          path: dist
          compression-level: 0
  try:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm, macos-latest, macos-15-intel, windows-latest]
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 10
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: actions/download-artifact@v7
        with:
          name: binaries
          path: dist
      # Artifacts lose their file permissions.
      - run: chmod +x dist/muster-*
      - run: $DENO run --allow-all scripts/package/try_binary.ts dist
      - name: Try the server package
        if: runner.os == 'Linux'
        run: |
          $DENO task tarball
          tar -xzf dist/muster-*-linux-*.tar.gz -C "$RUNNER_TEMP"
          env -i "$RUNNER_TEMP"/muster-*/bin/muster --version
  attach:
    if: startsWith(github.ref, 'refs/tags/')
    needs: [prove, try]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: actions/download-artifact@v7
        with:
          name: binaries
          path: dist
      - run: chmod +x dist/muster-*
      - run: $DENO task release --built --url "$FILES" --repository "$REPOSITORY" --attach "$GITHUB_REF_NAME"
        env:
          FILES: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
          REPOSITORY: ${{ github.server_url }}/${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
      - name: Publish the Go module
        run: |
          git fetch --no-tags dist/go tag "go/$GITHUB_REF_NAME"
          git push origin "go/$GITHUB_REF_NAME"
