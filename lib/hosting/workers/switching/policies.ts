import { TRIAL_MS } from "../supervision/mod.ts";
import type { Procedure, Task, Version } from "./interface.ts";

/**
 * Switches from `old` to `next`, both in dependency order, all or nothing. Each new version starts
 * side by side with the old ones, which stay as standby, unless one of them must stop first.
 * `proof` is what the new versions must do: stay healthy, only start, or nothing.
 */
export function withTrial<V extends Version>(
  old: readonly V[],
  next: readonly V[],
  proof: "health" | "start" | "none",
): Procedure<V> {
  const { fresh, outgoing, blockersOf, hold, opens } = compare(old, next);
  const late = fresh.filter((version) => blockersOf(version).length > 0);
  const early = fresh.filter((version) => !late.includes(version));
  const tried = fresh.filter(({ idle }) => idle === undefined && proof !== "none");
  const watched = proof === "health" ? tried : [];
  const trialsMs = watched.flatMap((version) => [
    version.plan.watchMs?.[0] ?? version.plan.minHealthyMs ?? 0,
    isExclusive(version) || (late.includes(version) && servesCalls(version)) ? TRIAL_MS : 0,
  ]);
  const suspended = outgoing.filter((one) => late.some((each) => blockersOf(each).includes(one)));
  const takeOver: Task<V>[] = [{ type: "take-over", from: old, to: next }];
  const stages: Task<V>[][] = [
    [hold, ...opens.filter(({ version }) => late.includes(version))],
    // With nothing to protect, a program can call those in its `after` while it starts.
    old.length === 0 ? takeOver : [],
    // Starting them together would take CPU from those that serve.
    ...oneByOne("start", early),
    pause(early.some((one) => tried.includes(one) && servesCalls(one)) ? TRIAL_MS : 0),
    old.length > 0 ? takeOver : [],
    dependentsFirst("suspend", suspended),
    ...oneByOne("start", late),
    pause(Math.max(0, ...trialsMs), watched),
    // The periodic checks take longer to notice a hung server.
    oneByOne("check", watched).flat(),
    [{ type: "commit" }, { type: "hold", versions: [] }],
    ...next.length === 0 ? tcpLast("retire", outgoing) : [dependentsFirst("retire", outgoing)],
    [success(fresh)],
  ];
  return { stages, fresh, outgoing, isTried: proof !== "none" };
}

/**
 * Switches at once, for development: calls and requests wait for the new versions. Each waits only
 * for its `after` and for what must stop first, also among the `leftovers` of switches that this
 * one overtakes. Programs that are down start again. The verdict does not wait for the old ones.
 */
export function immediate<V extends Version>(old: V[], next: V[], leftovers: V[]): Procedure<V> {
  const { fresh, outgoing, blockersOf, hold, opens } = compare([...leftovers, ...old], next);
  const starts = next.map((version): Task<V> => {
    const needed = next.filter(({ plan }) => version.plan.after.includes(plan.name));
    return { type: "start", version, after: [version, ...needed, ...blockersOf(version)] };
  });
  const takeOver: Task<V>[] = [{ type: "take-over", from: old, to: next }, { type: "commit" }];
  const retires = oneByOne("retire", outgoing).flat();
  const stage = [hold, ...takeOver, ...opens, ...retires, ...starts];
  return { stages: [[...stage, { ...success([]), after: next }]], fresh, outgoing, isTried: false };
}

/**
 * Replaces the workers in a version's `slots` one at a time; only the first has to prove the new
 * code. Without `slots`, it restarts all at once.
 */
export function rolling<V extends Version>(version: V, slots?: readonly number[]): Procedure<V> {
  const { minHealthyMs = 0 } = version.plan;
  // Without any slot, the one step reports why.
  const steps = (slots?.length === 0 ? [0] : slots)?.map((slot, at): Task<V> => (
    { type: "replace", version, slot, minHealthyMs: at === 0 ? minHealthyMs : 0 }
  )) ?? [{ type: "restart", version }];
  const tasks: Task<V>[] = [{ type: "hold", versions: [version] }, ...steps, success([])];
  return { stages: tasks.map((task) => [task]), fresh: [], outgoing: [version], isTried: true };
}

/** Stops all versions of a node that leaves. */
export function leaving<V extends Version>(outgoing: readonly V[]): Procedure<V> {
  const stages = [...tcpLast("leave", outgoing), [success<V>([])]];
  return { stages, fresh: [], outgoing, isTried: false };
}

/**
 * The stages that stop all these versions. Programs may need a server until they end, and that may
 * need a data store.
 */
