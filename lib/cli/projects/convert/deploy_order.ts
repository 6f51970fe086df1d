/**
 * Finds what each Compose service (a `Draft`) depends on, and orders the applications (each a
 * `Group` of services) for the deploy. A service *mentions* another by using its name as a host.
 */
import type { Draft } from "./drafts.ts";
import type { Group } from "./groups.ts";

type Needs = Map<Group, Set<Group>>;

/** The reasons for which one service goes after another, strongest first. */
const REASONS: readonly ((draft: Draft, other: Draft) => boolean)[] = [
  dependsOn,
  // An image may have its database's name as a default, which no setting then mentions.
  (draft, other) => other.isDataStore && !draft.isDataStore,
  (draft, other) => draft.mentioned.has(other.service),
];

/** Returns what each group needs, in deploy order. A need that would close a cycle is dropped. */
export function deployOrder(groups: readonly Group[]): Needs {
  const needs: Needs = new Map(groups.map((group) => [group, new Set()]));
  const pairs = groups.flatMap((group) =>
    groups.filter((other) => other !== group).map((other) => ({ group, other }))
  );
  for (const reason of REASONS) {
    for (const { group, other } of pairs) {
      const draft = group.drafts.find((one) => other.drafts.some((each) => reason(one, each)));
      if (draft === undefined) continue;
      if (!withNeeds([other], needs).has(group)) needs.get(group)?.add(other);
      else if (reason === dependsOn) {
        const text = `${group.name} and ${other.name} depend on each other, so it does not wait`;
        draft.service.report("note", "depends_on", text);
      }
    }
  }
  return withNeeds(groups, needs);
}

function dependsOn(draft: Draft, other: Draft): boolean {
  return draft.service.dependsOn.has(other.service.name);
}

/** The names of the long-running services without which a service cannot work, directly or not. */
export function dependenciesOf(draft: Draft, drafts: readonly Draft[]): string[] {
  const implied = unnamedDataStores(drafts);
  const found = new Set([draft]);
  for (const one of found) {
    for (const other of drafts.filter((other) => !isOptional(one, other))) {
      if (refersTo(one, other) || (!one.isDataStore && implied.includes(other))) found.add(other);
    }
  }
  return drafts.filter((each) => each !== draft && found.has(each) && each.runs === "always")
    .map(({ service }) => service.name);
}

/** A data store's mentions do not count: a shared `env_file` gives it every service's address. */
function refersTo(draft: Draft, other: Draft): boolean {
  return dependsOn(draft, other) || (!draft.isDataStore && draft.mentioned.has(other.service));
}

/**
 * The data stores that no setting links to another service. Some image must have their name built
 * in, so any service may need them. One that refers to other services is a client instead, such as
 * a backup tool whose image inherits a database's `EXPOSE`.
 */
function unnamedDataStores(drafts: readonly Draft[]): Draft[] {
  const isLinked = (store: Draft, other: Draft) =>
    refersTo(other, store) || dependsOn(store, other) || store.mentioned.has(other.service);
  return drafts.filter((store) =>
    store.isDataStore && !drafts.some((other) => other !== store && isLinked(store, other))
  );
}

function isOptional({ service }: Draft, other: Draft): boolean {
  return service.dependsOn.get(other.service.name)?.isRequired === false;
}

/** The groups and all that they need, directly or not, each after its own needs. */
function withNeeds(groups: Iterable<Group>, needs: Needs, found: Needs = new Map()): Needs {
  for (const group of groups) {
    if (found.has(group)) continue;
    const own = needs.get(group) ?? new Set();
    withNeeds(own, needs, found);
    found.set(group, own);
  }
  return found;
}
