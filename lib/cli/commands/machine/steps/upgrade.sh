# Switches a node to another build, and commits or reverts that.

REPLACED="$LINK $UNITS/muster.service $UNITS/muster.service.d/isolate.conf $COMMAND"
# The exit status of a node that its cluster, or the data of that cluster, does not admit.
REFUSED=4

# Replaces a unit file with that of BUILD, unless it is absent or was edited.
update_unit() {
  [ -f "$2" ] || return 0
  sum=$(sha256sum <"$2")
  case "$UNPACKAGED_UNITS $(sha256sum "$BUILDS"/*/systemd/*)" in
    *"${sum%% *}"*) write 644 "$2" <"$BUILDS/$1/systemd/${2##*/}" ;;
    *) say kept "$2" ;;
  esac
}

# Points the link and the unit at a build.
use_build() {
  link_build "$1"
  update_unit "$1" "$UNITS/muster.service"
  update_unit "$1" "$UNITS/muster.service.d/isolate.conf"
  line=$(exec_start)
  program=${line%% *}
  if [ "$program" != "$LINK" ]; then
    printf '[Service]\nExecStart=\nExecStart=%s\n' "$LINK${line#"$program"}" | write 644 "$COMMAND"
  fi
}

# Reports the version of a muster that was installed by hand. Root may not own that file.
step_version() {
  line=$(exec_start)
  say version "$(setpriv --reuid=65534 --regid=65534 --clear-groups -- \
    timeout 60 "${line%% *}" --version </dev/null 2>/dev/null 9>&-)"
}

keeps_listening() { accepts "$1" "$2" && sleep 2; }

# Makes FILE start what the node runs now, since the link may have been changed by hand: a compiled
# binary, even if it was renamed or deleted, or else a packaged build.
save_running() {
  executable=/proc/$(unit MainPID)/exe
  running=$(readlink "$executable" || true)
  case ${running##*/} in
    muster*)
      rm "$1"
      install -m 755 "$executable" "$1"
      ;;
    *)
      running=${running#"$(readlink -f "$BUILDS")"/}
      running=$BUILDS/${running%%/*}/bin/muster
      [ ! -f "$running" ] || ln -sfT "$running" "$1"
      ;;
  esac
}

# switch SECONDS ADDRESS PORT BUILD. The host itself reverts a build that does not start.
step_switch() {
  [ ! -d "$UNDO" ] || fail "an earlier upgrade is unfinished: repeat the command"
  quietly timeout 60 "$BUILDS/$4/bin/muster" --version ||
    fail "build $4 does not start here, so the previous one keeps running"
  rm -rf "$UNDO.new"
  mkdir "$UNDO.new"
  for file in $REPLACED; do ! exists "$file" || cp -a "$file" "$UNDO.new"; done
  case $(readlink "$LINK") in "$BUILDS"/*) save_running "$UNDO.new/muster" ;; esac
  echo "$4" >"$UNDO.new/build"
  sync -f "$BUILDS"
  mv -T "$UNDO.new" "$UNDO"
  sync "$BUILDS"
  patience=$1 address=$2 port=$3
  trap 'step_revert "$patience" "$address" "$port"' EXIT
  # A compiled binary starts its proxy by its own path, so it stops before that path changes.
  stop
  use_build "$4"
  start "$1" keeps_listening "$2" "$3" || fail "build $4 did not start"
  : >"$UNDO/started"
  trap - EXIT
}

end_upgrade() {
  sync -f "${LINK%/*}" "$UNITS"
  rm -rf "$BUILDS/.previous"
  mv -T "$UNDO" "$BUILDS/.previous"
  sync "$BUILDS"
}

# Whether the node exits as refused. It learns the cluster's version from the log or the master,
# which takes an election at most, and it listens meanwhile.
is_refused() {
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    [ "$(unit ExecMainStatus)" != "$REFUSED" ] || return 0
    sleep 1
  done
  return 1
}

# return_to_build SECONDS ADDRESS PORT BUILD ends an upgrade that cannot be reverted.
return_to_build() {
  stop
  use_build "$4"
  outcome="the cluster no longer admits the previous build, so build $4 stays"
  if start "$1" accepts "$2" "$3"; then
    end_upgrade
    say stays
    say outcome "$outcome"
  else
    end_upgrade
    fail "$outcome, but it does not start: see journalctl -u muster"
  fi
}

# revert SECONDS ADDRESS PORT puts the replaced files back. It never touches the data. Once every
# member has run a new release, the cluster's version rises, and only the new build can run here.
step_revert() {
  [ -d "$UNDO" ] || return 0
  rm -f "$UNDO/started"
  stop
  for file in $REPLACED; do
    rm -f "$file.new"
    if exists "$UNDO/${file##*/}"; then
      cp -a "$UNDO/${file##*/}" "$file.new"
      mv -fT "$file.new" "$file"
      relabel "$file"
    else
      rm -f "$file"
    fi
  done
  has_started=true
  start "$1" accepts "$2" "$3" || has_started=false
  tried=$(cat "$UNDO/build" 2>/dev/null || true)
  if [ -f "$BUILDS/$tried/bin/muster" ] && is_refused; then
    return_to_build "$1" "$2" "$3" "$tried"
    return
  fi
  end_upgrade
  "$has_started" || fail "the previous build is back, but does not start: see journalctl -u muster"
  say outcome "the previous build is back"
}

step_commit() {
  [ ! -d "$UNDO" ] || end_upgrade
  prune
}
