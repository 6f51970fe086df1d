import { setTimeout as delay } from "node:timers/promises";
import { assertEquals, assertMatch } from "@std/assert";
import type { Lab } from "./lab.ts";
import { clusterOf } from "./observe.ts";
import { packageFor } from "./packages.ts";
import { until } from "./shell.ts";

/** Longer than the unit's `RestartSec`. */
const RESTART_MS = 3_000;

/** A server without data and without a valid token does not restart forever. */
export async function proveUnit(lab: Lab): Promise<void> {
  const servers = await lab.boot("ada", "grace");
  const [ada, grace] = servers;
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  const flag = await packageFor(laptop);
  await laptop.run(`muster machine init ada grace ${flag}`);
  await grace.run("systemctl stop muster; rm -r /var/lib/muster");
  const cases = {
    "the token that it has": "true",
    "an empty token file": ": > /etc/muster/token",
    "no token file": "rm /etc/muster/token",
  };
  for (const [what, change] of Object.entries(cases)) {
    await grace.run(`${change}; systemctl reset-failed muster; systemctl start muster`);
    await until(() => grace.run("systemctl is-failed muster"));
    await delay(RESTART_MS);
    assertEquals(await grace.run("systemctl show muster -P NRestarts"), "0");
    assertMatch(await grace.run("journalctl -u muster -I -o cat"), /token/);
    lab.passed(`without its data and with ${what}, a node stops and says why`);
  }
  await laptop.run(`muster machine remove grace; muster machine add grace ${flag}`);
  await clusterOf(laptop, [ada, grace]);
  lab.passed("it can be removed and added again");
}
