# Configures a node, and makes it found, join or leave a cluster.

FOUNDING=/run/systemd/system/muster.service.d/founding.conf

# configure BUILD FOUNDER SETTINGS prepares a host without a cluster, and leaves its node stopped.
step_configure() {
  check_record
  [ -n "$(recorded cluster)" ] || stop
  [ -z "$(recorded cluster)" ] || fail "its node has just entered a cluster: repeat the command"
  quietly timeout 60 "$BUILDS/$1/bin/muster" --version || fail "build $1 does not run here"
  rm -rf "$FOUNDING" "$UNDO" "$COMMAND" "$ETC/removed" "$ETC/machines.json" "$ETC/packages" \
    "$ETC/servers" "$ETC/restored" "$ETC/rebooting" "$(data_directory)/${STAGED:?}"
  add_user
  [ ! -d "$(data_directory)/volumes" ] || node_directory "$(data_directory)"
  link_build "$1"
  write 644 "$UNITS/muster.service" <"$BUILDS/$1/systemd/muster.service"
  write 644 "$UNITS/muster.service.d/isolate.conf" <"$BUILDS/$1/systemd/isolate.conf"
  ours='HOST|NAME|MYPORT|ADVERTISE|FLAGS|DEPLOYS|ISOLATE|CLUSTERIP|TOKEN'
  founding='SECURE|INSECURE|MAKE_?MASTER_?ON_?ERROR|EXPECT|FORCE.NEW.CLUSTER'
  kept='' mode=644
  if [ -e "$ETC/muster.env" ]; then
    kept=$(grep -aEv "^ *MUSTER_($ours|$founding) *=" "$ETC/muster.env") || [ $? = 1 ]
    mode=$(stat -Lc %a "$ETC/muster.env")
  fi
  printf '%s\n' ${kept:+"$kept"} "$3" | write "$mode" "$ETC/muster.env"
  printf '%s\n' "$2" | write 644 "$ETC/founder"
}

is_founded() { is_member && [ -s "$(data_directory)/admin.token" ]; }

# The founding flags exist only under /run, and only during this step.
step_found() {
  stop
  if grep -qs ' --from$' "$ETC/founder"; then finish_restore; fi
  printf '[Service]\nEnvironment=MUSTER_SECURE=true MUSTER_MAKE_MASTER_ON_ERROR=true\n' |
    write 644 "$FOUNDING"
  trap 'rm -f "$FOUNDING"; quietly systemctl daemon-reload' EXIT
  enter "$1" is_founded
  say cluster "$(recorded cluster)"
}

# join SECONDS TOKEN
step_join() {
  printf '%s\n' "$2" | write 600 "$ETC/token"
  enter "$1" is_member
}

enter() {
  if ! start "$@"; then
    stop
    fail "the node did not start"
  fi
  quietly systemctl enable muster
}

# resume SECONDS ADDRESS PORT starts a node that has entered its cluster before.
step_resume() {
  rm -f "$FOUNDING"
  start "$1" accepts "$2" "$3" || fail "the node did not start"
  quietly systemctl enable muster
}

step_token() { read_data admin.token | say_lines token; }

# The node's user owns the data directory, so root must not follow a name in it.
step_grant() {
  printf '%s\n' "$1" | write 600 "$STATE/admin.token"
  mv -fT "$STATE/admin.token" "$(data_directory)/admin.token"
  relabel "$(data_directory)/admin.token"
  sync -f "$(data_directory)/"
}

# record MACHINES PACKAGE...
step_record() {
  printf '%s\n' "$1" | write 644 "$ETC/machines.json"
  shift
  printf '%s\n' "$@" | write 644 "$ETC/packages"
  enabled_servers | write 644 "$ETC/servers"
  # Backups include both lists. If the directory was private, each other file becomes so instead.
  ! as_node test -r "$ETC/packages" 2>/dev/null || return 0
  for class in g o; do
    [ -z "$(find "$ETC/" -maxdepth 0 -perm "-$class=x")" ] || continue
    find "$ETC/" -mindepth 1 -maxdepth 1 ! -type l ! -name packages ! -name servers \
      -exec chmod "$class=" {} +
    chmod "$class+x" "$ETC"
  done
}

step_disable() {
  recorded node | write 644 "$ETC/removed"
  quietly systemctl disable --now muster
  systemctl reset-failed muster 2>/dev/null || true
  remove_ports_unit
  remove_profile
  restore_inotify
  nft delete table inet muster 2>/dev/null || true
  rm -f "$ETC/token" "$ETC/founder" "$ETC/machines.json" "$(data_directory)/admin.token"
}
