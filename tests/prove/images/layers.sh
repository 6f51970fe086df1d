#!/bin/sh
# Builds image layers as NAME.tar in the directory $1, from the lab's server image in $2. It needs
# a mount namespace of its own.
set -eu
cd "$1"

tar -cf debian.tar -C "$2" --owner=0 --group=0 --exclude=./srv/packages --exclude='./var/log/*' \
  --exclude='./usr/share/doc/*' --exclude='./usr/share/locale/*' --exclude='./usr/share/man/*/*' .
mkdir base root
tar -xf debian.tar -C base
bootstrapped_from=$(sed -n 's|.* URL:\(.*\)/dists/.*|\1|p' "$2/var/log/bootstrap.log" | head -n 1)
echo "deb ${DEBIAN_MIRROR:-$bootstrapped_from} trixie main" >base/etc/apt/sources.list
cp /etc/hosts /etc/resolv.conf base/etc
printf '#!/bin/sh\nexit 101\n' >base/usr/sbin/policy-rc.d
chmod +x base/usr/sbin/policy-rc.d
mknod -m 666 base/dev/null c 1 3
mknod -m 666 base/dev/urandom c 1 9
chroot base apt-get update

# layer NAME PACKAGES SCRIPT, like a RUN line of a Dockerfile.
layer() {
  mkdir upper work
  mount -t overlay -o lowerdir=base,upperdir=upper,workdir=work,volatile overlay root
  mount -t proc proc root/proc
  DEBIAN_FRONTEND=noninteractive chroot root sh -euc "apt-get install -y --no-install-recommends $2
    $3"
  umount -R root
  rm -rf upper/var/cache/apt upper/usr/share/doc upper/usr/share/locale upper/usr/share/man
  tar -cf "$1.tar" -C upper --numeric-owner .
  rm -rf upper work
}

for major in 22 24; do
  package=$(npm pack --silent "node-linux-$(node -p process.arch)@$major")
  mkdir -p node/usr/local
  tar -xzf "$package" -C node/usr/local --strip-components=1 package/bin/node
  tar -cf "node$major.tar" -C node --owner=0 --group=0 usr
  rm -r node "$package"
done

layer nginx 'nginx gettext-base' '
  ln -sf /dev/stdout /var/log/nginx/access.log
  ln -sf /dev/stderr /var/log/nginx/error.log'
layer php 'apache2 libapache2-mod-php' '
  ln -sf /dev/stdout /var/log/apache2/access.log
  ln -sf /dev/stderr /var/log/apache2/error.log
  chown www-data: /var/www/html'
layer fpm 'php-fpm php-pgsql busybox' ''
layer s6 's6 execline busybox' ''
layer podman 'podman catatonit crun uidmap passt' ''
layer postgres 'postgresql-common gosu libnss-wrapper' '
  echo "create_main_cluster = false" >>/etc/postgresql-common/createcluster.conf
  apt-get install -y --no-install-recommends postgresql-17
  rm -rf /usr/lib/*/libLLVM* /usr/lib/*/libz3* /usr/lib/postgresql/17/lib/llvmjit*
  echo "listen_addresses = '"'*'"'" >>/usr/share/postgresql/17/postgresql.conf.sample
  install -d -o postgres -g postgres -m 1777 /var/lib/postgresql/data /run/postgresql'
layer rails 'ruby-railties ruby-activerecord ruby-sqlite3 puma tzdata' ''
layer python 'python3-psycopg2 python3-pymysql python3-redis' ''
layer redis redis-server ''
layer miniflux 'dbconfig-no-thanks miniflux' ''
layer mariadb 'mariadb-server mariadb-backup' '
  rm -rf /var/lib/mysql/* /etc/mysql/mariadb.conf.d/*
  install -d -m 1777 /run/mysqld'
rm -rf base root
