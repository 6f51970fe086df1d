#!/usr/bin/env bash
# Runs a command, as root, with uutils in place of GNU coreutils, as on Ubuntu 26.04:
#
#     tests/prove/support/with_uutils.sh deno task prove --short standby
#
# The package comes from Debian's testing suite, with the C library that it needs. Both cover /usr
# in a private mount namespace, so nothing is installed. `machines/images.ts` gives them to the
# servers that proofs boot.
set -euo pipefail
layer=/var/tmp/muster-uutils

download() {
  local apt=$1
  local keyring=/usr/share/keyrings/debian-archive-keyring.gpg
  mkdir -p "$apt/lists/partial" "$apt/archives/partial"
  local mirror
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  echo "deb [signed-by=$keyring] ${DEBIAN_MIRROR:-$mirror} testing main" >"$apt/sources.list"
  # With an empty list of installed packages, apt also fetches every dependency.
  touch "$apt/status"
  local options=(
    -qq -o APT::Sandbox::User=root -o "Dir::Cache=$apt"
    -o "Dir::Etc::SourceList=$apt/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$apt/lists" -o "Dir::State::status=$apt/status"
  )
  apt-get "${options[@]}" update
  # An older `openssl` crashes with the libcrypto that uutils brings.
  apt-get "${options[@]}" install -y --download-only --no-install-recommends rust-coreutils openssl
}

if [ ! -d $layer ]; then
  work=$(mktemp -d $layer.XXXXXX)
  download "$work"
  for package in "$work"/archives/*.deb; do dpkg-deb --extract "$package" "$work/files"; done
  for tool in "$work"/files/usr/lib/cargo/bin/coreutils/*; do
    ln -s coreutils "$work/files/usr/bin/${tool##*/}"
  done
  mv -T "$work/files" $layer
  rm -r "$work"
fi

export MUSTER_PROVE_UUTILS=$layer
# shellcheck disable=SC2016
exec unshare --mount sh -ec '
  mount -t overlay -o "ro,lowerdir=$MUSTER_PROVE_UUTILS/usr:/usr" uutils /usr
  dd --version
  exec "$@"' sh "$@"
