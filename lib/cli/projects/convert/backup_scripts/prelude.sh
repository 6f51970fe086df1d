# shellcheck shell=bash
# The start of each backup script. The arguments are the server's host and port, the path of the
# volume, and the data directory, which is that path or inside it.
set -o pipefail
shopt -s dotglob nullglob
export LC_ALL=C
host=$1 port=$2 volume=$3 data=$4
target=$MUSTER_BACKUP_DIR${data#"$volume"}
work=$(mktemp -d)

fail() {
  echo "$*" >&2
  exit 1
}

# Prints a variable as the entrypoints read it: from NAME, or from the file that NAME_FILE names.
setting() {
  local file=${1}_FILE
  if [ -n "${!file-}" ]; then cat "${!file}"; else printf %s "${!1-}"; fi
}

# Copies what a directory of the volume has besides the data directory.
copy_rest() {
  local entry copy=$MUSTER_BACKUP_DIR${1#"$volume"}
  mkdir -p "$copy"
  if [ "$1" = "$data" ]; then return; fi
  for entry in "$1"/*; do
    if [[ $data/ == "$entry"/* ]]; then copy_rest "$entry"; else cp -a "$entry" "$copy"; fi
  done
}

# Takes the name of a file that the server deletes when it stops. Without that file, a plain copy is
# consistent, and ends the script.
finish_if_stopped() {
  local before
  before=$(stat -c %y "$data")
  if [ -e "$data/$1" ]; then return; fi
  cp -a "$data/." "$target"
  [ "$(stat -c %y "$data")" = "$before" ] || fail "the server started during the backup"
  exit 0
}

copy_rest "$volume"
