/** The images of the users proof. Each starts as root, and needs several users. */
import { layer, type TestImage } from "../../support/images.ts";
import { PATH, postgres as imitatedPostgres } from "../images/catalog.ts";
import { debian, debianWith } from "../images/layers.ts";
import { KEY_FILE } from "../machines/lab.ts";
import { HAS_UPSTREAM, postgresEntrypoint, s6Overlay } from "./upstream.ts";

/** Like the entrypoints of WordPress and Nextcloud, it installs the site into an empty volume. */
const START_FPM = `#!/bin/sh -e
if [ ! -e index.php ]; then
  install -d -o www-data -g www-data -m 750 data
  install -d -o 1234 -g www-data -m 2750 shared
  install -o 65534 -g 5678 -m 400 /dev/null shared/secret
  install -m 644 /usr/src/index.php .
fi
exec "$@"
`;

const FPM_SETTINGS = `[global]
error_log = /proc/self/fd/2
daemonize = no
[www]
user = www-data
listen = 9000
clear_env = no
access.log = /proc/self/fd/2
pm = static
pm.max_children = 2
`;

/** Like LinuxServer's images, it gives the service's account the IDs in two variables. */
const ADD_SERVICE_USER = `#!/command/with-contenv sh
set -e
groupadd -o -g "$PGID" abc
useradd -o -u "$PUID" -g abc abc
chown abc:abc /config
`;

const RUN_SERVICE = `#!/command/with-contenv sh
exec s6-setuidgid abc sh -ec 'cd /config
  echo "$(id -u):$(id -g) under $(cat /proc/1/comm), $(cat stopped 2>/dev/null)" >index.html
  trap "echo stopped cleanly >stopped; exit" TERM
  busybox httpd -f -p 8000 & wait'
`;

/** Runs the same two scripts as s6-overlay would, with Debian's s6. */
const IMITATED_INIT = `#!/bin/sh -e
[ $$ = 1 ] || { echo "/init must be process 1" >&2; exit 100; }
/etc/cont-init.d/user
cp -r /etc/services.d /run/service
exec s6-svscan /run/service
`;

const START_SSHD = `#!/bin/sh -e
ssh-keygen -A
mkdir -p /run/sshd
useradd --uid 1500 --groups staff --create-home --password '*' ada
install -d -o ada -g ada -m 700 ~ada/.ssh
install -o ada -g ada -m 600 /etc/ssh/key.pub ~ada/.ssh/authorized_keys
exec /usr/sbin/sshd -D -e
`;

/** PostgreSQL with the official image's entrypoint, if the proof has that. */
export function postgres(): TestImage {
  const image = imitatedPostgres();
  if (!HAS_UPSTREAM) return image;
  const topLayer = layer([
    { path: "usr/local/bin/docker-entrypoint.sh", contents: postgresEntrypoint() },
    { path: "docker-entrypoint-initdb.d/" },
  ]);
  return {
    layers: [...debianWith("postgres"), topLayer],
    config: { ...image.config, Entrypoint: ["docker-entrypoint.sh"] },
  };
}

/** PHP-FPM with `index.php`. Like Nextcloud's image, it has `/cron.sh` for a second service. */
export function cloud(): TestImage {
  const topLayer = layer([
    { path: "start", contents: START_FPM },
    { path: "cron.sh", contents: "#!/bin/sh\nexec busybox crond -f -L /dev/stdout\n" },
    { path: "etc/fpm.conf", contents: FPM_SETTINGS },
    { path: "usr/src/index.php", contents: Deno.readFileSync(`${import.meta.dirname}/index.php`) },
    {
      path: "var/spool/cron/crontabs/www-data",
      contents: "* * * * * id -un >/var/www/html/data/cron.txt\n",
    },
    { path: "var/www/html/" },
  ]);
  return {
    layers: [...debianWith("fpm"), topLayer],
    config: {
      Env: [PATH],
      Entrypoint: ["/start"],
      Cmd: ["php-fpm8.4", "--fpm-config", "/etc/fpm.conf"],
      WorkingDir: "/var/www/html",
      ExposedPorts: { "9000/tcp": {} },
      Volumes: { "/var/www/html": {} },
      StopSignal: "SIGQUIT",
    },
  };
}

/** A web server under s6-overlay, if the proof has that. Its page says whom it runs as. */
export function media(): TestImage {
  const imitation = layer([
    { path: "init", contents: IMITATED_INIT },
    { path: "command/with-contenv", contents: '#!/bin/sh\nexec "$@"\n' },
  ]);
  const topLayer = layer([
    { path: "etc/cont-init.d/user", contents: ADD_SERVICE_USER },
    { path: "etc/services.d/web/run", contents: RUN_SERVICE },
  ]);
  return {
    layers: [...debianWith("s6"), ...HAS_UPSTREAM ? s6Overlay() : [imitation], topLayer],
    config: {
      Env: [PATH],
      Entrypoint: ["/init"],
      ExposedPorts: { "8000/tcp": {} },
      Volumes: { "/config": {} },
    },
  };
}

/** Debian's sshd with its own settings, and a user `ada` who has the lab's key. */
export function sshd(): TestImage {
  const topLayer = layer([
    { path: "start", contents: START_SSHD },
    { path: "etc/ssh/key.pub", contents: Deno.readFileSync(`${KEY_FILE}.pub`) },
  ]);
  return {
    layers: [debian(), topLayer],
    config: { Env: [PATH], Cmd: ["/start"], ExposedPorts: { "22/tcp": {} } },
  };
}
