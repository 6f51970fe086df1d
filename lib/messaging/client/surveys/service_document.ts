import {
  ClusterError,
  type Json,
  LatencyHistogram,
  type Millis,
  nearestOf,
  readListing,
  type Sendable,
} from "../../../base/core/mod.ts";
import type { KeyValue } from "../../../cluster/state/access/mod.ts";
import { askState } from "../state_answers.ts";
import {
  type AskedMember,
  askMembers,
  type MemberAnswers,
  type SilentMember,
  type SurveyAccess,
} from "./asked_members.ts";
import { clusterPrograms } from "./cluster_programs.ts";
import { ROUTE_LOOKUP_MS, SERVICES_NAMED } from "./limits.ts";
import {
  type MemberStats,
  readMemberStats,
  readMembersView,
  type ServedStats,
} from "../../../base/wire/mod.ts";

/** The key prefix of service policies in the replicated state. */
export const POLICY_KEYS = "$policy/";

/** One service, as `muster services NAME --json` prints it. */
export interface ServiceDocument {
  /** The service's name. */
  readonly service: string;
  /** The description from a program that serves it, or `null`. */
  readonly description: string | null;
  /** Its call policy; `null` for the defaults. */
  readonly policy: Json;
  /** The members that offer it, with their statistics. */
  readonly members: readonly ServingMember[];
  /** The members that did not answer, with the errors. */
  readonly silent: Json;
}

/**
 * Reports on one service, and also returns the members that did not answer.
 *
 * @throws {ClusterError} `UNKNOWN_SERVICE`, with a suggestion, if no member offers it.
 */
export async function serviceDocument(
  access: SurveyAccess,
  service: string,
): Promise<{ document: ServiceDocument; silent: readonly SilentMember[] }> {
  const found = await clusterStats(access);
  const members = membersServing(found, service);
  if (members.length === 0 && found.silent.length === 0) {
    throw unknownService(service, servicesOf(found).map((each) => each.service));
  }
  const policy = await policyOf(access, service);
  const description = await descriptionOf(access, service);
  const document = { service, description, policy, members, silent: silentView(found) };
  return { document, silent: found.silent };
}

/** A service's policy, from a stale read; `null` if it has none. */
export async function policyOf(
  access: Pick<SurveyAccess, "client" | "timeoutMs">,
  service: string,
  prefix: string = POLICY_KEYS,
): Promise<Json> {
  const { result } = await askState<{ entry: KeyValue | null }>(access, {
    op: "get",
    key: prefix + service,
    stale: true,
  });
  return result.entry?.value ?? null;
}

async function descriptionOf(access: SurveyAccess, wanted: string): Promise<string | null> {
  const { programs } = await clusterPrograms(access);
  return programs.find(({ services, description }) =>
    services.includes(wanted) && typeof description === "string"
  )?.description ?? null;
}

/**
 * Adds a "did you mean" hint to a call's `UNKNOWN_SERVICE` error. Returns the original error if the
 * lookup fails, or if the service exists, so that the error came from a nested call.
 */
export async function namingServices(
  error: ClusterError,
  access: SurveyAccess,
  service: string,
): Promise<ClusterError> {
  try {
    const { members } = readMembersView(await access.ask({ type: "members" }));
    const living = members.filter(({ state }) => state === "alive" || state === "suspect");
    const known = new Set(living.flatMap(({ services }) => services));
    if (known.has(service) || await isRouted(access, service)) return error;
    return unknownService(service, [...known].toSorted());
  } catch {
    return error;
  }
}

/** A route may have chosen a variant that nobody offers, which the original error names. */
async function isRouted(access: SurveyAccess, service: string): Promise<boolean> {
  const brief = { client: access.client, timeoutMs: Math.min(access.timeoutMs, ROUTE_LOOKUP_MS) };
  return await policyOf(brief, service, "$route/").catch(() => null) !== null;
}

function unknownService(name: string, known: readonly string[]): ClusterError {
  const nearest = nearestOf(name, known);
  const listed = known.length > SERVICES_NAMED
    ? `muster services lists all ${known.length}`
    : `there are ${known.join(", ")}`;
  const there = known.length === 0 ? "" : `: ${listed}`;
  const hint = nearest === undefined
    ? `${there}; muster ps shows programs that are not ready`
    : `: did you mean "${nearest}"?`;
  return new ClusterError("UNKNOWN_SERVICE", `No member offers a service "${name}"${hint}`);
}

