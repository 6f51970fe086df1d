import type { Json } from "../../../base/core/mod.ts";
import type { StepRecord } from "../protocol/mod.ts";
import { type Catalog, type JobRecord, NEVER, type SortedRows } from "../table/mod.ts";

/** The types of the records that are not outcomes. */
const STEPS = new Set(["step", "sleep", "backoff", "wait", "children"]);

/** An embedded job's flow, entries and waits, as `import_journal` takes them. */
export function journalOf(catalog: Catalog, { serial, flow }: JobRecord): object | undefined {
  if (flow === undefined) return undefined;
  const { journal, blobs, record: { salt } } = catalog;
  const entriesOf = (rows: SortedRows) =>
    rows.of(serial).map(([, n, blob]) => ({ n, body: blobs.read(blob as number) as string }));
  const signals = new Map<number | undefined, string>();
  const records = entriesOf(journal.records).map(({ n, body }) => {
    const { at, ...record } = JSON.parse(body) as StepRecord;
    if (record.type === "wait") signals.set(n, JSON.stringify(record.signal));
    const other = record.type === "cancelled" ? "cancelled" : "outcome";
    const role = !STEPS.has(record.type) ? other : "error" in record ? "failure" : "step";
    const name = "name" in record ? JSON.stringify(record.name) : undefined;
    return { kind: "record", n, at, role, name, body: JSON.stringify(record) };
  });
  const mailbox = entriesOf(journal.mailbox).map(({ n, body }) => {
    const { at, ...signal } = JSON.parse(body) as Record<string, Json>;
    const [role, name] = [JSON.stringify(signal["principal"]), JSON.stringify(signal["signal"])];
    return { kind: "signal", n, at, role, name, body: JSON.stringify(signal) };
  });
  // The embedded engine has only hashes of these, so `signal_job` needs their salt.
  const signalIds = journal.signalIds.of(serial).map(([, hash], n) => (
    { kind: "signal-id", n, role: `${salt}`, name: `${hash}`, body: "" }
  ));
  const parked = journal.parkedWaits.of(serial);
  return {
    ...flow,
    parent: flow.parent === 0 ? undefined : catalog.idOf(flow.parent),
    parked: parked.map(([, n]) => n),
    entries: [
      ...records,
      ...mailbox,
      ...signalIds,
      ...entriesOf(journal.attempts).map((entry) => ({ kind: "attempt", ...entry })),
      ...entriesOf(journal.log).map((entry) => ({ kind: "log", ...entry })),
    ],
    waits: [...parked, ...journal.idleWaits.of(serial)].map(([, n, until]) => (
      { n, until: until === NEVER ? null : until, signal: signals.get(n) }
    )),
  };
}
