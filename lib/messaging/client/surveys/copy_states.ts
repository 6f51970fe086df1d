/**
 * Paces the rolling restart of a replicated program, such as a database. Such a program sets
 * `tcp.primary`, and runs as one primary copy and its standbys. The next copy may be stopped only
 * when the previous one is ready again.
 */
import { type Clock, ClusterError, sleep } from "../../../base/core/mod.ts";
import { stopObstacle } from "../../../base/wire/mod.ts";
import type { SurveyAccess } from "./asked_members.ts";
import { clusterPrograms, type MemberProgram } from "./cluster_programs.ts";
import { COPIES_CHECK_MS, COPIES_RETURN_MS } from "./limits.ts";

/** The reasons why it is unsafe to stop another copy now. Copies already stopped are ignored. */
function copyObstacles(programs: readonly MemberProgram[]): string[] {
  const running = programs.flatMap(({ copy, state, program, member }) =>
    copy === undefined || state === "stopped" ? [] : { ...copy, program, member }
  );
  return [...Map.groupBy(running, ({ program }) => program)].flatMap(([program, copies]) =>
    stopObstacle(program, copies, ({ member, note }) => {
      const why = note === undefined ? "" : ` (${note})`;
      return `the copy of ${program} on ${member.name} is not ready${why}`;
    }) ?? []
  );
}

/**
 * Waits until the copies that were ready `before` the restart are ready again. If there was no
 * primary or no ready copy, there is no availability to protect, and it returns at once.
 *
 * @throws {ClusterError} `UNAVAILABLE` if that takes too long.
 */
export async function awaitCopies(
  access: SurveyAccess,
  clock: Clock,
  before: readonly MemberProgram[],
): Promise<void> {
  const primary = before.find(({ copy }) => copy?.isPrimary)?.copy;
  if (primary === undefined || !before.some(({ copy }) => copy?.isReady)) return;
  // If the primary was unready before, any primary counts as ready. It may still serve its clients,
  // and the same cause may keep the next primary unready too.
  const assumePrimaryReady = (each: MemberProgram): MemberProgram =>
    each.copy?.isPrimary && !primary.isReady
      ? { ...each, copy: { ...each.copy, isReady: true } }
      : each;
  const ready = before.map(assumePrimaryReady).filter(({ copy }) => copy?.isReady);
  const giveUpAt = clock.now() + COPIES_RETURN_MS;
  while (true) {
    const { programs } = await clusterPrograms(access);
    const copies = programs.map(assumePrimaryReady).filter(({ program, copy }) =>
      before.some((each) => each.program === program) &&
      (copy?.isReady || ready.some((each) => each.copy?.id === copy?.id))
    );
    const [obstacle] = copies.length < ready.length ? ["a copy is away"] : copyObstacles(copies);
    if (obstacle === undefined) return;
    if (clock.now() >= giveUpAt) throw new ClusterError("UNAVAILABLE", obstacle);
    await sleep(clock, COPIES_CHECK_MS);
  }
}
