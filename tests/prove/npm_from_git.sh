#!/usr/bin/env bash
# Installs the committed HEAD with npm from a git URL, with an empty Deno cache, and uses the
# command and the library. Then it installs it globally, and upgrades that. It takes minutes, so it
# is not part of the test suite.
set -euo pipefail
top=$(git -C "$(dirname "$0")" rev-parse --show-toplevel)
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
cd "$project"
echo '{}' >package.json
export DENO_DIR=$project/deno
url="git+file://$top#$(git -C "$top" rev-parse HEAD)"
npm install --no-audit --no-fund "$@" "$url"
node_modules/.bin/muster --version
node --input-type=module -e 'import { connect, serve } from "@muster/muster"; console.log(connect, serve)'
for _ in install upgrade; do
  npm install --global --prefix "$project/global" --no-audit --no-fund "$@" "$url"
  global/bin/muster --version
done
