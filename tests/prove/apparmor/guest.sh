#!/bin/sh
# Builds a Debian 13 server with its own kernel in the directory $1. The packages that `muster
# machine` would install are there already, because dpkg takes too long under emulation.
set -eu
root=$1
mkdir -p "$root/etc/dpkg/dpkg.cfg.d"
printf '%s\n' force-unsafe-io 'path-exclude=/usr/share/doc/*' 'path-exclude=/usr/share/locale/*/*' \
  > "$root/etc/dpkg/dpkg.cfg.d/lab"
debootstrap --variant=minbase trixie "$root" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
cp /etc/hosts "$root/etc/hosts"

chroot "$root" sh -eu <<'INSIDE'
printf '#!/bin/sh\nexit 101\n' > /usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
mkdir -p /etc/postgresql-common /etc/initramfs-tools/conf.d
echo 'create_main_cluster = false' > /etc/postgresql-common/createcluster.conf
printf 'MODULES=list\nCOMPRESS=gzip\n' > /etc/initramfs-tools/conf.d/guest
printf '%s\n' virtio_pci virtio_blk ext4 > /etc/initramfs-tools/modules
apt-get update
DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
  -o DPkg::Options::=--force-confold \
  linux-image-cloud-amd64 initramfs-tools udev systemd systemd-sysv dbus openssh-server iproute2 \
  procps ca-certificates curl ufw apparmor apparmor-profiles \
  bubblewrap nftables passt restic rsync skopeo postgresql patroni python3-etcd
apt-get clean
rm /usr/sbin/policy-rc.d
systemctl disable postgresql patroni rsync
systemctl mask getty.target timers.target ldconfig.service user@.service
INSIDE
