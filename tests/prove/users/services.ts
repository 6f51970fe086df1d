import { assertEquals, assertMatch } from "@std/assert";
import { installStack, withoutRestarts } from "../compose/projects.ts";
import { request, Visitor } from "../compose/visitor.ts";
import { type Fleet, serves } from "../images/fleet.ts";
import { KEY_FILE } from "../machines/lab.ts";
import type { Machine } from "../machines/machine.ts";
import { sh, until } from "../machines/shell.ts";
import { CLOUD, PORTS, TOOLS } from "./stacks.ts";
import { HAS_UPSTREAM } from "./upstream.ts";

/** Proves that images that need several users work from unchanged Compose files. */
export async function proveServices(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  const ada = await fleet.server("ada");
  await fleet.machine("init ada");
  const visitor = new Visitor(CLOUD.site);
  await installStack(fleet, CLOUD);
  await visitor.check([ada]);
  lab.passed("nginx serves the files that PHP-FPM writes to their volume");

  await installStack(fleet, TOOLS);
  await serves(ada, PORTS.media, /^1234:5678 under s6-svscan,$/);
  await laptop.run("muster restart tools-media/media");
  await serves(ada, PORTS.media, /, stopped cleanly$/);
  const init = HAS_UPSTREAM ? "s6-overlay" : "Debian's s6, in place of s6-overlay,";
  lab.passed(`${init} runs its service as PUID and PGID, and stops it cleanly`);

  assertMatch(await logIn(ada, "id; touch mine"), /^uid=1500\(ada\) .*50\(staff\)/);
  assertMatch(await logIn(ada, "stat -c %U mine $(tty)", "-tt"), /^ada\s+ada$/);
  lab.passed("sshd lets its user in, also with a terminal");

  const cronFile = () => request(ada, { port: PORTS.cloud, hosts: [] }, "/data/cron.txt");
  await until(async () => assertEquals(await cronFile(), "www-data"));
  lab.passed("BusyBox's crond runs a job as its user");

  await withoutRestarts([ada], "all", async () => {
    await ada.run("systemctl restart muster-user-pool");
    await visitor.check([ada]);
  });
  await laptop.run("muster restart cloud-db/db");
  await visitor.check([ada]);
  lab.passed("a restart of the pool's unit disturbs no worker, and new ones start");

  const owner = await ada.run("ps -o uid= -p $(pgrep -o -x postgres)");
  const inImage = "muster exec cloud-db --worker -- sh -c 'stat -c %U /proc/1 $PGDATA; id -u'";
  assertEquals(await laptop.run(inImage), "postgres\npostgres\n0");
  const entrypoint = HAS_UPSTREAM ? "the official entrypoint" : "a stand-in for its entrypoint";
  lab.passed(`PostgreSQL starts as root through ${entrypoint}, and runs as the host's ${owner}`);

  await laptop.run("muster undeploy --project tools --purge --yes");
  await until(async () => assertEquals(await ada.run("find /var/lib/muster -name mine"), ""));
  lab.passed("a volume with a user's private files is purged");
}

/** Runs a command as `ada` of the sshd image. `flags` are for ssh. */
function logIn({ address }: Machine, command: string, ...flags: string[]): Promise<string> {
  const ssh = `ssh -F none -i ${KEY_FILE} -p ${PORTS.shell} -o BatchMode=yes -o LogLevel=error \
    -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null`;
  return sh(`${ssh} "$@"`, ...flags, `ada@${address}`, command);
}
