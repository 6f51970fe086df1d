#!/bin/sh
# Builds a minimal Debian server in the directory $1, for a user namespace whose root is user $2.
# Its only apt source is a directory of packages, because the lab has no other network.
set -eu
root=$1
base=systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,procps,ca-certificates
# dpkg's fsyncs would stall everything else that writes to this disk.
mkdir -p "$root/etc/dpkg/dpkg.cfg.d"
printf '%s\n' force-unsafe-io 'path-exclude=/usr/share/doc/*' 'path-exclude=/usr/share/locale/*/*' \
  > "$root/etc/dpkg/dpkg.cfg.d/lab"
debootstrap --variant=minbase --include=$base trixie "$root" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
cp /etc/hosts "$root/etc/hosts"

chroot "$root" sh -eu <<'INSIDE'
apt-get clean
apt-get update
apt-get install -y --download-only bubblewrap busybox hello nodejs restic
apt-get install -y --download-only --no-install-recommends fish rust-coreutils tcsh \
  passt skopeo postgresql patroni python3-etcd python3-django python3-dj-database-url gunicorn \
  nftables rsync redis-server mediawiki php-cli php-redis php-sqlite3
mkdir /srv/packages
cd /srv/packages
for downloaded in /var/cache/apt/archives/*.deb; do
  file=$(dpkg-deb -f "$downloaded" Package).deb
  # Every server unpacks these, and zstd is several times as fast as xz.
  dpkg-deb --raw-extract "$downloaded" /tmp/package
  dpkg-deb --build --nocheck -Zzstd -z1 /tmp/package "$file" >&2
  rm -r "$downloaded" /tmp/package
  dpkg-deb -f "$file"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' \
    "$file" "$(stat -c %s "$file")" "$(sha256sum "$file")"
done > Packages
echo 'deb [trusted=yes] file:/srv/packages ./' > /etc/apt/sources.list
rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /etc/ssh/ssh_host_* /var/lib/dbus/machine-id /dev/*
truncate -s 0 /etc/machine-id /etc/resolv.conf /etc/hosts

for user in admin colleague guest; do useradd -m -s /bin/bash "$user"; done
echo 'admin,colleague ALL=(ALL:ALL) NOPASSWD: ALL' > /etc/sudoers.d/team
echo 'HostKey /etc/ssh/ssh_host_ed25519_key' > /etc/ssh/sshd_config.d/key.conf
systemctl mask getty.target console-getty.service timers.target ldconfig.service
INSIDE

# chown clears the set-user-ID bit, so the mode is set again.
find "$root" -printf '%U %G %m %p\0' | BASE=$2 perl -MPOSIX -0ne '
  chomp;
  my ($user, $group, $mode, $path) = split / /, $_, 4;
  POSIX::lchown($user + $ENV{BASE}, $group + $ENV{BASE}, $path);
  chmod oct($mode), $path unless -l $path;'
