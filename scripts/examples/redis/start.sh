#!/bin/sh
set -eu
: "${REDISCLI_AUTH:?}"
server=$(command -v valkey-server || echo redis-server)

# Older versions lack the rule "&*" below, and the flag -e of the health check.
version=$("$server" --version)
version=${version#* v=}
case $version in [0-5].* | 6.[01].*)
  echo "Redis ${version%% *} is too old: install Redis 6.2 or later, or Valkey" >&2
  exit 1
  ;;
esac

# The server gets only the password's hash, and not on its command line.
hash=$(printf %s "$REDISCLI_AUTH" | sha256sum | cut -d ' ' -f 1)

exec "$server" - <<END
bind 127.0.0.1
port $PORT
user default on #$hash ~* &* +@all
dir data
appendonly yes
appendfsync always
END
