#!/bin/sh
# Sets up the user pool: a user namespace whose root is the user muster, and whose other users and
# groups are a range of subordinate IDs. Both commands need root, and can be repeated.
#
#     muster-user-pool reserve [DATA]   adds the range to /etc/subuid and /etc/subgid, once
#     muster-user-pool pin              keeps the namespace at /run/muster-user-pool until shutdown
#
# DATA is the node's data directory, by default /var/lib/muster.
set -eu
export LC_ALL=C

POOL=/run/muster-user-pool
# An image's IDs 1 to 65535.
COUNT=65535

fail() {
  echo "$1" >&2
  exit 1
}

# In the functions below, KIND is uid or gid.

# reserved KIND prints the first ID of the pool's range, if there is one.
reserved() {
  [ -e "/etc/sub$1" ] || return 0
  awk -F : -v uid="$uid" -v count=$COUNT \
    '($1 == "muster" || $1 == uid) && $3 >= count { print $2; exit }' "/etc/sub$1"
}

is_pinned() { [ -e $POOL ] && [ "$(stat -fc %T $POOL)" = nsfs ]; }

# pinned KIND prints the first ID of the range that the namespace has.
pinned() {
  nsenter --user=$POOL --preserve-credentials awk '$1 == 1 { print $2 }' "/proc/self/$1_map"
}

# taken KIND prints "FIRST COUNT" for every range and account.
taken() {
  [ ! -e "/etc/sub$1" ] || awk -F : 'NF == 3 { print $2, $3 }' "/etc/sub$1"
  if [ "$1" = uid ]; then
    getent passwd | awk -F : '{ print $3, 1 }'
  else
    getent passwd | awk -F : '{ print $4, 1 }'
    getent group | awk -F : '{ print $3, 1 }'
  fi
}

# first_free KIND LOWEST HIGHEST prints the first ID of the lowest free range between these two.
# A container has only the IDs in its own map, and a range must lie within one line of that.
first_free() {
  sort -n "/proc/self/$1_map" | while read -r start _ length; do
    taken "$1" | sort -n | awk -v count=$COUNT -v first=$((start > $2 ? start : $2)) \
      -v end=$((start + length < $3 + 1 ? start + length : $3 + 1)) '
        $1 < first + count && $1 + $2 > first { first = $1 + $2 }
        END { if (first + count <= end) printf "%.0f\n", first }'
  done | head -n 1
}

# login_setting NAME DEFAULT
login_setting() {
  value=$(sed -n "s/^$1[[:space:]]*\([1-9][0-9]*\).*/\1/p" /etc/login.defs 2>/dev/null | tail -n 1)
  echo "${value:-$2}"
}

# Files store the host's IDs, so another range would give an earlier pool's files the wrong owners.
# refuse_earlier_files KIND LOWEST DATA
refuse_earlier_files() {
  [ -d "$3/volumes" ] || return 0
  # The node's own ID, which may be a high one, owns that directory.
  own=$(stat -Lc "%${1%id}" "$3/volumes")
  found=$(find "$3/" "$3/volumes/" -xdev -ignore_readdir_race \
    "-$1" "+$(($2 - 1))" ! "-$1" "$own" -printf '%U:%G' -quit)
  [ -z "$found" ] || fail "$3 has files of an earlier user pool, such as of $found: put \
its line muster:FIRST:$COUNT back into /etc/sub$1"
}

# reserve KIND SETTING DATA, where SETTING is the prefix of the bounds in /etc/login.defs.
reserve() {
  [ -z "$(reserved "$1")" ] || return 0
  if is_pinned; then
    # The line was deleted while the pool was in use.
    first=$(pinned "$1")
    [ -n "$(first_free "$1" "$first" $((first + COUNT - 1)))" ] ||
      fail "/etc/sub$1 has lost muster:$first:$COUNT, and these IDs have been given to others"
  else
    lowest=$(login_setting "$2_MIN" 100000)
    first=$(first_free "$1" "$lowest" "$(login_setting "$2_MAX" 600100000)")
    [ -n "$first" ] ||
      fail "it has no $COUNT free $1s from $lowest on: if it is a container, give it more"
    refuse_earlier_files "$1" "$lowest" "$3"
  fi
  [ -e "/etc/sub$1" ] || install -m 644 /dev/null "/etc/sub$1"
  usermod "--add-sub$1s" "$first-$((first + COUNT - 1))" muster
}

# write_map KIND OWN PID. The kernel takes a map only in a single write, which dd makes.
write_map() {
  first=$(reserved "$1")
  [ -n "$first" ] || fail "/etc/sub$1 has no range for muster: run muster-user-pool reserve"
  printf '0 %s 1\n1 %s %s\n' "$2" "$first" $COUNT | dd of="/proc/$3/$1_map" obs=4096 status=none ||
    fail "the kernel refuses the range muster:$first:$COUNT of /etc/sub$1"
}

# The user who creates a namespace owns it, so the node can enter this one without a privilege.
# shellcheck disable=SC3013 # Dash and Bash both have -ef.
pin() {
  profile=/usr/local/libexec/muster-apparmor
  [ -x $profile ] || profile=
  setpriv --reuid "$uid" --regid "$gid" --clear-groups $profile unshare --user sleep 30 9<&- &
  holder=$!
  trap 'kill $holder 2>/dev/null || true' EXIT
  while [ /proc/$holder/ns/user -ef /proc/$$/ns/user ] && [ -e /proc/$holder/exe ]; do
    sleep 0.01
  done
  [ -e /proc/$holder/exe ] ||
    fail "muster cannot create a user namespace: see the sysctls in docs/isolation.md"
  write_map uid "$uid" $holder
  write_map gid "$gid" $holder
  touch $POOL
  mount --bind /proc/$holder/ns/user $POOL
}

[ "$(id -u)" = 0 ] || fail "muster-user-pool needs root"
uid=$(id -u muster)
gid=$(id -g muster)
# Two commands take turns. Only root can open the file, so nobody else can hold them up.
umask 077
exec 9>$POOL.lock
flock 9
case ${1-} in
  reserve)
    reserve uid SUB_UID "${2-/var/lib/muster}"
    reserve gid SUB_GID "${2-/var/lib/muster}"
    ;;
  pin)
    is_pinned || pin
    # The node's unit reads this file, so the node claims a pool only if there is one.
    echo "MUSTER_USER_POOL=$POOL" >$POOL.env
    ;;
  *) fail "Usage: muster-user-pool reserve [DATA] | pin" ;;
esac
