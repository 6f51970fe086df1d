import { assertEquals, assertMatch, assertNotEquals, assertNotMatch } from "@std/assert";
import type { Lab } from "./lab.ts";
import type { Machine } from "./machine.ts";
import { clusterOf, startTimesOf } from "./observe.ts";
import { packageFor, type Variant } from "./packages.ts";
import { succeeded } from "./shell.ts";

const NODE = "$(systemctl show muster -P MainPID)";
/** Takes all the IDs that a lab host has left. */
const CROWDING = "crowd:320000:700000";

/**
 * Proves that `muster machine` gives each host a user pool that lasts through reboots and
 * upgrades, and that a host without one is a member too.
 */
export async function proveUserPool(lab: Lab): Promise<void> {
  const [servers, laptop] = await Promise.all([lab.boot("ada", "grace"), lab.laptop()]);
  const [ada, grace] = servers;
  await laptop.skipNpx();
  await grace.run(`echo ${CROWDING} >> /etc/subuid`);
  assertMatch(await machine("init ada grace"), /warning: grace: it has no 65535 free uids/);
  const range = await rangeOf(ada);
  assertMatch(range, /^muster:\d+:65535$/);
  await clusterOf(laptop, servers);
  await assertHasPool(ada);
  assertEquals(await poolOf(grace), "");
  assertEquals(await grace.run("systemctl list-units --failed --no-legend 'muster*'"), "");
  lab.passed("a host gets a pool; a host with too few IDs says so, and is a member");

  const [adaStart, graceStart] = await startTimesOf(servers);
  await grace.run("sed -i /^crowd:/d /etc/subuid");
  assertNotMatch(await machine("upgrade"), /user pool/);
  await assertHasPool(grace);
  assertNotEquals(await rangeOf(grace), range);
  assertNotEquals(await startTimesOf([grace]), [graceStart]);
  lab.passed("after the fix, an upgrade to the same build gives that host another range");

  const namespace = await ada.run("stat -c %i /run/muster-user-pool");
  await ada.run("systemctl restart muster-user-pool; systemctl stop muster-user-pool");
  assertEquals(await ada.run("stat -c %i /run/muster-user-pool"), namespace);
  assertEquals(await startTimesOf([ada]), [adaStart]);
  lab.passed("neither that upgrade nor a restart of the pool's unit disturbs the other node");

  await ada.run("chmod -x /usr/local/sbin/muster-user-pool");
  await Promise.all(servers.map((server) => server.reboot()));
  await clusterOf(laptop, servers);
  await assertHasPool(grace);
  await ada.run("systemctl is-failed muster-user-pool");
  assertEquals(await poolOf(ada), "");
  await machine("upgrade");
  await assertHasPool(ada);
  lab.passed("a boot pins the pool; if that fails, the node starts, and an upgrade repairs it");

  await machine("upgrade", "next");
  await assertHasPool(ada);
  assertEquals(await rangeOf(ada), range);
  lab.passed("another build keeps the pool, and the range stays the same throughout");

  async function machine(words: string, variant?: Variant): Promise<string> {
    const typed = `muster machine ${words} ${await packageFor(laptop, variant)}`;
    const outcome = await laptop.attempt(typed);
    succeeded(typed, outcome);
    return outcome.text;
  }
}

/** A server's line for the pool in /etc/subuid, if it has one. */
export function rangeOf(server: Machine): Promise<string> {
  return server.run("sed -n /^muster:/p /etc/subuid");
}

/** The pool that a server's running node was given, if any. */
function poolOf(server: Machine): Promise<string> {
  return server.run(`tr '\\0' '\\n' < /proc/${NODE}/environ | sed -n s/^MUSTER_USER_POOL=//p`);
}

/** Checks that the node is unprivileged, and that its user can enter the pool from its mounts. */
async function assertHasPool(server: Machine): Promise<void> {
  const status = await server.run(`cat /proc/${NODE}/status`);
  assertMatch(status, /^NoNewPrivs:\s+1$/m);
  // Only CAP_NET_BIND_SERVICE.
  assertMatch(status, /^CapPrm:\s+0+400$/m);
  const first = await server.run(`nsenter -t ${NODE} --mount \
    setpriv --reuid muster --regid muster --clear-groups --no-new-privs \
    nsenter --user=${await poolOf(server)} --preserve-credentials \
    awk '$1 == 1 { print $2 }' /proc/self/uid_map`);
  assertEquals(`muster:${first}:65535`, await rangeOf(server));
}
