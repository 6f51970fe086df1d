import { assert, assertEquals } from "@std/assert";
import { roundTrip, SETUPS } from "../../support/round_trip/mod.ts";
import { flagNumber } from "../support/table.ts";

/**
 * The `trees` scenario of the backups proof. It backs up and restores random directory trees, one
 * for each seed. A restored tree must equal the original, and be one moment of its busy
 * directory. It needs no cluster.
 */
export async function trees(): Promise<void> {
  assert(SETUPS.length > 0, "restic is not installed");
  const first = flagNumber("seed", 1);
  const failed = new Set<number>();
  for (let seed = first; seed < first + flagNumber("trees", 50); seed++) {
    // The setups are each installed restic, with and without a sandbox.
    for (const setup of SETUPS) {
      const outcome = await roundTrip(seed, setup).then(JSON.stringify, (error) => {
        failed.add(seed);
        return `FAILED: ${error}`;
      });
      console.log(`  ${seed}, ${setup.restic}${setup.isIsolated ? ", isolated" : ""}: ${outcome}`);
    }
  }
  assertEquals([...failed], [], "Repeat one with: backups.ts trees --trees 1 --seed SEED");
}
