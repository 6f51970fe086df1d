/** Polls the master until a volume's move, adoption or conversion ends, and prints its progress. */
import type {
  StandbyFailover,
  VolumeList,
  VolumeView,
} from "../../../../hosting/apps/protocol/mod.ts";
import { ClusterError, sleep } from "../../../../base/core/mod.ts";
import { MASTER_OUTAGE_MS } from "../../../../hosting/procedures/mod.ts";
import { MOVE_CHECK_MS, PROMOTION_SETTLE_MS } from "../limits.ts";
import type { VolumeRun } from "./run.ts";
import { volumeOf } from "./arguments.ts";

/** What a move does, by its view's `moveAwaits`. */
const STEPS = {
  copy: "Copying the files while the programs run",
  commands: "Copying the files, and waiting for a command or cron run to end",
  stop: "Stopping the programs, and copying the last changes",
};

/** The list once a volume, by default the first argument, is no longer being moved. */
export async function afterMove(
  { session, args, context, endAt }: VolumeRun,
  list: VolumeList,
  volume: string = volumeOf(args).volume,
): Promise<VolumeList> {
  const { clock } = context.ports();
  const { app } = volumeOf(args);
  let shown: keyof typeof STEPS = "stop";
  while (true) {
    const { movingTo, moveAwaits = "stop" } = list.volumes.find(({ name }) => name === volume) ??
      {};
    if (movingTo === undefined) break;
    if (moveAwaits !== shown) session.say(STEPS[moveAwaits]);
    shown = moveAwaits;
    if (clock.now() >= endAt) {
      throw new ClusterError("TIMEOUT", `The move goes on: see muster volume list ${app}`);
    }
    await sleep(clock, MOVE_CHECK_MS);
    list = await session.ask({ op: "volumes", app }, MASTER_OUTAGE_MS);
  }
  const settledAt = Math.min(endAt, clock.now() + PROMOTION_SETTLE_MS);
  while (list.volumes.some(isSettling) && clock.now() < settledAt) {
    await sleep(clock, MOVE_CHECK_MS);
    list = await session.ask({ op: "volumes", app }, MASTER_OUTAGE_MS);
  }
  return list;
}

/** Whether files still move: a standby's promotion is committed before its members move them. */
function isSettling({ standby, copies }: VolumeView): boolean {
  return standby !== undefined &&
    copies.some(({ member, state }) =>
      state === "missing" || (state === "old" && member.id === standby.member?.id)
    );
}

/** The standby's failover, if it happened between two views. */
export function failoverBetween(
  before?: VolumeView,
  after?: VolumeView,
): StandbyFailover | undefined {
  const failover = after?.standby?.failover;
  return failover?.at === before?.standby?.failover?.at ? undefined : failover;
}