/** A service's statistics on one member or on all, as `--json` prints them. */
export interface ServiceNumbers {
  /** The number of workers; `null` if only in-process handlers serve it. */
  readonly workers: number | null;
  /** Calls per second, over the last ten seconds. */
  readonly callsPerSecond: number;
  /** Failed calls per second. */
  readonly failuresPerSecond: number;
  /** Median latency; `null` before the first call. */
  readonly p50Ms: Millis | null;
  /** Latency, p99. */
  readonly p99Ms: Millis | null;
  /** Running calls. */
  readonly running: number;
  /** Queued calls. */
  readonly waiting: number;
}

/** Fetches the service statistics of all live members, or only those of `node`. */
export function clusterStats(
  access: SurveyAccess,
  node?: string,
): Promise<MemberAnswers<MemberStats>> {
  return askMembers(access, node, async ({ id }, timeoutMs) => {
    const answer = await readListing(
      "called",
      (body) => access.client.call({ service: "muster.stats", node: id, body, timeoutMs }),
    );
    return readMemberStats(answer);
  });
}

/** Sums one service's statistics over members. */
export function addedUp(served: readonly ServedStats[]): ServiceNumbers {
  const latency = new LatencyHistogram();
  for (const each of served) latency.merge(each.latency);
  const sum = (of: (each: ServedStats) => number) =>
    served.reduce((total, each) => total + of(each), 0);
  const hasWorkers = served.some(({ workers }) => workers !== null);
  return {
    workers: hasWorkers ? sum(({ workers }) => workers ?? 0) : null,
    callsPerSecond: sum((each) => each.callsPerSecond),
    failuresPerSecond: sum((each) => each.failuresPerSecond),
    p50Ms: latency.quantile(0.5) ?? null,
    p99Ms: latency.quantile(0.99) ?? null,
    running: sum(({ running }) => running),
    waiting: sum(({ waiting }) => waiting),
  };
}

/** One service of the cluster. */
export interface ClusterService extends ServiceNumbers {
  /** The service's name. */
  readonly service: string;
  /** The members that offer it. */
  readonly members: readonly AskedMember[];
}

/** The offered services, sorted by name, with their cluster-wide statistics. */
export function servicesOf({ answers }: MemberAnswers<MemberStats>): ClusterService[] {
  const byName = new Map<string, { member: AskedMember; served: ServedStats }[]>();
  for (const { member, answer } of answers) {
    for (const served of answer.served) {
      const of = byName.get(served.service) ?? [];
      byName.set(served.service, of);
      of.push({ member, served });
    }
  }
  return [...byName].map(([service, of]) => ({
    service,
    members: of.map(({ member }) => member),
    ...addedUp(of.map(({ served }) => served)),
  })).toSorted((a, b) => a.service < b.service ? -1 : 1);
}

/** One member that offers a service. */
export interface ServingMember extends ServiceNumbers {
  /** The member. */
  readonly member: AskedMember;
  /** The callers' circuit breakers for this member that are not closed. */
  readonly breakers: readonly {
    readonly by: AskedMember;
    readonly state: string;
    readonly retryAfterMs: Millis;
  }[];
}

/** The members that offer a service, each with its own numbers. */
export function membersServing(
  { answers }: MemberAnswers<MemberStats>,
  service: string,
): ServingMember[] {
  return answers.flatMap(({ member, answer }) => {
    const served = answer.served.filter((each) => each.service === service);
    if (served.length === 0) return [];
    const breakers = answers.flatMap(({ member: by, answer: { called } }) =>
      called.filter((each) => each.service === service)
        .flatMap((each) => each.breakers.filter(({ node }) => node === member.id))
        .map(({ state, retryAfterMs }) => ({ by, state, retryAfterMs }))
    );
    return [{ member, ...addedUp(served), breakers }];
  }).toSorted((a, b) => a.member.name < b.member.name ? -1 : 1);
}

/** The members that did not answer, as `--json` prints them. */
export function silentView({ silent }: MemberAnswers<unknown>): Sendable {
  return silent.map(({ member, error }) => ({ member, error: error.toJSON() }));
}
