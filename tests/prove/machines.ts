/**
 * Proves `muster machine` on Debian servers with real sshd and systemd, from a laptop that has only
 * Node.js, `ssh` and a clone, and reaches only ports 22, 80 and 443.
 *
 *     deno run -A tests/prove/machines.ts [--verbose] [--serial] [SCENARIO...]
 *
 * It runs all of `SCENARIOS` by default, three at a time. `--verbose` prints each command and its
 * output. Every scenario also fails if a token shows in a command line, a journal or the output.
 *
 * It needs root, `debootstrap`, `haproxy` and `pebble`. The machines are namespaces without a route
 * to the outside. The first run downloads their images, from `DEBIAN_MIRROR` if that is set, into
 * `MUSTER_PROVE_CACHE` (default: /var/tmp/muster-prove-machines).
 *
 * @module
 */
import { assert } from "@std/assert";
import { proveBrokenBuild } from "./machines/broken_build.ts";
import { proveChecks, proveHostKeys } from "./machines/checks.ts";
import { proveCuts } from "./machines/cuts.ts";
import { proveEnvironments } from "./machines/environments.ts";
import { buildBundle } from "./machines/images.ts";
import { enterLab, Lab } from "./machines/lab.ts";
import { proveLastRelease } from "./machines/last_release.ts";
import { proveLateDatabase } from "./machines/late_database.ts";
import { proveLifeCycle } from "./machines/life_cycle.ts";
import { proveLostHost } from "./machines/lost_host.ts";
import { proveOtherSystems } from "./machines/other_systems.ts";
import { provePowerLoss } from "./machines/power_loss.ts";
import { proveRecovery } from "./machines/recovery.ts";
import { TokenWatch } from "./machines/token_watch.ts";
import { proveUnit } from "./machines/unit.ts";
import { proveUpgradeAndRecover } from "./machines/upgrade_and_recover.ts";
import { proveUserPool } from "./machines/user_pool.ts";
import { isInLab } from "./support/network_lab.ts";

/** The longest come first. */
const SCENARIOS: Record<string, (lab: Lab) => Promise<void>> = {
  "cut-during": (lab) => proveCuts(lab, "during"),
  "cut-between": (lab) => proveCuts(lab, "between"),
  "life-cycle": proveLifeCycle,
  "environments": proveEnvironments,
  "last-release": proveLastRelease,
  "lost-host": proveLostHost,
  "recovery": proveRecovery,
  "upgrade-and-recover": proveUpgradeAndRecover,
  "broken-build": proveBrokenBuild,
  "other-systems": proveOtherSystems,
  "late-database": proveLateDatabase,
  "checks": proveChecks,
  "power-loss": provePowerLoss,
  "user-pool": proveUserPool,
  "unit": proveUnit,
  "host-keys": proveHostKeys,
};

const all = Object.keys(SCENARIOS);
const named = Deno.args.filter((word) => !["--verbose", "--serial"].includes(word));
assert(named.every((name) => all.includes(name)), `The scenarios are ${all.join(", ")}`);
const chosen = named.length === 0 ? all : named;
const waiting = Object.entries(SCENARIOS)
  .filter(([name]) => chosen.includes(name)).values();

// The build cannot download its tools from inside the lab.
if (!isInLab()) await buildBundle();
const network = await enterLab();
const tokens = await TokenWatch.start();
const failed: string[] = [];

async function runWaiting(): Promise<void> {
  for (const [name, prove] of waiting) {
    await using lab = new Lab(network, name, 1 + all.indexOf(name));
    try {
      await prove(lab);
      await tokens.assertNoneShown(lab);
      lab.passed("passed, and no token was shown");
    } catch (error) {
      failed.push(name);
      await lab.printJournals();
      console.error(`${name} FAILED:`, error);
    }
  }
}

await Promise.all(Array.from({ length: Deno.args.includes("--serial") ? 1 : 3 }, runWaiting));
console.log(failed.length === 0 ? "All passed" : `Failed: ${failed.join(", ")}`);
Deno.exit(failed.length === 0 ? 0 : 1);
