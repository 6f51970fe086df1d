# shellcheck shell=sh disable=SC2164 # It runs with -e.
# Starts Redis with an append-only file (its log), on a volume that may have been used without one.
# The arguments are the data directory, and the command that starts the server.
#
# With a log, Redis ignores its snapshot, so the snapshot must first become the log. From then on it
# is saved as muster.rdb, and dump.rdb is a link to that. A server without these flags, as after a
# rollback, loads that link and replaces it with a file. So only a file can be ahead of the log.
# Each step can be interrupted and repeated, and dump.rdb stays complete throughout.
start=$PWD
cd "$1"
shift
rm -f temp-muster.rdb
logs() { find appendonly.aof appendonlydir -type f "$@" 2>/dev/null; }
newer=
[ -L dump.rdb ] || newer='-newer dump.rdb'
if [ -e dump.rdb ] && [ -z "$(logs $newer)" ]; then
  cp -pL dump.rdb temp-muster.rdb
  sync temp-muster.rdb
  rm -rf appendonlydir
  mv -f temp-muster.rdb appendonly.aof
fi
if [ ! -L dump.rdb ]; then
  rm -f muster.rdb
  # The images' entrypoints fail on a broken link, so a new volume gets an empty snapshot.
  if [ -e dump.rdb ]; then ln dump.rdb muster.rdb; else printf 'REDIS0003\377' >muster.rdb; fi
  ln -s muster.rdb temp-muster.rdb
  mv -f temp-muster.rdb dump.rdb
fi
cd "$start"
export MUSTER_REDIS_FLAGS='--dbfilename muster.rdb --appendonly yes'
exec "$@" $MUSTER_REDIS_FLAGS
