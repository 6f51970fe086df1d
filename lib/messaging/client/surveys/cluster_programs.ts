import {
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  type Millis,
  nearestOf,
  readListing,
} from "../../../base/core/mod.ts";
import { fullName, type ProgramView, readPrograms } from "../../../base/wire/mod.ts";
import {
  type AskedMember,
  askMembers,
  type SilentMember,
  type SurveyAccess,
} from "./asked_members.ts";

/** A program of one member. */
export interface MemberProgram extends ProgramView {
  /** The member that runs it. */
  readonly member: AskedMember;
}

/** The cluster's programs. */
export interface ClusterPrograms {
  /** Sorted by name, then by member. */
  readonly programs: readonly MemberProgram[];
  /** The members that did not answer. */
  readonly silent: readonly SilentMember[];
}

/**
 * Lists the programs of all live members, or only those of `node`.
 *
 * @throws {ClusterError} `UNKNOWN_MEMBER` if `node` names no member.
 */
export async function clusterPrograms(
  access: SurveyAccess,
  node?: string,
): Promise<ClusterPrograms> {
  const { answers, silent } = await askMembers(
    access,
    node,
    (member, timeoutMs) => askServing(access, member, { op: "ps" }, timeoutMs).then(readPrograms),
  );
  const programs = answers.flatMap(({ member, answer }) =>
    answer.map((program) => ({ member, ...program }))
  );
  programs.sort((a, b) =>
    a.program.localeCompare(b.program) || a.member.name.localeCompare(b.member.name)
  );
  return { programs, silent };
}

/** Calls one member's `muster.serving` service. A `ps` is read in pages if necessary. */
export async function askServing<Request extends { readonly op: string }>(
  { client }: Pick<SurveyAccess, "client">,
  { id: node }: AskedMember,
  request: Request,
  timeoutMs: Millis,
): Promise<JsonObject> {
  const ask = (page: object): Promise<Json> =>
    client.call({ service: "muster.serving", node, body: { ...request, ...page }, timeoutMs });
  const answer = await (request.op === "ps" ? readListing("programs", ask) : ask({}));
  return isJsonObject(answer) ? answer : {};
}

/** Takes apart a name as `muster ps` prints it, like `shop/web#2`. The number is optional. */
export function splitWorker(text: string): { name: string; worker: number | undefined } {
  const [, name = text, worker] = /^(.+)#(\d+)$/.exec(text) ?? [];
  return { name, worker: worker === undefined ? undefined : Number(worker) };
}

/** Characters of an unknown name that an error quotes. */
const QUOTED = 256;

/** No member that answered has a program or group. Its code is `BAD_REQUEST`. */
export class UnknownProgram extends ClusterError {
  /** The members that may have it. */
  readonly silent: readonly SilentMember[];

  /** Appends the names of the `silent` members to `reason`. */
  constructor(reason: string, silent: readonly SilentMember[]) {
    const names = silent.map(({ member }) => member.name).join(", ");
    super("BAD_REQUEST", names === "" ? reason : `${reason}; ${names} did not answer`);
    this.silent = silent;
  }
}

/**
 * The instances of a program. Throws `UnknownProgram`, with a suggestion, if there are none.
 *
 * @param node the member that was queried, if it was only one.
 */
export function programsNamed(
  { programs, silent }: ClusterPrograms,
  name: string,
  node: string | undefined,
): readonly MemberProgram[] {
  const wanted = fullName(name, programs.map(({ program }) => program));
  const found = programs.filter(({ program }) => program === wanted);
  if (found.length > 0) return found;
  const who = node === undefined ? "No member runs a" : `${node} runs no`;
  const shown = name.slice(0, QUOTED);
  throw new UnknownProgram(`${who} program "${shown}": ${hintFor(shown, programs)}`, silent);
}

/** The programs of a group, on all members. Throws `UnknownProgram` if there are none. */
export function programsOfGroup(
  { programs, silent }: ClusterPrograms,
  name: string,
): readonly MemberProgram[] {
  const groups = [...new Set(programs.flatMap(({ group }) => group ?? []))];
  const wanted = fullName(name, groups);
  const found = programs.filter(({ group }) => group === wanted);
  if (found.length > 0) return found;
  const hint = groups.length === 0 ? "there are no groups" : `there are ${groups.join(", ")}`;
  throw new UnknownProgram(`No member has programs in the group "${name}": ${hint}`, silent);
}

function hintFor(name: string, programs: readonly MemberProgram[]): string {
  const owner = programs.find(({ services }) => services.includes(name));
  if (owner !== undefined) return `it is a service of "${owner.program}"`;
  const names = [...new Set(programs.map(({ program }) => program))];
  const nearest = nearestOf(name, names);
  if (nearest !== undefined) return `did you mean "${nearest}"?`;
  return names.length === 0 ? "no programs are running" : `there are ${names.join(", ")}`;
}
