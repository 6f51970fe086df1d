/**
 * Proves that applications run in container images (the fields `runtime` and `image` of
 * `services.json`) on Debian 13 servers that `muster machine` has set up, with a real registry that
 * has TLS and a login.
 *
 *     deno run -A tests/prove/images.ts [--verbose] [SCENARIO...]
 *
 * It runs all of `SCENARIOS` by default, and needs root, `debootstrap`, `docker-registry`,
 * `pebble`, `busybox-static` and a statically linked `docker-compose`. The first run builds its
 * images from Debian's and npm's packages, in the cache of `machines.ts`.
 *
 * @module
 */
import { proveNames } from "./images/names.ts";
import { proveOffline } from "./images/offline.ts";
import { provePostgres } from "./images/postgres.ts";
import { runScenarios, type Scenarios } from "./images/scenarios.ts";
import { proveUnfitHost } from "./images/unfit_host.ts";
import { proveUpgrade } from "./images/upgrade.ts";
import { proveWeb } from "./images/web.ts";

const SCENARIOS: Scenarios = {
  "offline": proveOffline,
  "web": proveWeb,
  "postgres": provePostgres,
  "unfit-host": proveUnfitHost,
  "names": proveNames,
  "upgrade": proveUpgrade,
};

await runScenarios(SCENARIOS, "private");
