/** With `--users`, the application is an image with several users, on hosts with a pool each. */
import { outputOf } from "../../support/output_of.ts";
import { busyboxLayer, layer, ociArchive } from "../../support/images.ts";

/** The user of the nodes. */
const NOBODY = 65_534;
/** Where the image has the volume with the gates, whose directory `own` differs on each host. */
export const GATES_IN_IMAGE = "/gates";

/** The programs that only the application without `--wait` needs. */
const SERVERS = "/usr/sbin/mariadbd /usr/bin/redis-server /usr/bin/redis-check-aof /usr/bin/git";
/** Archives this machine's programs for the application, with their libraries. */
const PACK = `programs="$1 /usr/bin/python3 /usr/bin/sync"
python=$(/usr/bin/python3 -c 'import os; print(os.path.dirname(os.__file__))')
libraries=$(ldd $programs $python/lib-dynload/*.so | awk '$NF ~ /^.0x/ { print $(NF-1) }' | grep ^/)
tar -chf "$0" --exclude=test --exclude=lib2to3 --exclude=pydoc_data --exclude='config-*' $programs $(echo "$libraries" | sort -u) \\
  $python /usr/lib/python3/dist-packages/pymysql`;

/** Writes the image to a file. `scripts` go into its working directory. */
export async function writeImage(
  file: string,
  scripts: Record<string, string>,
  hasServers: boolean,
): Promise<void> {
  await outputOf(["sh", "-ec", PACK, file, hasServers ? SERVERS : ""], "/");
  const own = layer([
    { path: "usr/local/bin", link: `${GATES_IN_IMAGE}/own` },
    ...Object.entries(scripts).map(([name, contents]) => ({ path: `app/${name}`, contents })),
  ]);
  const layers = [busyboxLayer(), Deno.readFileSync(file), own];
  const config = { WorkingDir: "/app", Env: ["PATH=/usr/bin:/bin", "HOME=/tmp"] };
  Deno.writeFileSync(file, ociArchive({ layers, config }));
}

/** A script that pins a pool with the ids from `first`, and runs a node as its owner. */
export function inPoolHost(node: string, first: number): string {
  const asOwner = `setpriv --reuid=${NOBODY} --regid=${NOBODY} --clear-groups --no-new-privs`;
  return `mount -t tmpfs none /dev/net; mknod -m 666 /dev/net/tun c 10 200
    install -d -o ${NOBODY} -g ${NOBODY} -m 700 /var/lib/muster /var/lib/tmp
    ${asOwner} unshare --user sleep infinity &
    until [ "$(readlink /proc/$!/ns/user)" != "$(readlink /proc/$$/ns/user)" ]; do sleep 0.1; done
    for ids in uid gid; do printf '0 ${NOBODY} 1\\n1 ${first} 65535\\n' >/proc/$!/\${ids}_map; done
    : >/var/lib/pool; mount --bind /proc/$!/ns/user /var/lib/pool; kill $!
    DENO_DIR=/var/lib/tmp/deno ${asOwner} ${node} --user-pool /var/lib/pool`;
}
