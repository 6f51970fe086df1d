# Sets up the user pool, in which images have their own users.

POOL_UNIT=muster-user-pool.service
POOL_SCRIPT=/usr/local/sbin/muster-user-pool

# user_pool BUILD. Its files are copies, which outlast the build. They only set a variable that
# older builds ignore, so a rollback leaves them in place.
step_user_pool() {
  shipped=$BUILDS/$1/systemd
  [ -f "$shipped/$POOL_UNIT" ] || return 0
  # A link means that the operator has masked the unit.
  [ ! -L "$UNITS/$POOL_UNIT" ] || return 0
  has_fixed_user || return 0
  copy_shipped 755 muster-user-pool.sh "$POOL_SCRIPT"
  run_pool_script reserve "$(data_directory)"
  # Unlike systemctl, this reports the cause of a failure. The unit then finds its work done.
  run_pool_script pin
  copy_shipped 644 "$POOL_UNIT" "$UNITS/$POOL_UNIT"
  copy_shipped 644 user-pool.conf "$UNITS/muster.service.d/user-pool.conf"
  quietly systemctl daemon-reload || fail "systemctl daemon-reload failed"
  pid=$(unit MainPID)
  [ "$pid" = 0 ] || grep -qsz '^MUSTER_USER_POOL=' "/proc/$pid/environ" || say restart
}

# A node that was set up by hand may have no fixed user, and then does not isolate.
has_fixed_user() {
  quietly systemctl daemon-reload || fail "systemctl daemon-reload failed"
  [ "$(unit User) $(unit DynamicUser)" = "muster no" ]
}

# copy_shipped MODE NAME PATH
copy_shipped() {
  ! cmp -s "$shipped/$2" "$3" || [ "$(stat -c %a "$3")" != "$1" ] || return 0
  write "$1" "$3" <"$shipped/$2"
}

run_pool_script() { quietly "$POOL_SCRIPT" "$@" || fail "$(tail -n 1 "$STATE/output")"; }
