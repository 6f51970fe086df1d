# Runs `deno task prove` for the other workflows, as root on Debian 12.
name: Prove
on:
  workflow_call:
    inputs:
      arguments:
        type: string
        required: true
permissions:
  contents: read
env:
  DENO: npx -y deno@2.9.6
jobs:
  prove:
    runs-on: ubuntu-24.04
    timeout-minutes: 280
    container:
      image: node:22-bookworm
      # The proofs create namespaces and boot systemd. Their overlays cannot lie on Docker's own.
      options: --privileged --init --shm-size 1g --volume /tmp --volume /var/tmp
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the proofs run the released commits
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: git config --system safe.directory '*'
      - run: tests/prove/runner/install.sh
      - name: Allow the sandboxes' user namespaces
        run: sysctl -e kernel.apparmor_restrict_unprivileged_userns=0
      - name: Prove
        timeout-minutes: 240
        run: |
          read -ra words <<<"$ARGUMENTS"
          $DENO task prove "${words[@]}" | tee -a "$GITHUB_STEP_SUMMARY"
        env:
          ARGUMENTS: ${{ inputs.arguments }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs ${{ inputs.arguments }}
          path: .toolchain/proofs
          include-hidden-files: true
