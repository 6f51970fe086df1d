#!/bin/sh
# Builds the image layer directus.tar in the directory $1: Node.js 22 from conda-forge, and
# Directus and pm2 from npm.
set -eu
cd "$1"

mkdir -p root/directus/database root/directus/extensions root/directus/uploads
mkdir -p root/usr/local/bin root/usr/local/lib
micromamba create -y -q -p "$PWD/node" --override-channels -c conda-forge nodejs=22
# It finds its libraries relative to itself.
cp node/bin/node root/usr/local/bin
cp -P node/lib/*.so* root/usr/local/lib

(
  export PATH="$PWD/node/bin:$PATH" npm_config_nodedir="$PWD/node"
  export CPATH="$PWD/node/include" LIBRARY_PATH="$PWD/node/lib"
  cd root/directus
  echo '{ "private": true, "type": "module" }' >package.json
  npm install --ignore-scripts --no-audit --no-fund directus@11.17.4 pm2@6
  # The native modules that Directus needs and npm has no binary of. They compile faster at -O0.
  cd node_modules
  for module in isolated-vm sqlite3; do
    cd "$module"
    CFLAGS=-O0 CXXFLAGS=-O0 npm exec --offline -c 'node-gyp rebuild --release --jobs max'
    rm -r build/Release/obj.target
    cd ..
  done
  find . -type f \( -name '*.map' -o -name '*.d.ts' \) -delete
)

tar -cf directus.tar -C root --owner=0 --group=0 usr
tar -rf directus.tar -C root --owner=1000 --group=1000 directus
rm -rf node root
