# Gives the node its own AppArmor profile, on a host whose AppArmor restricts user namespaces.

PROFILE=/etc/apparmor.d/muster
# The profile attaches to this script, and a build starts the node through it if it exists.
PROFILE_SCRIPT=/usr/local/libexec/muster-apparmor

# A file of that name that does not attach to the script is the operator's.
has_profile() { grep -qs "^profile muster $PROFILE_SCRIPT " "$PROFILE"; }

# apparmor BUILD. Older builds ignore both files, so a rollback leaves them in place.
step_apparmor() {
  shipped=$BUILDS/$1/systemd
  [ -f "$shipped/muster.apparmor" ] && has_fixed_user || return 0
  has_profile || ! exists "$PROFILE" || fail "$PROFILE is not Muster's: rename it and its profile"
  # Only a profile that loads may replace the one that the next boot reads.
  quietly apparmor_parser --replace --skip-cache "$shipped/muster.apparmor" ||
    fail "cannot load the AppArmor profile muster: $(tail -n 1 "$STATE/output")"
  copy_shipped 644 muster.apparmor "$PROFILE"
  copy_shipped 750 muster-apparmor.sh "$PROFILE_SCRIPT"
  chown "0:$(id -g muster)" "$PROFILE_SCRIPT"
  sync "$PROFILE_SCRIPT"
  pid=$(unit MainPID)
  [ "$pid" = 0 ] || grep -qs '^muster ' "/proc/$pid/attr/current" || say restart
}

remove_profile() {
  rm -f "$PROFILE_SCRIPT"
  has_profile || return 0
  quietly apparmor_parser --remove "$PROFILE" || true
  rm "$PROFILE"
}
