/**
 * Waits for a replicated volume to become ready. Such a volume sets `copies` in `services.json`,
 * and has a primary copy and standby copies on different members, as a database does.
 */
import { ClusterError, type Millis, type NodeId, sleep } from "../../base/core/mod.ts";
import { copyText, primaryOf } from "../apps/copies/mod.ts";
import type { AppView, CopyView, ReplicationView } from "../apps/protocol/mod.ts";
import {
  COPIES_WAIT_MS,
  COPY_NOTE_MS,
  LOOK_MS,
  MASTER_OUTAGE_MS,
  NO_PRIMARY_MS,
  START_STALL_MS,
} from "./limits.ts";
import type { Session } from "./session.ts";

/** What a command waits for. */
export interface CopiesWait {
  /** When it stops waiting. Default, and for `Infinity`: after `COPIES_WAIT_MS`. */
  readonly endAt?: Millis;
  /** The ids of copies that are not waited for. */
  readonly ignored?: readonly string[];
  /** A member whose copy must become ready, even if the member is down or the copy is stopped. */
  readonly needed?: NodeId;
}

/** A condition that is expected to clear. */
interface Pending {
  readonly reason: string;
  /**
   * How long to wait while the reason stays the same. After that, the command fails if a copy is
   * failing or the volume is down, and otherwise succeeds.
   */
  readonly limitMs: Millis;
}

const NOTHING_PENDING: Pending = { reason: "", limitMs: 0 };

/**
 * Polls until there is a primary and every copy that can run is ready.
 * Cloning or recovering a copy can take hours and is limited only by `endAt`, so the reason for a
 * long wait is printed.
 *
 * @throws {ClusterError} if a copy keeps failing, there is no primary, or `endAt` is reached.
 */
export async function awaitCopies(
  session: Session,
  app: string,
  { endAt = Infinity, ignored = [], needed }: CopiesWait = {},
): Promise<ReplicationView> {
  const { clock } = session;
  const giveUpAt = endAt === Infinity ? clock.now() + COPIES_WAIT_MS : endAt;
  const printedReasons = new Set<string>();
  let last = { reason: "", since: clock.now() };
  let downSince: Millis | undefined;
  while (true) {
    const view = await session.ask({ op: "show", app }, MASTER_OUTAGE_MS);
    const volume = view.volumes?.find(({ replication }) => replication !== undefined);
    const { replication, problem } = volume ?? {};
    if (replication === undefined) throw new ClusterError("FAILED", `${app} has no copies`);
    // In the phase "beginning", there is no primary only because the first copy is still starting.
    const isDown = problem !== undefined && replication.phase !== "beginning";
    downSince = isDown ? downSince ?? clock.now() : undefined;
    const isDownTooLong = downSince !== undefined && clock.now() - downSince >= NO_PRIMARY_MS;
    const copies = replication.copies.filter(({ id }) => !ignored.includes(id));
    const failing = copies.find((copy) => isFailing(copy, needed));
    const awaited = { ...replication, copies, wanted: replication.wanted - ignored.length };
    const { reason, limitMs } = failing
      ? briefWait(copyText(failing) ?? "")
      : pendingCondition(view, awaited, problem);
    if (reason !== last.reason) last = { reason, since: clock.now() };
    const waitedMs = clock.now() - last.since;
    if (waitedMs >= limitMs || isDownTooLong) {
      if (failing !== undefined) {
        throw new ClusterError("FAILED", `${app} keeps trying, but ${reason}`);
      }
      if (problem !== undefined) throw new ClusterError("FAILED", `${app} is down: ${problem}`);
      return { ...replication, warnings: [...replication.warnings, ...view.notes] };
    }
    if (clock.now() >= giveUpAt) throw new ClusterError("TIMEOUT", `Stopped waiting: ${reason}`);
    if (waitedMs >= COPY_NOTE_MS && !printedReasons.has(reason)) {
      printedReasons.add(reason);
      session.say(`Waiting: ${reason}`);
    }
    await sleep(clock, LOOK_MS, session.signal);
  }
}

function isFailing(
  { isFailing = false, member, role }: CopyView,
  needed: NodeId | undefined,
): boolean {
  return isFailing || (member.id === needed && (role === "away" || role === "stopped"));
}

/** What is still expected to change, and for how long that is worth waiting. */
function pendingCondition(
  { placement }: AppView,
  { wanted, copies }: ReplicationView,
  problem: string | undefined,
): Pending {
  // A copy is "away" while its member is down or silent.
  const unready = copies.filter(({ isReady, role }) => !isReady && role !== "away");
  const working = unready.find(({ role }) => role !== "stopped");
  if (working !== undefined) return { reason: copyText(working) ?? "", limitMs: Infinity };
  if (problem !== undefined) return briefWait(problem);
  if (unready[0]?.note) return briefWait(copyText(unready[0]) ?? "");
  const members = placement.find(({ mode }) => mode === "copies")?.members ?? [];
  // `reason` says why a member does not run the program. "volume" means only that it has no copy,
  // so one of the missing copies can still be placed there.
  if (copies.length < wanted && members.some(({ reason }) => reason === "volume")) {
    return briefWait(`it has ${copies.length} of its ${wanted} copies`);
  }
  return pendingFailover(copies);
}

/**
 * With two ready copies, a standby should become able to take over, and the primary's `note`
 * (what it waits for, or warns of) should clear.
 */
function pendingFailover(copies: readonly CopyView[]): Pending {
  if (copies.filter(({ isReady }) => isReady).length < 2) return NOTHING_PENDING;
  if (!copies.some(({ canTakeOver }) => canTakeOver)) return briefWait("no copy can take over yet");
  const note = primaryOf(copies)?.note;
  return note === undefined ? NOTHING_PENDING : briefWait(note);
}

function briefWait(reason: string): Pending {
  return { reason, limitMs: START_STALL_MS };
}
