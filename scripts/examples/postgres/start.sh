#!/bin/sh
set -eu
: "${PGPASSWORD:?}"
# The real path, which stays the same from release to release.
data=$(cd data && pwd -P)

# Debian has each version in its own directory. Use that of the data, or else the newest.
version=$(cat "$data/pg/PG_VERSION" 2>/dev/null || echo '*')
# shellcheck disable=SC2086
PATH=$(printf '%s\n' /usr/lib/postgresql/$version/bin | sort -V | tail -n 1):$PATH

# All its processes inherit this lock. A process id proves less, after a reboot or in a sandbox.
if command -v flock >/dev/null; then
  exec 9>"$data/lock"
  flock 9
  rm -f "$data/pg/postmaster.pid"
fi

# The rename comes last, so an interrupted first start begins again.
if [ ! -d "$data/pg" ]; then
  rm -rf "$data/new"
  initdb -D "$data/new" -U postgres -E UTF8 --locale=C.UTF-8 --data-checksums --auth=reject
  echo 'host all,replication all 127.0.0.1/32 scram-sha-256' >"$data/new/pg_hba.conf"
  sync "$data/new/pg_hba.conf"
  mv "$data/new" "$data/pg"
  sync "$data"
fi

# Whatever the server's own settings are, the next step must be able to write, must store a hash
# that pg_hba.conf accepts, and must not log the password.
set -- -c default_transaction_read_only=off -c statement_timeout=0 -c synchronous_commit=local \
  -c search_path=pg_catalog -c session_preload_libraries= -c local_preload_libraries= \
  -c password_encryption=scram-sha-256 -c exit_on_error=on \
  -c log_statement=none -c log_min_duration_statement=-1 \
  -c log_min_error_statement=panic -c log_error_verbosity=terse
version=$(cat "$data/pg/PG_VERSION")
[ "$version" -lt 12 ] || set -- "$@" -c log_transaction_sample_rate=0
[ "$version" -lt 13 ] || set -- "$@" -c log_min_duration_sample=-1
[ "$version" -lt 17 ] || set -- "$@" -c transaction_timeout=0

# Applies the secret at each start. In hex, it needs no quoting.
hex=$(printf %s "$PGPASSWORD" | od -An -v -tx1 | tr -d ' \n')
printf '%s\n' "DO \$\$ BEGIN EXECUTE format('ALTER ROLE postgres PASSWORD %L',
  convert_from(decode('$hex', 'hex'), 'UTF8')); END \$\$" |
  postgres --single -j -D "$data/pg" "$@" template1 >/dev/null

exec postgres -D "$data/pg" -h 127.0.0.1 -p "$PORT" -k ''
