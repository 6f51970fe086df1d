/**
 * Proves that applications run in container images (the fields `runtime` and `image` of
 * `services.json`) on Debian 13 servers that `muster machine` has set up, with a real registry that
 * has TLS and a login.
 *
 *     deno run -A scripts/prove/images.ts [--verbose] [SCENARIO...]
 *
 * It runs all of `SCENARIOS` by default, and needs root, `debootstrap`, `docker-registry` and
 * `busybox-static`. The first run builds its images from Debian's and npm's packages, in the cache
 * of `machines.ts`.
 *
 * @module
 */
import { assert } from "@std/assert";
import { Fleet } from "./images/fleet.ts";
import { buildLayers } from "./images/layers.ts";
import { proveNames } from "./images/names.ts";
import { proveOffline } from "./images/offline.ts";
import { provePostgres } from "./images/postgres.ts";
import { proveUnfitHost } from "./images/unfit_host.ts";
import { proveWeb } from "./images/web.ts";
import { buildBundle } from "./machines/images.ts";
import { enterLab, Lab } from "./machines/lab.ts";
import { isInLab } from "./support/network_lab.ts";

const SCENARIOS: Record<string, (fleet: Fleet) => Promise<void>> = {
  "offline": proveOffline,
  "web": proveWeb,
  "postgres": provePostgres,
  "unfit-host": proveUnfitHost,
  "names": proveNames,
};

const all = Object.keys(SCENARIOS);
const named = Deno.args.filter((word) => word !== "--verbose");
assert(named.every((name) => all.includes(name)), `The scenarios are ${all.join(", ")}`);

// The builds cannot download anything from inside the lab's isolated network.
if (!isInLab()) await Promise.all([buildBundle(), buildLayers()]);
const network = await enterLab();
const failed: string[] = [];

for (const [name, prove] of Object.entries(SCENARIOS)) {
  if (named.length > 0 && !named.includes(name)) continue;
  await using fleet = await Fleet.open(new Lab(network, name, 1 + all.indexOf(name)));
  try {
    await prove(fleet);
  } catch (error) {
    failed.push(name);
    await fleet.lab.printJournals();
    console.error(`${name} FAILED:`, error);
  }
}

console.log(failed.length === 0 ? "All passed" : `Failed: ${failed.join(", ")}`);
Deno.exit(failed.length === 0 ? 0 : 1);
