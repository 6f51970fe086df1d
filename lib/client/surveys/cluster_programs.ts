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
  /** Who runs it. */
  readonly member: AskedMember;
}

/** The programs of the cluster, and the members that did not say what they run. */
export interface ClusterPrograms {
  /** By name, then by member. */
  readonly programs: readonly MemberProgram[];
  /** Who did not answer. */
  readonly silent: readonly SilentMember[];
}

/**
 * Asks members what programs they run, all at once.
 *
 * @param node the only one to ask; `undefined`: all that live.
 * @throws {ClusterError} `UNKNOWN_MEMBER` when there is none of that name.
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
