# Installs system packages, and adjusts what they need of the host.

APT_LOCK_SECONDS=300
# Servers that are installed for their programs, but whose packages also start an instance. An open
# port would not tell them apart: rpcbind, systemd-resolved and monitoring agents have one too.
SERVERS='apache2|apache-htcacheclean|caddy|haproxy|lighttpd|nginx|varnish|php[0-9.]*-fpm|uwsgi
jetty[0-9]*|tomcat[0-9]*|postgresql|patroni|pgbouncer|pgpool2|mariadb|mysql|mongodb?|etcd|influxdb
(redis|redict|valkey)-(server|sentinel)|memcached|beanstalkd|mosquitto|nats-server|rabbitmq-server
epmd|rsync'
# Exists until an installation has disabled its servers. It has the "new" packages and "old" units.
INSTALLING=$ETC/installing

# is_installed PACKAGE PROGRAM. If PROGRAM is not empty, it stands for the package.
is_installed() {
  if [ -n "$2" ]; then
    has "$2"
  elif has dpkg-query; then
    dpkg-query -W -f '${Status}\n' -- "$1" | grep -q ' installed$'
  else
    rpm -q --whatprovides -- "$1" || pacman -Q -- "$1" || has "$1"
  fi
}

# missing [PACKAGE PROGRAM]...
step_missing() {
  while [ $# -gt 0 ]; do
    is_installed "$1" "$2" >/dev/null 2>&1 || say missing "$1"
    shift 2
  done
}

unit_files() { systemctl list-unit-files --no-legend "$@" | cut -d ' ' -f 1; }
enabled_services() { unit_files --type=service --state=enabled; }
enabled_servers() { enabled_services | sed 's/\.service$//' | grep -Ex "$SERVERS" || true; }
is_server() { echo "$1" | grep -Eqx "$SERVERS"; }
new_services() { enabled_services | grep -Fvxf "$STATE/services"; }

# Runs apt-get, and retries while it is locked, as by cloud-init or apt's timers after a boot. apt's
# own timeout covers only the dpkg lock.
apt_get() {
  deadline=$(($(date +%s) + APT_LOCK_SECONDS))
  until log=$(quietly apt-get -q -o "DPkg::Lock::Timeout=$APT_LOCK_SECONDS" "$@"); do
    if ! grep -q 'Could not get lock' "$STATE/output" || [ "$(date +%s)" -ge "$deadline" ]; then
      printf '%s\n' "$log" 2>/dev/null || true
      return 1
    fi
    sleep 2
  done
}

# policy PACKAGE reports its installed and available versions, also from a new repository.
step_policy() {
  apt_get update || true
  apt-cache policy -- "$1" | say_lines policy
}

# Without Pattern-Only, apt takes an unknown name with "." or "+" for a regular expression.
apt_install() {
  apt_get -y -o APT::Cmd::Pattern-Only=true -o DPkg::Options::=--force-confold --no-remove \
    --no-install-recommends install "$@"
}

# Notes what apt is about to add, dependencies included. cloud-init may be adding other packages.
note_new_packages() {
  apt_install --simulate -- "$@" || return 1
  # An upgrade has its old version in square brackets after the name.
  added=$(sed -n 's/^Inst \([^ ]*\) (.*/new \1/p' "$STATE/output")
  noted=$(cat "$INSTALLING" 2>/dev/null || unit_files --type=service,socket | sed 's/^/old /')
  printf '%s\n' "$noted" "$added" | sort -u | write 644 "$INSTALLING"
}

new_units() {
  [ -e "$INSTALLING" ] || return 0
  sed -n 's/^new //p' "$INSTALLING" | xargs -r dpkg-query -L -- 2>/dev/null |
    sed -En 's,^(/usr)?/lib/systemd/system/([^/]*\.(service|socket))$,\2,p' | sort -ru |
    while read -r file; do grep -Fqx "old $file" "$INSTALLING" || echo "$file"; done
}

# disable_new_servers KEPT. Sockets come first, because they would start their services again.
disable_new_servers() {
  for file in $(new_units); do
    name=${file%.*}
    case " $1 " in *" $name "*) continue ;; esac
    # RabbitMQ has registered with Erlang's port mapper, through which its tools find it.
    case "$name $1" in epmd\ *rabbitmq-server*) continue ;; esac
    is_server "$name" || continue
    # An alias, such as mysql for mariadb, goes with its unit.
    state=$(systemctl is-enabled "$file" 2>/dev/null || true)
    [ "$state" != alias ] || continue
    quietly systemctl disable "$file" || fail "cannot disable $file"
    # PostgreSQL runs as an instance of a template, which its main unit starts at boot.
    instances="$name@*.service"
    ! grep -Fqx "old $name@.service" "$INSTALLING" || instances=
    quietly systemctl stop "$file" ${instances:+"$instances"} || fail "cannot stop $file"
    systemctl reset-failed "$file" ${instances:+"$instances"} 2>/dev/null || true
    [ "$state" != enabled ] || say disabled "$name"
  done
}

