#!/usr/bin/env bash
# Installs Debian 13's Patroni for the tests, as root. Debian 12's own is too old, but the newer
# package runs there, so it is unpacked into /usr/local.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
timeout 180 apt-get -qq install -y --no-install-recommends \
  python3-{cdiff,click,dateutil,etcd,prettytable,psutil,psycopg2,urllib3,yaml} >/dev/null
if /usr/bin/python3 -c 'import patroni' 2>/dev/null; then exit; fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial
# shellcheck disable=SC2016
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >sources.list
apt=(timeout 120 apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=-
  -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o APT::Sandbox::User=root)
"${apt[@]}" update
"${apt[@]}" download patroni
dpkg-deb -x patroni_*.deb files
packages=$(/usr/bin/python3 -c 'import site; print(site.getsitepackages()[0])')
mkdir -p "$packages"
cp -r files/usr/lib/python3/dist-packages/patroni* "$packages"
cp files/usr/bin/patroni{,ctl} /usr/local/bin
