# Gives the node its own AppArmor profile, on a host whose AppArmor restricts user namespaces.

PROFILE=/etc/apparmor.d/muster
# The profile attaches to this script, and a build starts the node through it if it exists.
PROFILE_SCRIPT=/usr/local/libexec/muster-apparmor

# apparmor BUILD. Older builds ignore both files, so a rollback leaves them in place.
step_apparmor() {
  shipped=$BUILDS/$1/systemd
  [ -f "$shipped/muster.apparmor" ] && has_fixed_user || return 0
  copy_shipped 644 muster.apparmor "$PROFILE"
  if ! quietly apparmor_parser --replace --skip-cache "$PROFILE"; then
    cause=$(tail -n 1 "$STATE/output")
    exists "$PROFILE_SCRIPT" || rm "$PROFILE"
    fail "cannot load the AppArmor profile muster: $cause"
  fi
  copy_shipped 750 muster-apparmor.sh "$PROFILE_SCRIPT"
  chown "0:$(id -g muster)" "$PROFILE_SCRIPT"
  sync "$PROFILE_SCRIPT"
  pid=$(unit MainPID)
  [ "$pid" = 0 ] || grep -qs '^muster ' "/proc/$pid/attr/current" || say restart
}

remove_profile() {
  [ ! -f "$PROFILE" ] || quietly apparmor_parser --remove "$PROFILE" || true
  rm -f "$PROFILE_SCRIPT" "$PROFILE"
}
