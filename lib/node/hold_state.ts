import { APP_TABLE, type AppTable, withoutOldMembers } from "../hosting/apps/mod.ts";
import { QUEUE_TABLE, type QueueTable } from "../messaging/queues/table/mod.ts";
import { invariant } from "../base/core/mod.ts";
import {
  HOLD_TABLE,
  type HoldItem,
  type HoldMark,
  lockOf,
  type State,
} from "../cluster/state/store/mod.ts";

/** Makes a backup's state that of a held cluster. It precedes `advance`, which pauses queues. */
export function holdState(state: State, wallTime: number): void {
  const apply = (command: object, table?: string): void => {
    const { outcome } = state.apply(state.appliedIndex + 1, command, table);
    invariant(outcome.ok, "a command that is derived from the state applies to it");
  };
  const { queues, schedules } = (state.table(QUEUE_TABLE.name) as QueueTable).catalog;
  const mark = (
    item: HoldItem,
    isPaused: boolean,
  ): [HoldItem, HoldMark] => [item, isPaused ? "paused" : "held"];
  const marks = [
    ...queues.values().map(({ record }) => mark(`queue:${record.name}`, record.paused)),
    ...schedules.values().map(({ info }) => mark(`schedule:${info.name}`, info.paused)),
  ];
  apply({ type: "hold-begin", marks }, HOLD_TABLE.name);
  for (const command of withoutOldMembers(state.table(APP_TABLE.name) as AppTable, wallTime)) {
    apply(command, APP_TABLE.name);
  }
  // The old cluster's locks would delay singletons. Other leases may be the TTLs of data.
  for (const { kind, id } of [...state.expirables()]) {
    const hasLock = kind === "lease" &&
      state.lease(id)?.keys.some((key) => lockOf(key) !== undefined);
    if (hasLock) apply({ type: "lease-revoke", lease: id });
  }
}
