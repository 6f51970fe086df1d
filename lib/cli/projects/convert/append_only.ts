/**
 * Gives a Redis an append-only file if its *group* (the services of one application) has a
 * *standby* (a second copy of its volumes), unless its settings say how to save. By default Redis
 * writes a snapshot as seldom as once an hour, which is all that the standby would have.
 */
import { APPEND_ONLY_STEPS } from "../../../hosting/apps/protocol/mod.ts";
import { objectOf } from "../model/mod.ts";
import type { Draft } from "./drafts.ts";
import { type Group, standbyOf } from "./groups.ts";
import { type AppendOnlyStart, turnsOnAppendOnly } from "./redis.ts";
import type { Stack } from "./stack.ts";
import { fieldOf } from "./values.ts";

/** How a service starts in its group, if it gets an append-only file there. */
export function appendOnlyIn({ snapshots }: Draft, group: Group): AppendOnlyStart | undefined {
  return standbyOf(group) ? snapshots?.appendOnly : undefined;
}

/** Notes a running server that gains an append-only file, and one that needs but cannot get it. */
export function noteSaving({ service, snapshots }: Draft, group: Group, stack: Stack): void {
  if (snapshots === undefined || snapshots.isChosen || !standbyOf(group)) return;
  if (snapshots.appendOnly !== undefined) {
    const programs = objectOf(fieldOf(stack.liveFiles ?? {}, group.name)?.["programs"]);
    const live = fieldOf(programs, service.name);
    const text = "it gets an append-only file for its standby, and keeps its data";
    if (live !== undefined && !turnsOnAppendOnly(live)) service.report("fact", "volumes", text);
    return;
  }
  const remedy = service.image.includes("dragonfly")
    ? "--snapshot_cron sets how often it saves"
    : "unless it has an append-only file or is only a cache, add --appendonly yes to its " +
      `command. If it has data, first ${APPEND_ONLY_STEPS}, or it starts empty`;
  const loss = "so a failover loses every write since its last save";
  service.report("note", "volumes", `it keeps its data in memory, ${loss}: ${remedy}`);
}