function tcpLast<V extends Version>(type: "retire" | "leave", outgoing: readonly V[]): Task<V>[][] {
  const withNeeded = (versions: readonly V[]): Set<V> => {
    const all = new Set(versions);
    for (const { plan: { after } } of all) {
      for (const needed of outgoing) if (after.includes(needed.plan.name)) all.add(needed);
    }
    return all;
  };
  const servers = outgoing.filter((version) => isServer(version, outgoing));
  const late = withNeeded(servers);
  const last = withNeeded(servers.filter((server) => isDataStore(server, servers)));
  return [
    outgoing.filter((version) => !late.has(version)),
    outgoing.filter((version) => late.has(version) && !last.has(version)),
    outgoing.filter((version) => last.has(version)),
  ].map((versions) => dependentsFirst(type, versions));
}

/** A project's programs often all name each other, so only a name in one direction counts. */
function isClientOf({ plan: client }: Version, { plan: server }: Version): boolean {
  return client.namedPrograms?.includes(server.name) === true &&
    !server.namedPrograms?.includes(client.name);
}

/** A daemon with `ports` and no check may never listen, so it counts only if it has a client. */
function isServer(version: Version, all: readonly Version[]): boolean {
  const { tcp, http, supervision: { isRelayed } } = version.plan;
  if (tcp || isRelayedServer(version)) return true;
  return isRelayed === true && !http && all.some((other) => isClientOf(other, version));
}

/** Whether a server has `tcp`, or else needs no other server, and locks its files or serves one. */
function isDataStore(server: Version, servers: readonly Version[]): boolean {
  if (server.plan.tcp) return true;
  if (servers.some((other) => isClientOf(server, other))) return false;
  return server.plan.replace !== undefined || servers.some((other) => isClientOf(other, server));
}

/** Whether it is a daemon with `ports` whose readiness is checked, so that it can take over. */
export function isRelayedServer({ plan }: Pick<Version, "plan">): boolean {
  const { isRelayed, checkRestartMs } = plan.supervision;
  return isRelayed === true && checkRestartMs !== undefined && plan.http === undefined;
}

/** Whether two versions of a program must not overlap. A daemon may hold a port. */
export function isExclusive(version: Version): boolean {
  const { replace, group, http } = version.plan;
  const canOverlap = servesCalls(version) || http !== undefined || isRelayedServer(version);
  return replace !== undefined || group !== undefined || !canOverlap;
}

function servesCalls({ plan }: Version): boolean {
  return plan.supervision.protocol !== "none";
}

function compare<V extends Version>(old: readonly V[], next: readonly V[]) {
  const fresh = next.filter((version) => !old.includes(version));
  const outgoing = old.filter((version) => !next.includes(version));
  const isIn = (all: readonly V[], { plan }: V) => all.some((one) => one.plan.name === plan.name);
  const blockersOf = (after: V) =>
    outgoing.filter((before) => {
      if (before.plan.name === after.plan.name) return isExclusive(before) || isExclusive(after);
      // A program that goes and one that comes may be the same under another name.
      return !isIn(next, before) && !isIn(old, after) &&
        (before.plan.replace ?? after.plan.replace ?? (isExclusive(before) && isExclusive(after)));
    });
  const sites = next.filter(({ plan, idle }) => plan.http !== undefined && idle === undefined);
  const versions = outgoing.filter((before) =>
    isIn(sites, before) || sites.some(({ plan }) => plan.http?.port === before.plan.http?.port)
  );
  const relayed = fresh.filter((one) => one.plan.supervision.isRelayed && one.idle === undefined);
  const held = outgoing.filter((before) => isIn(relayed, before) && !versions.includes(before));
  const hold = { type: "hold", versions: [...versions, ...held] } as const;
  // A port is opened ahead of the start, unless a daemon may still have it.
  const opened = sites.filter((one) => blockersOf(one).every(({ plan }) => plan.http));
  const opens = oneByOne("open", opened).flat();
  return { fresh, outgoing, blockersOf, hold, opens };
}

function success<V extends Version>(fresh: readonly V[]): Task<V> {
  const untried = fresh.flatMap(({ plan, idle }) =>
    idle ? { program: plan.name, reason: idle } : []
  );
  return { type: "verdict", outcome: { result: "switched", untried } };
}

function pause<V>(durationMs: number, watched: readonly V[] = []): Task<V>[] {
  return durationMs > 0 ? [{ type: "wait", durationMs, watched }] : [];
}

/** One stage for each version. */
export function oneByOne<const Type, V>(
  type: Type,
  versions: readonly V[],
): { type: Type; version: V }[][] {
  return versions.map((version) => [{ type, version }]);
}

/** One stage, in which each version waits for those that depend on it. */
export function dependentsFirst<V extends Version>(
  type: "suspend" | "retire" | "leave",
  versions: readonly V[],
): Task<V>[] {
  const after = (one: V) => versions.filter(({ plan }) => plan.after.includes(one.plan.name));
  return versions.toReversed().map((version) => ({ type, version, after: after(version) }));
}
