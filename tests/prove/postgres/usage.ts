/** Checks the sizes, connections and queries of `muster postgres status`, and who may read them. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { ServerUsage } from "../../../lib/hosting/apps/protocol/mod.ts";
import type { DatabaseLab, Roles } from "./database_lab.ts";

const STATUS = "muster postgres status db";

/** Asks through a standby's member, as an admin and as a viewer, and then without the primary. */
export async function usage(lab: DatabaseLab, { primary, asynchronous }: Roles): Promise<void> {
  await lab.sql("SELECT pg_sleep(1) AS confidential");
  await lab.run("muster token create --role read-only > viewer.token");
  const relayed = `${STATUS} --clusterip ${asynchronous.address} --token`;
  const full = await lab.run(`${relayed} @admin.token --timeout 1m`);
  console.log(full);
  assertMatch(full, /^shop +linked +shop.* [\d.]+M +[1-9]/m);
  assertStringIncludes(full, "SELECT pg_sleep($1) AS confidential");

  const json = await lab.run(`${relayed} @viewer.token --timeout 1m --json`);
  const seen: ServerUsage = JSON.parse(json).databases[0].usage;
  assert(seen.queries.some(({ maxMs }) => maxMs >= 1_000), json);
  assertEquals(json.includes("confidential"), false);

  const boot = await lab.powerOff(primary);
  const startedAt = Date.now();
  const degraded = await lab.run(`${relayed} @admin.token || true`);
  console.log(`${degraded}\n  without the primary, the status took ${Date.now() - startedAt} ms`);
  assertStringIncludes(degraded, "db, at port");
  await boot();
}
