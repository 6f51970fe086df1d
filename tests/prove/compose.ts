/**
 * Proves that Compose projects work on three Debian 13 servers that `muster machine` has set up.
 *
 *     deno run -A tests/prove/compose.ts [--verbose] [SCENARIO...]
 *
 * It runs all of `SCENARIOS` by default, and needs root, `debootstrap`, `docker-registry`, `pebble`
 * and a statically linked `docker-compose`. It shares its cached layers with `images.ts`. The
 * first run of `directus` or `one-server` installs Directus from npm, and needs `g++` and `make`.
 * With `MUSTER_PROVE_UPSTREAM` (see `users/upstream.ts`), those two and `database-move` start
 * PostgreSQL with the official image's entrypoint.
 *
 * @module
 */
import { proveChanges } from "./compose/changes.ts";
import { proveDatabaseMove } from "./compose/database_move.ts";
import { buildDirectusLayer } from "./compose/directus_image.ts";
import { proveGuide } from "./compose/guide.ts";
import { proveHostLoss } from "./compose/host_loss.ts";
import { proveOneServer } from "./compose/one_server.ts";
import { provePowerCuts } from "./compose/power_cuts.ts";
import { BLOG, BOARD } from "./compose/stacks.ts";
import { runScenarios, type Scenarios } from "./images/scenarios.ts";

const SCENARIOS: Scenarios = {
  "guide": proveGuide,
  "changes": proveChanges,
  "host-loss": (fleet) => proveHostLoss(fleet, [BOARD, BLOG]),
  "directus": provePowerCuts,
  "one-server": proveOneServer,
  "database-move": proveDatabaseMove,
};

await runScenarios(SCENARIOS, "public", {
  "directus": buildDirectusLayer,
  "one-server": buildDirectusLayer,
});
