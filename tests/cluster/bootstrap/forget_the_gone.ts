import { isLive } from "../../../lib/base/core/mod.ts";
import { DEAD_RECORD_MS } from "../../../lib/cluster/membership/swim/limits.ts";
import { Roster } from "../../../lib/cluster/membership/swim/roster.ts";
import type { SimulatedMachines } from "../../cli/simulated_machines.ts";
import { inject } from "../../hosting/apps/deploy_world.ts";

/** Makes the records of dead and removed members a day old, which would take long to simulate. */
export async function forgetTheGone(machines: SimulatedMachines): Promise<void> {
  using _aged = inject(Roster.prototype, "get", (get) => {
    return function (this: Roster, id) {
      const entry = get.call(this, id);
      if (entry !== undefined && !isLive(entry.record.state)) entry.since = -DEAD_RECORD_MS;
      return entry;
    };
  });
  await machines.pass(60_000);
}
