/**
 * Proves that images have their own users, as under Docker, on Debian 13 servers that
 * `muster machine` has set up.
 *
 *     deno run -A tests/prove/users.ts [--verbose] [SCENARIO...]
 *
 * It runs all of `SCENARIOS` by default, and needs what `compose.ts` needs, and `busybox-static`.
 * It shares its cached layers with `images.ts`. To run the real s6-overlay and the official
 * PostgreSQL entrypoint instead of stand-ins, see `users/upstream.ts`.
 *
 * @module
 */
import { runScenarios, type Scenarios } from "./images/scenarios.ts";
import { proveOtherRanges } from "./users/other_ranges.ts";
import { proveLikePodman } from "./users/podman.ts";
import { proveServices } from "./users/services.ts";

const SCENARIOS: Scenarios = {
  "services": proveServices,
  "podman": proveLikePodman,
  "other-ranges": proveOtherRanges,
};

await runScenarios(SCENARIOS, "public");