# install KEPT [PACKAGE...] also finishes an interrupted one. KEPT has the servers that may run.
step_install() {
  kept=$1 code=0
  shift
  enabled_services >"$STATE/services"
  # A day after an interruption, somebody may have begun to use the servers.
  [ ! -e "$INSTALLING" ] || find "$INSTALLING" -mtime +0 -delete
  # Ubuntu's needrestart would otherwise restart the node on all hosts at once.
  export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
  # This and the update may fail for reasons that do not concern these packages.
  quietly dpkg --force-confold --configure -a || true
  if [ $# -gt 0 ]; then
    apt_get update || true
    note_new_packages "$@" && apt_install -- "$@" || code=$?
  fi
  disable_new_servers "$kept"
  sync -f /etc || true
  # A package that is only unpacked starts its server in the next attempt.
  if [ "$code" = 0 ] || [ -z "$(dpkg --audit)" ]; then rm -f "$INSTALLING"; fi
  [ "$code" = 0 ] || fail "apt-get cannot install $*"
  new_services | say_lines service
}

# enable SERVER...
step_enable() {
  for name; do
    is_server "$name" ||
      fail "$name is not a server that Muster disables: name its unit, like redis-server or mariadb"
    quietly systemctl enable --now "$name.service" || fail "cannot enable $name.service"
  done
}

# pasta, which gives a container its network, reserves 30 MB of pipe buffers per process. Once a
# user exceeds the quota, all new pipes of that user get only 8 kB.
# This raises the quota from the kernel's 64 MiB to 4 GiB, unless somebody has chosen another.
step_pipes() {
  file=/etc/sysctl.d/30-muster.conf
  [ "$(sysctl -n fs.pipe-user-pages-soft 2>/dev/null)" = 16384 ] && ! exists "$file" || return 0
  quietly sysctl -w fs.pipe-user-pages-soft=1048576 || fail "cannot raise fs.pipe-user-pages-soft"
  echo 'fs.pipe-user-pages-soft = 1048576' | write 644 "$file"
}

# A standby watches every directory of its volumes, and lists them all after the queue overflows.
# The file has only the limits that had to be raised, and their earlier values in comments.
INOTIFY=/etc/sysctl.d/30-muster-inotify.conf
step_inotify() {
  for limit in max_user_watches=1048576 max_queued_events=262144 max_user_instances=1024; do
    key=fs.inotify.${limit%=*} wanted=${limit#*=}
    old=$(sysctl -n "$key" 2>/dev/null) && [ "$old" -lt "$wanted" ] || continue
    # Some versions of sysctl ignore a read-only file.
    quietly sysctl -w "$key=$wanted" && [ "$(sysctl -n "$key")" = "$wanted" ] ||
      fail "cannot raise $key"
    others=$(grep -Fv "$key" "$INOTIFY" 2>/dev/null || true)
    printf '%s\n' ${others:+"$others"} "# $key was $old" "$key = $wanted" | write 644 "$INOTIFY"
  done
}

# A limit that somebody has changed since stays as it is.
restore_inotify() {
  [ -e "$INOTIFY" ] || return 0
  sed -n 's/^# \(fs\.inotify\.[a-z_]*\) was /\1 /p' "$INOTIFY" | while read -r key old; do
    grep -Fqx "$key = $(sysctl -n "$key")" "$INOTIFY" || continue
    quietly sysctl -w "$key=$old" || true
  done
  rm -f "$INOTIFY"
}

# After a library update, Ubuntu's needrestart would restart the node without a drain. It may be
# installed later, so the file is written without it too.
step_needrestart() {
  file=/etc/needrestart/conf.d/muster.conf
  ! exists "$file" || return 0
  write 644 "$file" <<'END'
# muster status says when the node needs a restart, and muster machine reboot drains it first.
$nrconf{override_rc}{qr(^muster\.service$)} = 0;
END
}

# Reports the version of pasta's package, since Debian 12's pasta does not print its own.
step_pasta() { say version "$(dpkg-query -W -f '${Version}' passt 2>/dev/null)"; }
