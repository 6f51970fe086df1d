# Looks for rare bugs: every proof in its full form, and with new seeds each night the simulator and
# half an hour of faults on real processes. A failing seed prints the command that replays it.
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
env:
  DENO: npx -y deno@2.9.6
jobs:
  proof-names:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - id: list
        shell: bash
        run: $DENO task prove --list | jq -Rnr '"names=\([inputs])"' >>"$GITHUB_OUTPUT"
  prove:
    needs: proof-names
    strategy:
      fail-fast: false
      matrix:
        name: ${{ fromJSON(needs.proof-names.outputs.names) }}
    uses: ./.github/workflows/prove.yml
    with:
      arguments: ${{ matrix.name }}
  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: $DENO task sim --seeds 100 --seed $(($(date +%s) / 86400))000
  chaos:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: $DENO run --allow-all tests/prove/chaos.ts --minutes 30 --seed $(($(date +%s) / 86400))
  races:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests run the released commits
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: MUSTER_TEST_RACE=1 .ci/run
  # Without root, the tests that mount disks or run an image registry are skipped.
  as-root:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:22-bookworm
      options: --privileged --init --shm-size 1g --volume /tmp --volume /var/tmp # as in prove.yml
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: git config --system safe.directory '*'
      - run: tests/prove/runner/install.sh
      - run: sysctl -e kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run
  direct:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        include:
          - { mode: "always", mailbox: "" }
          - { mode: "always", mailbox: "off" }
          - { mode: "off", mailbox: "" }
    env:
      MUSTER_DIRECT: ${{ matrix.mode }}
      MUSTER_MAILBOX: ${{ matrix.mailbox }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: sudo apt-get -qq update && sudo apt-get -qq install -y postgresql
      - run: scripts/clients/check.sh install
      - run: $DENO test -A tests/xatmi tests/clients/c_*test.ts tests/clients/go_*test.ts
