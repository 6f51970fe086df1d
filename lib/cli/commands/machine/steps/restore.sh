# Restores a cluster from its backup repository, for `muster machine init --from`.

SCRATCH=/var/cache/muster-restore

# mount REPOSITORY DROP-IN
step_mount() {
  add_user
  printf '%s\n' "$2" | write 644 "$UNITS/muster.service.d/repository.conf"
  [ -d "$1" ] || fail "$1 is not a directory: mount the repository on every host"
  as_node test -r "$1/config" ||
    fail "the user muster (ID $(id -u muster)) cannot read $1/config: check the mount and its owner"
}

# read_backup SECONDS BUILD CREDENTIALS FLAG... runs as the node's user, who thus owns its files.
read_backup() {
  seconds=$1 program=$BUILDS/$2/bin/muster credentials=$3
  shift 3
  add_user
  rm -rf "$SCRATCH"
  trap 'rm -rf "$SCRATCH"' EXIT
  node_directory "$SCRATCH"
  code=0
  printf '%s\n' "$credentials" |
    as_node env -i PATH="$PATH" HOME="$SCRATCH" TMPDIR="$SCRATCH" timeout -k 10 "$seconds" \
      "$program" restore --from - --json "$@" >"$STATE/plan" 2>"$STATE/output" || code=$?
  [ "$code" != 124 ] || fail "reading the repository took over $seconds s"
  if [ "$code" != 0 ]; then
    tail -qn 20 "$STATE/output" "$STATE/plan" | say_lines log
    fail "muster restore failed"
  fi
  say_file plan "$STATE/plan"
}

step_preview() { read_backup "$@" --dry-run; }

# restore ORIGIN, and the arguments of read_backup. Moving the record commits it: before, the host
# counts as empty, and afterwards as a member, whose other files `found` moves.
step_restore() {
  origin=$1 data=$(data_directory)
  shift
  ! is_occupied "$data" || fail "$data is not empty: move everything but volumes out of it"
  node_directory "$data"
  read_backup "$@" --data "$data/$STAGED"
  cluster=$(recorded cluster "$STAGED/")
  [ -n "$cluster" ] || fail "muster restore left no cluster in $data"
  sync -f "$data/"
  printf '%s\n' "$cluster" "$origin" | cat - "$STATE/plan" | write 600 "$ETC/restored"
  as_node mv "$data/$STAGED/muster.record" "$data/"
  sync -f "$data/"
}

finish_restore() {
  data=$(data_directory)
  is_member || fail "$data has no restored data: repeat the command"
  [ -d "$data/$STAGED" ] || return 0
  as_node find "$data/$STAGED" -mindepth 1 -maxdepth 1 -exec mv -nt "$data/" {} +
  as_node rmdir "$data/$STAGED"
  sync -f "$data/"
}
