#!/bin/sh
# The baseline of restores.ts: recovers the database "shop" to a time, and loads it into another.
# Like a practiced operator, it turns off fsync in the temporary server and compresses no dump.
#
# Usage: restore_by_hand.sh ARCHIVE_SNAPSHOT TIME URL, with restic's variables set
set -eu
work=$(mktemp -d)
cd "$work"
restic restore --quiet latest --tag muster-1,part=volume:db/data --target base
restic restore --quiet "$1" --target .

export PGDATA="$work/base/data/pg"
PATH=/usr/lib/postgresql/$(cat "$PGDATA/PG_VERSION")/bin:$PATH
chmod 700 "$PGDATA"
touch "$PGDATA/recovery.signal"
echo 'local all all trust' > hba.conf
cat > "$PGDATA/postgresql.auto.conf" <<END
listen_addresses = ''
port = 5432
unix_socket_directories = '$work'
hba_file = '$work/hba.conf'
archive_mode = off
fsync = off
synchronous_standby_names = ''
restore_command = 'cp $work/archive/%f %p || zstd -qdf $work/archive/%f.zst -o %p'
recovery_target_time = '$2'
recovery_target_action = promote
END
pg_ctl --silent --timeout 600 start
source="host=$work user=postgres dbname=shop"
while [ "$(psql "$source" -XAtc 'SELECT pg_is_in_recovery()')" = t ]; do sleep 0.1; done

pg_dump --format custom --compress 0 --file dump "$source"
pg_ctl --silent --mode immediate stop
pg_restore --no-owner --no-acl --exit-on-error --dbname "$3" dump
rm -r "$work"
