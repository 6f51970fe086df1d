#!/usr/bin/env bash
# Installs what `deno task prove` needs besides Node.js and micromamba, as root on Debian 12. Use a
# container or a throwaway machine, because on an ordinary host these packages start their database
# and web servers as system services.
set -euo pipefail
cd "$(dirname "$0")/../../.."
export DEBIAN_FRONTEND=noninteractive
apt-get -qq update
apt-get -qq install -y --no-install-recommends \
  apache2-bin attr bubblewrap build-essential busybox-static caddy chromium-headless-shell curl \
  debootstrap default-jdk-headless docker-registry etcd-client etcd-server firefox-esr gunicorn haproxy \
  iproute2 jq libapache2-mod-php libapache2-mod-svn mariadb-server nghttp2-client nginx \
  openssh-client openssl pebble php-cli postgresql procps python3-aiosmtpd redis-server restic \
  passt qemu-system-x86 rsync skopeo subversion uvicorn wrk
scripts/dev/install_patroni.sh
scripts/clients/check.sh install
# The Compose proof needs a static docker-compose. `.ci/run` shares this conda environment.
[ -x .toolchain/conda/bin/docker-compose ] ||
  micromamba create -y -q -p "$PWD/.toolchain/conda" --override-channels -c conda-forge \
    actionlint docker-compose restic git
# The proxy proof compares with a recent Caddy too.
[ -x .toolchain/caddy/bin/caddy ] ||
  micromamba create -y -q -p "$PWD/.toolchain/caddy" --override-channels -c conda-forge caddy=2.11
# It also logs in through a real login service.
[ -x .toolchain/login/bin/oauth2-proxy ] ||
  micromamba create -y -q -p "$PWD/.toolchain/login" --override-channels -c conda-forge oauth2-proxy
