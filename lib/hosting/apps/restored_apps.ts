import type { AppCommand, AppTable } from "./app_table.ts";
import { afterFailure, type AppRecord, rolloutOf } from "./records.ts";

/** The commands after which a backup's applications wait for no member of the old cluster. */
export function withoutOldMembers({ apps, drains }: AppTable, wallTime: number): AppCommand[] {
  return [
    ...drains.values().map((each): AppCommand => ({
      type: "apps-drain",
      ...each,
      isDrained: false,
    })),
    ...apps.values().map((record): AppCommand => ({
      type: "apps-write",
      name: record.name,
      version: record.version,
      fields: {
        ...withoutRollout(record, wallTime),
        approved: [],
        strayMigration: null,
        ...record.placements && { placements: {} },
      },
    })),
  ];
}

function withoutRollout(record: AppRecord, wallTime: number): AppRecord {
  const running = rolloutOf(record);
  if (running === undefined) return record;
  const { pending: _pending, ...rollout } = running;
  const doubt = rollout.kind === "deploy" ? "; whether migrate has run is unknown" : "";
  const message = `The cluster was restored from a backup made during the rollout${doubt}`;
  return afterFailure(record, {
    ...rollout,
    isInterrupted: true,
    members: [],
    failure: rollout.failure ?? { step: rollout.step, member: null, message, output: [] },
  }, wallTime);
}
