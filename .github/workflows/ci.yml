name: CI
on:
  push:
  pull_request:
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90 # longer than the timeouts in scripts/dev/test.ts, to report a hung test
    strategy:
      fail-fast: false
      matrix:
        part: [quick, slow 1/4, slow 2/4, slow 3/4, slow 4/4]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests run the released commits
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      # Only downloads and Go's build cache. The README's command still starts with an empty Deno
      # cache, and the nightly runs of .ci/run have no cache at all, so a missing step shows.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/deno/npm
            ~/.cache/go-build
            ~/.npm
            .toolchain/deno-*
            .toolchain/openssl4
            .toolchain/python
            .toolchain/ruff
            .toolchain/unpacked
          key: ${{ runner.os }}-${{ strategy.job-index }}-${{ hashFiles('deno.lock', '.ci/run', 'scripts/clients/check.sh') }}
      # Without this, the tests of sandboxes and images are skipped. The second line fails instead.
      - name: Allow the sandboxes' user namespaces
        run: |
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          unshare --user --map-root-user --mount true
      - run: .ci/run ${{ matrix.part }}
  # The parts of .ci/run leave this out, and it needs root.
  upgrade-and-recovery:
    uses: ./.github/workflows/prove.yml
    with:
      arguments: --short machines
