/** Keeps apart the programs of different *owners*: each application, and the node itself. */
import { ClusterError, SERVICE_NAME_CHARACTERS } from "../../../base/core/mod.ts";
import { NODE_PROGRAMS } from "../limits.ts";
import type { ProgramPlan } from "../program_options.ts";

/** Prefixes the program and group names in a plan with `APP/`, unless the node owns it. */
export function ownedBy(app: string | undefined, plan: ProgramPlan): ProgramPlan {
  if (plan.app?.name !== app) throw new TypeError(`"${plan.name}" belongs to another owner`);
  if (app === undefined) return plan;
  const scoped = (name: string) => `${app}/${name}`;
  const { name, after, group } = plan;
  return { ...plan, name: scoped(name), after: after.map(scoped), group: group && scoped(group) };
}

/** Refuses plans that need a name, a service or room that other owners' programs have. */
export function checkConflicts(
  plans: readonly ProgramPlan[],
  others: readonly ProgramPlan[],
): void {
  const refuse = (reason: string) => new ClusterError("BAD_REQUEST", reason);
  if (new Set(others.map(({ name }) => name)).size + plans.length > NODE_PROGRAMS) {
    throw refuse(`A node runs at most ${NODE_PROGRAMS} programs`);
  }
  for (const { name, services } of plans) {
    if (name.length > SERVICE_NAME_CHARACTERS) {
      throw refuse(`The name "${name}" is longer than ${SERVICE_NAME_CHARACTERS} characters`);
    }
    for (const other of others) {
      if (other.name === name) throw refuse(`This node already runs a program "${name}"`);
      const service = services.find((each) => other.services.includes(each));
      if (service === undefined) continue;
      throw refuse(`"${name}" cannot offer the service "${service}": "${other.name}" offers it`);
    }
  }
}
