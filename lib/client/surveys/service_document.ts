import {
  ClusterError,
  type Json,
  LatencyHistogram,
  type Millis,
  nearestOf,
  readListing,
} from "../../core/mod.ts";
import type { KeyValue } from "../../state/access/mod.ts";
import { askState } from "../state_answers.ts";
import {
  type AskedMember,
  askMembers,
  type MemberAnswers,
  type SilentMember,
  type SurveyAccess,
} from "./asked_members.ts";
import { clusterPrograms } from "./cluster_programs.ts";
import {
  type MemberStats,
  readMemberStats,
  readMembersView,
  type ServedStats,
} from "../../wire/mod.ts";

/** Where policies are, in the shared state. */
export const POLICY_KEYS = "$policy/";

/** One service, as `muster services NAME --json` prints it. */
export interface ServiceDocument {
  /** What it is called by. */
  readonly service: string;
  /** What it is for, as a program says that serves it; `null`: none does. */
  readonly description: string | null;
  /** How everybody is to call it; `null`: as usual. */
  readonly policy: Json;
  /** Who offers it, and how each does. */
  readonly members: readonly ServingMember[];
  /** Who did not answer, and why. */
  readonly silent: Json;
}

/**
 * Asks for one service.
 *
 * @returns the document, and who was silent with the errors themselves.
 * @throws {ClusterError} `UNKNOWN_SERVICE` naming the nearest when nobody offers it.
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

/** The policy of a service, as any member has it; `null` when it has none. */
export async function policyOf(
  access: SurveyAccess,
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
 * The same error with what a person may have meant, for one that a call came to.
 *
 * @returns the error itself when that cannot be told, or is about a service that a handler called.
 */
export async function namingServices(
  error: ClusterError,
  access: Pick<SurveyAccess, "ask">,
  service: string,
): Promise<ClusterError> {
  // A route may have chosen a variant that nobody offers.
  if (error.message.includes(`"${service}@`)) return error;
  try {
    const { members } = readMembersView(await access.ask({ type: "members" }));
    const living = members.filter(({ state }) => state === "alive" || state === "suspect");
    const known = new Set(living.flatMap(({ services }) => services));
    return known.has(service) ? error : unknownService(service, [...known].toSorted());
  } catch {
    return error;
  }
}

function unknownService(name: string, known: readonly string[]): ClusterError {
  const nearest = nearestOf(name, known);
  const there = known.length === 0 ? "" : `: there are ${known.join(", ")}`;
  const hint = nearest === undefined
    ? `${there}; muster ps shows programs that are not ready`
    : `: did you mean "${nearest}"?`;
  return new ClusterError("UNKNOWN_SERVICE", `No member offers a service "${name}"${hint}`);
}

/** What a service does, at one member or at all: `--json` prints it as it is. */
export interface ServiceNumbers {
  /** Programs that serve it; `null` when only handlers in the members' own processes do. */
  readonly workers: number | null;
  /** Calls a second, over the last ten. */
  readonly callsPerSecond: number;
  /** Those of them that failed. */
  readonly failuresPerSecond: number;
  /** Half of the calls took no longer; `null` before the first. */
  readonly p50Ms: Millis | null;
  /** 99 of 100 took no longer. */
  readonly p99Ms: Millis | null;
  /** Calls that run. */
  readonly running: number;
  /** Calls that wait to be started. */
  readonly waiting: number;
}

/** Asks members for what they counted, all at once; `node`: the only one to ask. */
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

/** What members counted of one service, together. */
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
  /** What it is called by. */
  readonly service: string;
  /** Who offers it. */
  readonly members: readonly AskedMember[];
}

/** The services that members offer, by name, with the numbers of all members together. */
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
  /** Who it is. */
  readonly member: AskedMember;
  /** The callers that send it no calls at present, as calls of theirs failed there. */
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

/** An error as `--json` prints it. */
export function silentView({ silent }: MemberAnswers<unknown>): Json {
  return silent.map(({ member, error }) => ({
    member: { ...member },
    error: error.toJSON(),
  })) as unknown as Json;
}
