#!/bin/sh
# The container's defaults. They are variables, so that flags override them and commands without
# these flags ignore them. They are not in the image's ENV, so that `docker exec` does not get them.
export MUSTER_HOST="${MUSTER_HOST:-0.0.0.0}" MUSTER_DATA="${MUSTER_DATA:-/data}"
# `serve` would pick a free port, where the health check could not find it.
if [ "${1:-}" = serve ]; then
  export MUSTER_MYPORT="${MUSTER_MYPORT:-8001}"
fi
exec muster "$@"
