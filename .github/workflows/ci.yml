name: CI
on:
  push:
  pull_request:
jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 90 # longer than the timeouts in scripts/dev/test.ts, to report a hung test
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests run the released commits
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: .ci/run
  # .ci/run skips this without root.
  upgrade-and-recovery:
    uses: ./.github/workflows/prove.yml
    with:
      arguments: --short machines
