#!/usr/bin/env bash
# Installs the committed HEAD with npm from a git URL, with an empty Deno cache, and uses the
# command and the library. It takes about half a minute, so it is not part of the test suite.
set -euo pipefail
top=$(git -C "$(dirname "$0")" rev-parse --show-toplevel)
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
cd "$project"
echo '{}' >package.json
export DENO_DIR=$project/deno
npm install --no-audit --no-fund "$@" "git+file://$top#$(git -C "$top" rev-parse HEAD)"
node_modules/.bin/muster --version
node --input-type=module -e 'import { connect, serve } from "@muster/muster"; console.log(connect, serve)'
