import {
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  type Millis,
  nearestOf,
  readListing,
} from "../../core/mod.ts";
import type {
  AskedMember,
  ClusterPrograms,
  MemberProgram,
  SilentMember,
} from "../../client/surveys/mod.ts";
import { fullName, type ProgramView, readPrograms } from "../../wire/mod.ts";
import type { ServingRequest } from "../../workers/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";
import { type Paint, sanitize } from "../terminal/mod.ts";

/**
 * The instances of a program. Throws `BAD_REQUEST`, with a suggestion, if there are none.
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
  const others = silent.length === 0
    ? ""
    : `; ${silent.map(({ member }) => member.name).join(", ")} did not answer`;
  const missing = `${
    node === undefined ? "No member runs a" : `${node} runs no`
  } program "${name}"`;
  throw new ClusterError("BAD_REQUEST", `${missing}: ${hintFor(name, programs)}${others}`);
}

/** The members with programs in a group. Throws `BAD_REQUEST` if there are none. */
export function membersOfGroup({ programs }: ClusterPrograms, name: string): AskedMember[] {
  const groups = [...new Set(programs.flatMap(({ group }) => group ?? []))];
  const wanted = fullName(name, groups);
  const members = new Map(
    programs.filter(({ group }) => group === wanted).map(({ member }) => [member.id, member]),
  );
  if (members.size > 0) return [...members.values()];
  const hint = groups.length === 0 ? "there are no groups" : `there are ${groups.join(", ")}`;
  throw new ClusterError("BAD_REQUEST", `No member has programs in the group "${name}": ${hint}`);
}

/** A suggestion for an unknown program name. */
function hintFor(name: string, programs: readonly MemberProgram[]): string {
  const owner = programs.find(({ services }) => services.includes(name));
  if (owner !== undefined) return `it is a service of "${owner.program}"`;
  const names = [...new Set(programs.map(({ program }) => program))];
  const nearest = nearestOf(name, names);
  if (nearest !== undefined) return `did you mean "${nearest}"?`;
  return names.length === 0 ? "no programs are running" : `there are ${names.join(", ")}`;
}

/** Calls one member's `muster.serving` service. */
export async function askServing(
  { client }: Pick<ClusterAccess, "client">,
  { id }: AskedMember,
  request: ServingRequest,
  timeoutMs: Millis,
): Promise<JsonObject> {
  const ask = (page: object): Promise<Json> =>
    client.call({
      service: "muster.serving",
      node: id,
      body: { ...request, ...page } as Json,
      timeoutMs,
    });
  const answer = await (request.op === "ps" ? readListing("programs", ask) : ask({}));
  return isJsonObject(answer) ? answer : {};
}

/** Lists one member's programs. */
export async function programsOf(
  access: Pick<ClusterAccess, "client">,
  member: AskedMember,
  timeoutMs: Millis,
): Promise<ProgramView[]> {
  return readPrograms(await askServing(access, member, { op: "ps" }, timeoutMs));
}

/** A line for each member that did not answer. */
export function silentLines(silent: readonly SilentMember[], paint: Paint): string[] {
  return silent.map(({ member, error }) =>
    paint("bad", `${sanitize(member.name)} did not answer: ${sanitize(error.message)}`)
  );
}
