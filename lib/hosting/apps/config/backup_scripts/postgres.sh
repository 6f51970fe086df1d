# shellcheck shell=bash
# A base backup through PostgreSQL's low-level API. It needs only an ordinary connection, whereas
# the image's pg_hba.conf has no rule that admits pg_basebackup.
for tablespace in "$data"/pg_tblspc/*; do
  fail "it cannot copy the tablespace $tablespace"
done
finish_if_stopped postmaster.pid
copy_rest "$volume"

user=$(setting POSTGRES_USER)
password=$(setting POSTGRES_PASSWORD)
export PGUSER=${user:-postgres} PGPASSWORD=${password:-${PGPASSWORD-}} PGCONNECT_TIMEOUT=60
mkfifo "$work/queries" "$work/rows"
psql -XAtqw -v ON_ERROR_STOP=1 -h "$host" -p "$port" -d postgres <"$work/queries" >"$work/rows" &
exec 3>"$work/queries" 4<"$work/rows"

# Runs SQL that returns one row, and sets `row`. The backup lasts only as long as this session.
query() {
  printf '%s\n' "$1" >&3
  read -r row <&4
}

# Copies files while the server may delete them, which replaying the WAL repeats. Without -L,
# BusyBox would take a reused inode for a hard link.
copy_live() {
  local status=0
  cp -RLp "$1" "$target" 2>"$work/errors" || status=$?
  if grep -v 'No such file or directory$' "$work/errors" >&2; then exit 1; fi
  [ $status -le 1 ]
}

# Version 15 renamed the functions.
if [ "$(cat "$data/PG_VERSION")" -ge 15 ]; then
  start="pg_backup_start('muster', true)" stop="pg_backup_stop(false)"
else
  start="pg_start_backup('muster', true, false)" stop="pg_stop_backup(false, false)"
fi

query "SELECT count(set_config(name, '0', false)) FROM pg_settings
  WHERE name IN ('statement_timeout', 'idle_session_timeout', 'transaction_timeout');"
# A temporary slot keeps the WAL until it is copied.
query "SELECT pg_create_physical_replication_slot('muster_' || pg_backend_pid(), true, true);"
query "SELECT pg_walfile_name($start);"
first=$row

for entry in "$data"/*; do
  case ${entry##*/} in
    postmaster.pid) ;;
    pg_wal | pg_replslot | pg_stat_tmp | pg_dynshmem) mkdir "$target/${entry##*/}" ;;
    *) copy_live "$entry" ;;
  esac
done

query "SELECT lsn, rtrim(labelfile, chr(10)) AS label FROM $stop \\gset
  SELECT :'label' \\g $work/backup_label
  SELECT pg_walfile_name(:'lsn');"
last=$row
cp "$work/backup_label" "$target"
for file in "$data"/pg_wal/*; do
  name=${file##*/}
  if [[ $name == *.history || ! ($name < $first || $name > $last || $name == *.*) ]]; then
    cp -p "$file" "$target/pg_wal"
  fi
done

query "SELECT count(restart_lsn) FROM pg_replication_slots WHERE active_pid = pg_backend_pid();"
[[ $row = 1 && -e $target/pg_wal/$first && -e $target/pg_wal/$last ]] ||
  fail "the server deleted WAL that the backup needs: raise max_slot_wal_keep_size"
chmod 700 "$target"
