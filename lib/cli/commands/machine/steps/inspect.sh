# Reports the facts about a host, and tests the ports between hosts.

may_isolate() {
  set -- setpriv --reuid 65534 --regid 65534 --clear-groups
  if has bwrap; then
    "$@" bwrap --unshare-user --ro-bind / / true
  else
    # Ubuntu's profile allows bwrap what it forbids to unshare.
    "$@" unshare -Ur true || [ -e /etc/apparmor.d/bwrap-userns-restrict ]
  fi
}

# Ubuntu has the sysctl. Any host may have a profile that takes capabilities from sandboxes.
is_restricted() {
  grep -qs 1 /proc/sys/kernel/apparmor_restrict_unprivileged_userns || has_profile ||
    grep -Eqs '^unpriv_(bwrap|unshare) ' /sys/kernel/security/apparmor/profiles
}

inspect_namespaces() {
  # No profile helps where one of these turns user namespaces off.
  for setting in user.max_user_namespaces kernel.unprivileged_userns_clone; do
    [ "$(sysctl -n "$setting" 2>/dev/null)" != 0 ] || return 0
  done
  ! may_isolate >/dev/null 2>&1 || say isolates
  ! is_restricted || say apparmor
  ! has apparmor_parser || say parser
  ! has_profile || say profile
}

step_inspect() {
  say system "$(uname -s)"
  say machine "$(uname -m)"
  ! getconf GNU_LIBC_VERSION >/dev/null 2>&1 || say glibc
  [ -d /run/systemd/system ] || return 0
  say systemd
  for tool in bash flock gzip setpriv sha256sum tar timeout unshare useradd \
    systemd-socket-activate; do
    has "$tool" || say lacks "$tool"
  done
  has flock || return 0
  mkdir -p "$STATE"
  chmod 700 "$STATE"
  lock
  echo "$run" >"$STATE/run"
  # Clones of one image share /etc/machine-id, and containers the boot ID.
  [ -s "$STATE/id" ] || cat /proc/sys/kernel/random/uuid >"$STATE/id"
  say_file id "$STATE/id"
  say hostname "$(uname -n)"
  if has ip; then
    ip -o addr show up scope global | say_lines ip
  else
    for address in $(hostname -I); do say address "$address"; done
  fi
  inspect_namespaces
  ! grep -qsx ENABLED=yes /etc/ufw/ufw.conf || say firewall ufw
  [ ! -e /run/firewalld ] || say firewall firewalld
  ! has apt-get || say apt
  say free "$(df -k --output=avail /usr/lib | tail -n 1)"
  inspect_node
  say time "$(date +%s)"
}

inspect_node() {
  check_record
  data=$(data_directory)
  say data "$data"
  say node "$(recorded node)"
  say cluster "$(recorded cluster)"
  [ -e "$data/muster.record" ] || ! is_occupied "$data" || say occupied
  [ ! -s "$data/admin.token" ] || say admin
  say state "$(unit ActiveState)"
  say command "$(exec_start)"
  say link "$(readlink "$LINK")"
  say executable "$(readlink "/proc/$(unit MainPID)/exe")"
  for build in "$BUILDS"/*/; do [ ! -d "$build" ] || say build "$(basename "$build")"; done
  if [ -e "$UNDO/started" ]; then say upgrade started; elif [ -d "$UNDO" ]; then say upgrade cut; fi
  settings='HOST|NAME|MYPORT|ADVERTISE|MAKE_MASTER_ON_ERROR|FLAGS|PROXY_[A-Z]*|DEPLOYS|ISOLATE'
  grep -Es "^MUSTER_($settings)=" "$ETC/muster.env" | say_lines setting
  say_file founder "$ETC/founder"
  say_file restored "$ETC/restored"
  say_file removed "$ETC/removed"
  say_file package "$ETC/packages"
  enabled_servers | say_lines server
  [ ! -e "$INSTALLING" ] || say installing
  say_file machines "$ETC/machines.json"
}

# is_busy ADDRESS PORT. A server on any one address keeps others from listening on all of them.
is_busy() {
  accepts "$1" "$2" || { [ "$1" = 0.0.0.0 ] && [ -n "$(ss -Hltn "sport = :$2" 2>/dev/null)" ]; }
}

# listen SECONDS ADDRESS PORT... opens the ports that are not open yet, for others to probe.
step_listen() {
  seconds=$1 address=$2
  shift 2
  step_unlisten
  # systemd takes a port alone for all addresses, of both IPv4 and IPv6.
  case $address in 0.0.0.0) bound= ;; *:*) bound="[$address]:" ;; *) bound=$address: ;; esac
  for port; do
    if is_busy "$address" "$port"; then
      say busy "$port"
      continue
    fi
    quietly systemd-run --collect --unit "muster-probe-$port" -p "RuntimeMaxSec=$seconds" \
      systemd-socket-activate --accept --listen "$bound$port" /bin/true
    await 10 accepts "$address" "$port" || say closed "$port"
  done
}

step_unlisten() { quietly systemctl stop 'muster-probe-*.service'; }

# probe ADDRESS PORT [ADDRESS PORT]...
step_probe() {
  while [ $# -gt 0 ]; do
    accepts "$1" "$2" || say blocked "$1 $2" &
    shift 2
  done
  wait
}
