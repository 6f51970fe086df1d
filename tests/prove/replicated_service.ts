/**
 * Proves on one node that `replicated` works for a real PostgreSQL container, and that later edits
 * of the Compose file lose no data. It runs all steps of `replicated_scenario.ts`.
 *
 *     deno run -A tests/prove/replicated_service.ts
 *
 * It needs root, PostgreSQL, Patroni, `docker-compose` and `docker-registry`.
 *
 * @module
 */
import { enterLoopbackNetwork } from "./support/network_lab.ts";

await enterLoopbackNetwork();
const scenario = import.meta.resolve("../cli/projects/deploy/replicated_scenario.ts");
const run = new Deno.Command(Deno.execPath(), { args: ["run", "-A", scenario, "--all"] }).spawn();
Deno.exit((await run.status).code);
