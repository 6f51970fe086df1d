/** Finds the ports that a worker listens on, but that other programs cannot reach: see `ports`. */
import { type Clock, sleep } from "../../../base/core/mod.ts";
import { UNLISTED_PORTS } from "../limits.ts";
import type { ProgramPlan } from "../program_options.ts";
import { networkOf } from "./own_network.ts";
import type { Worker } from "./worker.ts";

/** Milliseconds before each look for ports: some open after minutes. */
const PAUSES_MS: readonly number[] = [1_000, 4_000, 15_000, 40_000, 240_000];

/**
 * Warns of each such port once, in the worker's log. A client may have the port built in, and would
 * otherwise only see its connections refused.
 */
export async function warnOfUnlistedPorts(
  clock: Clock,
  plan: ProgramPlan,
  worker: Pick<Worker, "killed" | "exited" | "log">,
  listeningPorts: () => Promise<ReadonlySet<number> | undefined>,
): Promise<void> {
  // Only applications whose programs find others by host name, as in Compose, are checked.
  if (plan.namedPrograms === undefined) return;
  const known = new Set([networkOf(plan)?.listen, ...plan.ports?.numbers ?? []]);
  const over = AbortSignal.any([worker.killed, worker.exited]);
  for (const pauseMs of PAUSES_MS) {
    await sleep(clock, pauseMs, over);
    if (over.aborted) return;
    const ports = [...await listeningPorts() ?? []].filter((port) => !known.has(port));
    if (ports.length === 0 || over.aborted) continue;
    for (const port of ports) known.add(port);
    const list = ports.slice(0, UNLISTED_PORTS).join(", ");
    worker.log(
      `It listens on ${list}, which other programs cannot reach. If they should, add ` +
        `"ports": [${list}], or in a Compose file expose: [${list}]`,
      "warning",
    );
  }
}
