#!/bin/sh
# Prints what a container's first process sees, as lines "probe FACT=VALUE". After the last of them
# it waits for SIGTERM, and says who got that. It runs in BusyBox.

say() { echo "probe $1=$(echo "$2" | xargs)"; }
can() {
  fact=$1
  shift
  if "$@" >/dev/null 2>&1; then say "$fact" yes; else say "$fact" no; fi
}
status() { sed -n "s/^$1:\s*//p" /proc/$$/status; }
owner() { say "owner $1" "$(stat -Lc '%u:%g %a' "$1" 2>/dev/null || echo none)"; }

ignored=$(status SigIgn)
say ids "$(id -u):$(id -g)"
say groups "$(id -G | tr ' ' '\n' | sort -n)"
say account "$(id -un 2>/dev/null) $HOME"
can "has an account" grep "^[^:]*:[^:]*:$(id -u):" /etc/passwd
say umask "$(umask)"
say directory "$PWD"
say variables "$(env | cut -d = -f 1 | sort)"
say capabilities "$(status CapEff)"
say "capability bound" "$(status CapBnd)"
say "no new privileges" "$(status NoNewPrivs)"

say "is process 1" "$([ $$ = 1 ] && echo yes || echo no)"
say "ignored signals" "$ignored"
say descriptors "$(ls /proc/self/fd)"
say "standard input" "$(timeout 1 cat; echo $?)"
orphan=$(sleep 2 >/dev/null & echo $!)
say "parent of an orphan" "$(sed -n 's/^PPid:\s*//p' "/proc/$orphan/status")"
kill "$orphan"

for path in / /tmp /var/tmp /run /dev /dev/shm /dev/null /etc /etc/hosts /etc/hostname \
  /etc/passwd /etc/resolv.conf /files /files/* /srv /srv/data /srv/data/* /new /new/empty; do
  owner "$path"
done
made=/tmp/made
touch $made /files/shared/made
owner $made
owner /files/shared/made
can "read another's file" cat /files/private
can "write to /" touch /made
can "write to a volume" touch /srv/data/made
can "write to /dev/shm" touch /dev/shm/made
can "write to /dev" sh -c "touch /dev/made && rm /dev/made"
can chown chown 1234:5678 $made
owner $made
can mknod mknod /tmp/null c 1 3
can mount mount -t tmpfs tmpfs /files
can chroot chroot / true
can "switch user" su -s /bin/sh www -c true </dev/null
can "listen on port 80" httpd -p 80
can ping ping -c 1 -W 1 127.0.0.1

say "/tmp is in the root" "$([ "$(stat -c %d /tmp)" = "$(stat -c %d /)" ] && echo yes || echo no)"
say "/dev/shm size" "$(df -k /dev/shm | awk 'NR == 2 { print $2 }')"
say /dev "$(ls /dev)"
say /sys "$(ls -d /sys/class/net /sys/devices/system/cpu /sys/fs/cgroup 2>/dev/null)"
echo "probe /dev/stdout=opens" >/dev/stdout

name=$(hostname)
say "host name" "$name"
say "host name in its file" "$([ "$(cat /etc/hostname)" = "$name" ] && echo yes || echo no)"
can "host name resolves" hostname -i
say "host name variable" "$([ "$HOSTNAME" = "$name" ] && echo yes || echo no)"

(
  trap 'touch /tmp/signaled; exit' TERM
  while :; do sleep 0.2; done
) &
trap 'sleep 1; can "child gets the stop signal" test -e /tmp/signaled; exit 0' TERM
say end ""
while :; do sleep 0.2; done
