# Reads the state of the host's node, and starts and stops it.

exec_start() { systemctl cat muster 2>/dev/null | sed -n 's/^ExecStart=//p' | tail -n 1; }

data_directory() {
  data=$(unit ExecStart | sed -n 's/.* --data[= ]\([^ ]*\).*/\1/p')
  : "${data:=/var/lib/muster}"
  if [ ! -e "$data" ] && [ -e /var/lib/private/muster ]; then data=/var/lib/private/muster; fi
  echo "$data"
}

# The node's user owns the data directory, and could put a link, a pipe or a huge file there.
read_data() { dd if="$(data_directory)/$1" iflag=nofollow,nonblock bs=64K count=1 2>/dev/null; }

# The ID of the data directory's "node" or "cluster". The record is readable while the node runs.
recorded() {
  read_data "${2-}muster.record" | sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p" | head -n 1
}

# A member whose record cannot be read would look like an empty host.
check_record() {
  record=$(data_directory)/muster.record
  [ ! -s "$record" ] || [ -n "$(read_data muster.record)" ] || fail "cannot read $record"
}

# Whether a data directory is not empty. Volumes do not count, because a new node can adopt them.
is_occupied() {
  for file in "$1"/*; do
    case ${file##*/} in '*' | lost+found | muster.record.new | volumes) ;; *) return 0 ;; esac
  done
  return 1
}

add_user() {
  if getent group muster >/dev/null; then group=--gid=muster; else group=--user-group; fi
  getent passwd muster >/dev/null ||
    useradd --system "$group" --home-dir /var/cache/muster --shell /usr/sbin/nologin muster
}

# Makes a directory the node's. Its volumes may belong to an earlier installation's user. systemd
# would give the node every file, but those of the user pool must keep their owners.
node_directory() {
  mkdir -p "$1"
  chmod 700 "$1"
  [ "$(stat -Lc %U:%g "$1")" != "muster:$(id -g muster)" ] || return 0
  take_files "$1" gid ":$(id -g muster)"
  take_files "$1" uid muster
}

# take_files DIRECTORY uid|gid OWNER. The pool's IDs are above 65535. The directory itself comes
# last, so that a repeated step continues. No link is an argument of `chown`, since that of uutils
# 0.8 would follow it despite -h.
take_files() {
  if [ "$2" = uid ]; then format='%U\n'; else format=':%G\n'; fi
  top=$(stat -Lc "%${2%id}" "$1")
  owners=$(find "$1/" \( "-$2" -65536 -o "-$2" "$top" \) -printf "$format")
  for old in $(echo "$owners" | sort -u); do
    find "$1/" -mindepth 1 -maxdepth 1 ! -type l -exec chown -hR "--from=$old" "$3" {} +
  done
  chown "$3" "$1/"
}

as_node() { setpriv --reuid=muster --regid="$(id -g muster)" --init-groups -- "$@" 9>&-; }

stop() { [ "$(unit ActiveState)" = inactive ] || quietly systemctl stop muster; }

has_exited() { [ "$pid" = 0 ] || [ "$(unit MainPID)" != "$pid" ]; }
exited_or() { has_exited || "$@"; }

# start SECONDS COMMAND... starts the node, and fails unless it runs until the command succeeds.
start() {
  seconds=$1
  shift
  since=$(date +%s.%6N)
  systemctl reset-failed muster 2>/dev/null || true
  if quietly systemctl daemon-reload && quietly systemctl start muster; then
    pid=$(unit MainPID)
    if await "$seconds" exited_or "$@" && ! has_exited; then return; fi
  fi
  journalctl --sync 2>/dev/null || true
  journalctl -q -u muster -o cat -n 12 --since "@$since" 2>/dev/null | say_lines log
  return 1
}

is_member() { [ -n "$(recorded cluster)" ]; }
