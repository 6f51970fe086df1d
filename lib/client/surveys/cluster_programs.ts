import { readListing } from "../../core/mod.ts";
import { type ProgramView, readPrograms } from "../../wire/mod.ts";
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
  const { answers, silent } = await askMembers(access, node, async ({ id }, timeoutMs) => {
    const question = { service: "muster.serving", node: id, timeoutMs };
    return readPrograms(
      await readListing(
        "programs",
        (page) => access.client.call({ ...question, body: { op: "ps", ...page } }),
      ),
    );
  });
  const programs = answers.flatMap(({ member, answer }) =>
    answer.map((program) => ({ member, ...program }))
  );
  programs.sort((a, b) =>
    a.program.localeCompare(b.program) || a.member.name.localeCompare(b.member.name)
  );
  return { programs, silent };
}
