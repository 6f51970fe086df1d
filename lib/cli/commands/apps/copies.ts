/** Waits for the copies of a volume with `copies`. */
import { copyText, primaryOf } from "../../../hosting/apps/copies/mod.ts";
import type { AppView, CopyView, ReplicationView } from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError, type Millis, type NodeId, sleep } from "../../../base/core/mod.ts";
import type { CommandContext } from "../../context.ts";
import { paletteFor } from "../../terminal/mod.ts";
import type { AppSession } from "./app_session.ts";
import { copiesText } from "./app_text.ts";
import {
  COPIES_WAIT_MS,
  COPY_NOTE_MS,
  MOVE_CHECK_MS,
  NO_PRIMARY_MS,
  ROLLOUT_OUTAGE_MS,
  START_STALL_MS,
} from "./limits.ts";

/** What a command waits for. */
export interface CopiesWait {
  /** When it stops waiting. Default, and for `Infinity`: after `COPIES_WAIT_MS`. */
  readonly endAt?: Millis;
  /** The ids of copies that are not waited for. */
  readonly ignored?: readonly string[];
  /** A member whose copy must become ready, even if it is away or stopped. */
  readonly needed?: NodeId;
}

/**
 * Waits until there is a primary, and every copy that can run is ready. Prints them then. Only
 * `endAt` limits a clone or a first copy's recovery, so it says what it is waiting for.
 *
 * @throws {ClusterError} if a copy keeps failing, or there is no primary.
 */
export async function awaitCopies(
  session: AppSession,
  context: CommandContext,
  app: string,
  { endAt = Infinity, ignored = [], needed }: CopiesWait = {},
): Promise<ReplicationView> {
  const { clock } = context.ports();
  const giveUpAt = endAt === Infinity ? clock.now() + COPIES_WAIT_MS : endAt;
  const said = new Set<string>();
  let last = { reason: "", since: clock.now() };
  let downSince: Millis | undefined;
  while (true) {
    const view = await session.ask({ op: "show", app }, ROLLOUT_OUTAGE_MS);
    const volume = view.volumes?.find(({ replication }) => replication !== undefined);
    const { replication, problem } = volume ?? {};
    if (replication === undefined) throw new ClusterError("FAILED", `${app} has no copies`);
    const isDown = problem !== undefined && replication.phase !== "beginning";
    downSince = isDown ? downSince ?? clock.now() : undefined;
    const isDownTooLong = downSince !== undefined && clock.now() - downSince >= NO_PRIMARY_MS;
    const copies = replication.copies.filter(({ id }) => !ignored.includes(id));
    const failing = copies.find((copy) => isFailing(copy, needed));
    const awaited = { ...replication, copies, wanted: replication.wanted - ignored.length };
    const [reason = "", limitMs = 0] = failing
      ? [copyText(failing), START_STALL_MS]
      : awaitedIn(view, awaited, problem) ?? [];
    if (reason !== last.reason) last = { reason, since: clock.now() };
    const waitedMs = clock.now() - last.since;
    if (waitedMs >= limitMs || isDownTooLong) {
      if (failing !== undefined) {
        throw new ClusterError("FAILED", `${app} keeps trying, but ${reason}`);
      }
      if (problem !== undefined) throw new ClusterError("FAILED", `${app} is down: ${problem}`);
      const table = copiesText(replication.copies, paletteFor(false, context.output.columns));
      for (const line of table.split("\n")) session.say(line);
      return { ...replication, warnings: [...replication.warnings, ...view.notes] };
    }
    if (clock.now() >= giveUpAt) throw new ClusterError("TIMEOUT", `Stopped waiting: ${reason}`);
    if (waitedMs >= COPY_NOTE_MS && !said.has(reason)) {
      said.add(reason);
      session.say(`Waiting: ${reason}`);
    }
    await sleep(clock, MOVE_CHECK_MS, session.signal);
  }
}

function isFailing(
  { isFailing = false, member, role }: CopyView,
  needed: NodeId | undefined,
): boolean {
  return isFailing || (member.id === needed && (role === "away" || role === "stopped"));
}

/** What is still expected to change, and for how long that is worth waiting. */
function awaitedIn(
  { placement = [] }: AppView,
  { wanted, copies }: ReplicationView,
  problem: string | undefined,
): [reason: string, limitMs: Millis] | undefined {
  const unready = copies.filter(({ isReady, role }) => !isReady && role !== "away");
  const working = unready.find(({ role }) => role !== "stopped");
  if (working !== undefined) return [`${copyText(working)}`, Infinity];
  if (problem !== undefined) return [problem, START_STALL_MS];
  if (unready[0]?.note) return [`${copyText(unready[0])}`, START_STALL_MS];
  const members = placement.find(({ mode }) => mode === "copies")?.members ?? [];
  if (copies.length < wanted && members.some(({ reason }) => reason === "volume")) {
    return [`it has ${copies.length} of its ${wanted} copies`, START_STALL_MS];
  }
  if (copies.filter(({ isReady }) => isReady).length < 2) return undefined;
  if (!copies.some(({ canTakeOver }) => canTakeOver)) {
    return ["no copy can take over yet", START_STALL_MS];
  }
  const note = primaryOf(copies)?.note;
  return note === undefined ? undefined : [note, START_STALL_MS];
}
