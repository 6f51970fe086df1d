import { type AppRecord, placementOf } from "../../lib/apps/records.ts";
import type { JsonObject } from "../../lib/core/mod.ts";
import { DAEMON, type DeployWorld } from "./deploy_world.ts";

/** A file of daemons with these further fields. Each has its name in the variable `NAME`. */
export function daemons(programs: Record<string, JsonObject>): JsonObject {
  const entries = Object.entries(programs)
    .map(([name, fields]) => [name, { ...DAEMON, env: { NAME: name }, ...fields }]);
  return { programs: Object.fromEntries(entries) };
}

/** The machine of each process of such a daemon. */
export function copiesOf(world: DeployWorld, name: string): number[] {
  return world.started.filter(({ env, isRunning }) => isRunning && env["NAME"] === name)
    .map(({ machine }) => machine).sort();
}

/** The machines that the live release's committed placement names for a program. */
export function chosenFor(record: AppRecord | undefined, name: string): number[] {
  const { members = [] } = (record && placementOf(record, record.live))?.[name] ?? {};
  return members.map(({ name }) => Number(name.slice(4))).sort();
}

/** Waits until a daemon runs on exactly these machines. */
export function runsOn(
  world: DeployWorld,
  name: string,
  machines: number[],
  withinMs = 10_000,
): Promise<void> {
  const now = () => copiesOf(world, name).join();
  const describe = () => `${name} runs on [${now()}], not [${machines}]`;
  return world.until(() => now() === machines.join(), describe, withinMs);
}
