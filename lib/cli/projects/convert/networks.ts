/**
 * Turns Compose networks into each application's `names`: the host names that its *group* of
 * services can resolve. A sandbox can connect to another service only through a name, so leaving a
 * name out separates two services as Docker's networks do.
 */
import type { JsonObject } from "../../../base/core/mod.ts";
import { objectOf } from "../model/mod.ts";
import type { Draft } from "./drafts.ts";
import type { Group } from "./groups.ts";
import { namedProgramOf } from "./servers.ts";
import { dependsOn, type Service, type Stack } from "./stack.ts";
import { fieldOf, sortedEntries } from "./values.ts";

/** An application's `names`: all that any of its services needs. */
export function namesOf(group: Group, groups: readonly Group[], stack: Stack): JsonObject {
  const targets = new Map(
    groups.flatMap(({ name, drafts }) =>
      drafts.filter(({ runs }) => runs === "always")
        .map(({ service, ports }) => {
          const program = name === group.name ? service.name : namedProgramOf(service, name, stack);
          return [service, { program: `${name}/${program}`, ports }];
        })
    ),
  );
  const named = new Map(
    group.drafts.flatMap((draft) =>
      [...draft.hosts, ...draft.loginHosts]
        .filter(([, other]) => targets.has(other) && needsName(draft, other))
    ),
  );
  for (const { service, hosts, loginHosts } of group.drafts) {
    for (const [host, other] of [...hosts, ...loginHosts]) {
      const winner = named.get(host) ?? other;
      if (winner === other) continue;
      const text = `the services of ${group.name} share their names, so ${host} cannot lead to ` +
        `both ${winner.name} and ${other.name}: change one alias`;
      service.report("refused", "networks.aliases", text);
    }
  }
  const names = [...named].map(([host, other]) => [host, targets.get(other)]);
  return Object.fromEntries(sortedEntries(Object.fromEntries(names)));
}

/**
 * Whether a service must resolve another's host name. Changing an application's `names` restarts
 * it, so a data store (a database, cache or broker) gets only the names that it uses.
 */
function needsName({ service, mentioned, isDataStore }: Draft, other: Service): boolean {
  if (other === service || mentioned.has(other) || dependsOn(service, other)) return true;
  return service.options.names?.includes(other.name) ?? !isDataStore;
}

/** A program's `network`, if it may not have all `names` of its application, or the internet. */
export function networkOf(
  draft: Draft,
  group: Group,
  names: readonly string[],
  stack: Stack,
): JsonObject | undefined {
  const { service, hosts } = draft;
  noteLostNames(draft, group, stack);
  const own = names.filter((name) => hosts.has(name));
  const isClosed = service.networks.every(({ isInternal }) => isInternal);
  if (isClosed) service.report("fact", "networks", "it cannot connect out of the project");
  if (own.length === names.length && !isClosed) return undefined;
  return { ...own.length < names.length && { names: own }, ...isClosed && { outbound: false } };
}

/** Notes the services that its live release reaches, and with which it now shares no network. */
function noteLostNames({ service, hosts }: Draft, group: Group, stack: Stack): void {
  const live = objectOf(fieldOf(stack.liveFiles ?? {}, group.name));
  const program = fieldOf(objectOf(live["programs"]), service.name);
  if (program === undefined) return;
  const { names = Object.keys(objectOf(live["names"])) } = objectOf(objectOf(program)["network"]);
  const lost = stack.services.map(({ name }) => name.toLowerCase())
    .filter((name) => Array.isArray(names) && names.includes(name) && !hosts.has(name));
  if (lost.length === 0) return;
  const text = `it no longer reaches ${lost.join(", ")}: if it must, give them a common network`;
  service.report("note", "networks", text);
}
