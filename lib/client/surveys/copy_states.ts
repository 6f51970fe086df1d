/** What planned work on programs with `tcp.primary` has to wait for. */
import { type Clock, ClusterError, sleep } from "../../core/mod.ts";
import type { SurveyAccess } from "./asked_members.ts";
import { clusterPrograms, type MemberProgram } from "./cluster_programs.ts";
import { COPIES_CHECK_MS, COPIES_RETURN_MS } from "./limits.ts";

/** Why no copy of these programs should be stopped now. Stopped ones are left out. */
function copyObstacles(programs: readonly MemberProgram[]): string[] {
  const running = programs.filter(({ copy, state }) => copy !== undefined && state !== "stopped");
  return [...Map.groupBy(running, ({ program }) => program)].flatMap(([program, copies]) => {
    const unready = copies.find(({ copy }) => !copy?.isReady);
    if (unready !== undefined) {
      const why = unready.copy?.note === undefined ? "" : ` (${unready.copy.note})`;
      return `the copy of ${program} on ${unready.member.name} is not ready${why}`;
    }
    if (!copies.some(({ copy }) => copy?.isPrimary)) return `${program} has no primary`;
    const isCovered = copies.length === 1 || copies.some(({ copy }) => copy?.canTakeOver);
    return isCovered ? [] : `no copy of ${program} can take over yet`;
  });
}

/** The order in which copies are stopped: the unready ones first, and the primary last. */
export function stopRank({ copy }: Partial<MemberProgram> = {}): number {
  return copy?.isPrimary ? 3 : Number(copy?.isReady ?? 0) + Number(copy?.canTakeOver ?? 0);
}

/**
 * Waits until the copies that were ready `before` are so again. Without a primary, there was
 * nothing to protect.
 *
 * @throws {ClusterError} `UNAVAILABLE` if that takes too long.
 */
export async function awaitCopies(
  access: SurveyAccess,
  clock: Clock,
  before: readonly MemberProgram[],
): Promise<void> {
  if (!before.some(({ copy }) => copy?.isPrimary && copy.isReady)) return;
  const ready = before.filter(({ copy }) => copy?.isReady);
  const giveUpAt = clock.now() + COPIES_RETURN_MS;
  while (true) {
    const copies = (await clusterPrograms(access)).programs.filter(({ program, copy }) =>
      before.some((each) => each.program === program) &&
      (copy?.isReady || ready.some((each) => each.copy?.id === copy?.id))
    );
    const [obstacle] = copies.length < ready.length ? ["a copy is away"] : copyObstacles(copies);
    if (obstacle === undefined) return;
    if (clock.now() >= giveUpAt) throw new ClusterError("UNAVAILABLE", obstacle);
    await sleep(clock, COPIES_CHECK_MS);
  }
}
