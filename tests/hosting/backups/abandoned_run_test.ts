import { assertEquals } from "@std/assert";
import { type BackupRecord, NO_RUNS } from "../../../lib/hosting/backups/backups_table.ts";
import { reportAbandoned } from "../../../lib/hosting/backups/master/run.ts";
import { Session } from "../../../lib/hosting/backups/master/session.ts";
import { inject } from "../apps/deploy_world.ts";

const RUNNING = { number: 7, startedAt: 5_000 };

/** The record after a new master has found run 7 without a report. */
async function recordAfter(manifestTags: string[] | "unreachable"): Promise<BackupRecord> {
  const tags = ["started=5000", ...manifestTags];
  const snapshots = [{ id: "1", cluster: "c", run: 7, part: "manifest", tags }];
  const listing = () =>
    manifestTags === "unreachable" ? Promise.reject(new Error()) : Promise.resolve({ snapshots });
  using _repository = inject(Session, "open", () => () => {
    return Promise.resolve({ restic: { listing } } as never);
  });
  const lineage = [{ cluster: "c", run: 7 }];
  const copy = { record: { ...NO_RUNS, settings: null, lineage, running: RUNNING } };
  const table = {
    copy,
    read: () => copy,
    propose: ({ fields }: { fields: object }) => Object.assign(copy.record, fields),
  };
  const node = { ports: { clock: { wallTime: () => 9_000 } }, events: { emit() {} } };
  const over = new AbortController().signal;
  const dependencies = { cluster: "c", table, node, over, apps: { records: new Map() } };
  await reportAbandoned(dependencies as never, {} as never, RUNNING);
  return copy.record;
}

Deno.test("a new master reports its predecessor's run as the repository lists it", async () => {
  const cases = [
    { manifest: [], state: "complete", completeAt: 5_000 },
    { manifest: ["interim=1"], state: "failed", completeAt: null },
    { manifest: ["missed=volume:shop/data"], state: "failed", completeAt: null },
    { manifest: "unreachable" as const, state: "failed", completeAt: null },
  ];
  for (const { manifest, ...expected } of cases) {
    const { last, completeAt, running } = await recordAfter(manifest);
    assertEquals<object>({ state: last?.state, completeAt, running }, {
      ...expected,
      running: null,
    });
  }
});
