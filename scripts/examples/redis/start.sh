#!/bin/sh
set -eu
: "${REDISCLI_AUTH:?}"
# The server gets only the password's hash, and not on its command line.
hash=$(printf %s "$REDISCLI_AUTH" | sha256sum | cut -d ' ' -f 1)

exec "$(command -v valkey-server || echo redis-server)" - <<END
bind 127.0.0.1
port $PORT
user default on #$hash ~* &* +@all
dir data
appendonly yes
appendfsync always
END
