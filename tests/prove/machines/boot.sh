#!/bin/sh
# Process 1 of a machine's new namespaces: moves into the directory $1, and runs the other arguments.
set -eu
mount --rbind "$1" "$1"
cd "$1"
shift
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do
  touch dev/$device
  mount --bind /dev/$device dev/$device
done
mkdir dev/net dev/pts dev/shm run/sshd
touch dev/net/tun
mount --bind /run/tun dev/net/tun
mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts
ln -s pts/ptmx /proc/self/fd dev/
ln -s fd/0 dev/stdin
ln -s fd/1 dev/stdout
ln -s fd/2 dev/stderr
hostname -F etc/hostname
pivot_root . mnt
umount -l /mnt
# LoadCredential= fails otherwise.
mount --make-rshared /
exec env -i container=lab "$@"
