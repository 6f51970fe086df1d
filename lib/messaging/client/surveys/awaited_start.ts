/**
 * After a start, restart or reload, a member may report a program as `waiting`. Usually the program
 * is in a singleton group, which runs only on the member that holds the group's lock. This file
 * waits for such programs, and explains why one does not start.
 */
import {
  type Clock,
  ClusterError,
  type JsonObject,
  messageOf,
  sleep,
} from "../../../base/core/mod.ts";
import { GROUP_LOCK_PREFIX, readPrograms } from "../../../base/wire/mod.ts";
import type { AskedMember, SurveyAccess } from "./asked_members.ts";
import { clusterLocks } from "./cluster_locks.ts";
import { clusterPrograms, type MemberProgram } from "./cluster_programs.ts";
import { ASKED_MS, START_POLL_MS, START_WAIT_MS } from "./limits.ts";

/** The programs that are `waiting`, according to a member's reply to a start request. */
export function waitingIn(member: AskedMember, reply: JsonObject = {}): MemberProgram[] {
  return readPrograms({ programs: reply["programs"] ?? [reply["program"]] })
    .filter(({ state }) => state === "waiting")
    .map((program) => ({ ...program, member }));
}

/**
 * Waits until these programs run: on any member if they have a group, and otherwise on their own
 * member.
 *
 * @returns by member ID, an error for a program that is still waiting at the deadline.
 */
export async function awaitStart(
  access: SurveyAccess,
  clock: Clock,
  waiting: readonly MemberProgram[],
): Promise<Map<string, ClusterError>> {
  // Half of the caller's time is left for finding the reason.
  const deadline = clock.now() + Math.min(START_WAIT_MS, access.timeoutMs / 2);
  let left = waiting;
  while (left.length > 0) {
    const { programs } = await clusterPrograms(access);
    left = left.filter((wanted) => !isSettled(wanted, programs));
    if (left.length === 0 || clock.now() >= deadline) break;
    await sleep(clock, START_POLL_MS);
  }
  const errors = left.map(async (program) => {
    const reason = program.reason ?? await lockObstacle(access, program);
    const message = `${reason}; it starts once that changes`;
    return [program.member.id, new ClusterError("UNAVAILABLE", message)] as const;
  });
  return new Map(await Promise.all(errors));
}

/**
 * Whether there is nothing more to wait for. Either the program runs, or its group runs on a member
 * that does not have this program, so that it rightly stays on standby.
 */
export function isSettled(wanted: MemberProgram, programs: readonly MemberProgram[]): boolean {
  const started = programs.filter(({ state }) => state !== "waiting" && state !== "stopped");
  const instances = programs.filter(({ program }) => program === wanted.program);
  return started.some(({ program, group, member }) => {
    if (wanted.group === null) return program === wanted.program && member.id === wanted.member.id;
    const hasProgram = instances.some((each) => each.member.id === member.id);
    return hasProgram ? program === wanted.program : group === wanted.group;
  });
}

/** Describes the state of the group's lock, as the reason why a program is waiting. */
async function lockObstacle(access: SurveyAccess, { group }: MemberProgram): Promise<string> {
  const lock = `${GROUP_LOCK_PREFIX}${group}`;
  try {
    const timeoutMs = Math.min(ASKED_MS, access.timeoutMs);
    const { locks } = await clusterLocks({ ...access, timeoutMs }, lock);
    const holder = locks.find(({ name }) => name === lock)?.holder;
    if (holder === undefined) return `no member has acquired its lock "${lock}"`;
    const owner = holder.owner ?? `lease ${holder.lease}`;
    return `no member runs it, and ${owner} holds its lock "${lock}" (see muster locks)`;
  } catch (error) {
    return `its lock "${lock}" is unavailable: ${messageOf(error)}`;
  }
}
