import { type Clock, ClusterError, type Millis, sleep } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { heldError } from "../../../cluster/state/mod.ts";
import { primaryOf } from "../copies/mod.ts";
import { type AppMemberView, type AppView, volumeLacking } from "../protocol/mod.ts";
import { COMMAND_CHECK_MS, FIRST_REPORT_MS } from "./limits.ts";

/**
 * {@linkcode chooseMember}, on the view that `show` fetches. A master that has just been elected
 * knows no member's release and no primary, so this waits a little for their reports.
 */
export async function chooseOnceReported(
  clock: Clock,
  { program, self, signal }: { program?: string | undefined; self: string; signal?: AbortSignal },
  show: () => Promise<AppView>,
): Promise<AppMemberView> {
  let giveUpAt: Millis | undefined;
  while (true) {
    const view = await show();
    // The first request may itself have waited for the election.
    giveUpAt ??= clock.now() + FIRST_REPORT_MS;
    if (clock.now() >= giveUpAt) return chooseMember(view, program, self);
    try {
      const chosen = chooseMember(view, program, self);
      if (!mayHaveUnreportedPrimary(view)) return chosen;
    } catch (error) {
      if (ClusterError.from(error).code !== "UNAVAILABLE" || !lacksReports(view)) throw error;
    }
    await sleep(clock, COMMAND_CHECK_MS, signal);
    signal?.throwIfAborted();
  }
}

function lacksReports({ members }: AppView): boolean {
  return members.some(({ state, release, problem }) =>
    state === "behind" && release === null && problem === undefined
  );
}

function mayHaveUnreportedPrimary({ volumes = [] }: AppView): boolean {
  const copies = volumes.flatMap(({ replication }) => replication?.copies ?? []);
  return primaryOf(copies) === undefined && copies.some(({ isUnreported }) => isUnreported);
}

/**
 * The member for a command without `--node`: one that is up, runs the live release (and
 * `program`), and holds the volumes. The primary is preferred, then one with programs, since they
 * bring their secrets and tools, and then `self`, which saves a hop.
 *
 * A member that may not vote would see the command's input and could forge its output, so it is
 * chosen only for a program or a volume that is nowhere else.
 */
export function chooseMember(
  view: AppView,
  program: string | undefined,
  self: string,
): AppMemberView {
  const { name: app, live, members, approved } = view;
  if (view.isHeld) throw heldError("No command runs", app);
  if (live === null) {
    throw new ClusterError(
      "APP_NOT_FOUND",
      `${app} has no live release: see muster releases ${app}`,
    );
  }
  const placed = members.filter(({ state, programs }) =>
    state !== "unapproved" && (program === undefined || programs.includes(program))
  );
  if (program !== undefined && placed.length === 0) {
    const hint = suggestion(program, members.flatMap(({ programs }) => programs));
    throw new ClusterError("BAD_REQUEST", `No member has a program "${program}" of ${app}${hint}`);
  }
  const trusted = placed.filter(({ id }) => !approved.some((each) => each.id === id));
  const hasNoOther = (program !== undefined || trusted.length > 0) &&
    trusted.every(({ id }) => volumeLacking(view, id) !== undefined);
  const candidates = hasNoOther ? placed.filter(({ programs }) => programs.length > 0) : trusted;
  const obstacle = ({ id, state, release }: AppMemberView) => {
    const volume = volumeLacking(view, id);
    if (volume?.movingTo) return `waits for the move of ${app}/${volume.name}`;
    if (volume !== undefined) return `cannot use the volume ${app}/${volume.name}`;
    return state === "away" ? "is away" : release === live ? undefined : "runs another release";
  };
  const ready = candidates.filter((member) => obstacle(member) === undefined);
  const primary = primaryOf(view.volumes?.flatMap((each) => each.replication?.copies ?? []) ?? []);
  const rank = ({ id, programs }: AppMemberView) =>
    id === primary?.member.id ? -1 : 2 * Number(!programs[0]) + Number(id !== self);
  const [chosen] = ready.sort((a, b) => rank(a) - rank(b));
  if (chosen !== undefined) return chosen;
  const states = candidates.map((member) => `${member.name} ${obstacle(member)}`).join(", ");
  const reason = `No member can run a command in release ${live} of ${app}`;
  const advice = "try again, or name one with --node";
  throw new ClusterError("UNAVAILABLE", `${reason}${states && `: ${states}`}; ${advice}`);
}
