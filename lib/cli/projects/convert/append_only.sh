# shellcheck shell=sh disable=SC2164,SC2086 # It runs with -e, and splits flags into words.
# Starts Redis with an append-only file (its log), on a volume that may have been used without one.
# It runs in the image. The arguments are the data directory, and the command that starts the server.
#
# With a log, Redis ignores its snapshot, dump.rdb. So data that only dump.rdb has must first become
# the log. To tell whether it has any, this server saves to muster.rdb, and dump.rdb is a link to
# that. A server without our flags, as after a rollback, replaces the link with a file when it saves.
# Each step can be interrupted and repeated, and dump.rdb stays complete throughout.

# Lists the log's files that pass these tests of `find`. Redis 7 keeps them in a directory.
log_files() { find appendonly.aof appendonlydir -type f "$@" 2>/dev/null; }

is_snapshot_ahead() {
  [ -e dump.rdb ] || return 1
  if [ -L dump.rdb ]; then [ -z "$(log_files)" ]; else [ -z "$(log_files -newer dump.rdb)" ]; fi
}

# Redis accepts a snapshot as the start of a log.
replace_log_with_snapshot() {
  cp -pL dump.rdb temp-muster.rdb
  sync temp-muster.rdb
  rm -rf appendonlydir
  mv -f temp-muster.rdb appendonly.aof
}

replace_snapshot_with_link() {
  rm -f muster.rdb
  # The images' entrypoints fail on a broken link, so a new volume gets an empty snapshot.
  if [ -e dump.rdb ]; then ln dump.rdb muster.rdb; else printf 'REDIS0003\377' >muster.rdb; fi
  ln -s muster.rdb temp-muster.rdb
  mv -f temp-muster.rdb dump.rdb
}

working_directory=$PWD
cd "$1"
shift
rm -f temp-muster.rdb
if is_snapshot_ahead; then replace_log_with_snapshot; fi
if [ ! -L dump.rdb ]; then replace_snapshot_with_link; fi
cd "$working_directory"
# If the command is a script, `redis.ts` has added this variable to the server's line in it.
export MUSTER_REDIS_FLAGS='--dbfilename muster.rdb --appendonly yes'
exec "$@" $MUSTER_REDIS_FLAGS
