# shellcheck shell=bash
# The start of the Bash scripts. The arguments are the server's host (empty for a private port), its
# port, the path of the volume, and the data directory (empty for PGDATA, or else the volume).
set -o pipefail
shopt -s dotglob nullglob
export LC_ALL=C
host=${1:-$MUSTER_TCP_HOST} port=$2 volume=$3 data=${4:-${PGDATA:-$3}}
data=${data%/}
target=$MUSTER_BACKUP_DIR${data#"$volume"}
work=$(mktemp -d)

fail() {
  echo "$*" >&2
  exit 1
}

[[ $data/ == "$volume"/* ]] || fail "the data directory $data is not in the volume at $volume"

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

# Prints a value that changes with any file of the volume.
fingerprint() {
  find "$volume/" -exec stat -c '%n %s %y' {} + | sha256sum
}

# Takes the name of a file that the server deletes when it stops. Without that file, it makes a
# plain copy and ends the script. A running server may be configured to keep the file elsewhere, so
# the copy counts only if nothing has changed meanwhile.
finish_if_stopped() {
  local before
  if [ -e "$data/$1" ]; then return; fi
  before=$(fingerprint)
  cp -a "$volume/." "$MUSTER_BACKUP_DIR"
  [ "$(fingerprint)" = "$before" ] ||
    fail "files changed during the backup: the server has just started, or runs without $data/$1"
  exit 0
}
