/** The replicated table in which the master saves its alerting state for the next master. */
import { isJsonObject } from "../../base/core/mod.ts";
import {
  bad,
  type ReplicatedTable,
  sectionOf,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../../cluster/state/store/mod.ts";
import type { Ledger, Message, Recipient } from "./ledger/mod.ts";
import type { Silence } from "./protocol/mod.ts";

/** All that the cluster stores about alerts, except the channels, which are secrets. */
export interface AlertsRecord {
  readonly silences: readonly Silence[];
  /** Which problems have been seen, and which alerts were sent. */
  readonly ledger: Ledger | null;
  /** The messages that some channel has yet to get. */
  readonly messages: readonly Message[];
  /** Each channel's delivery queue and status. */
  readonly recipients: readonly Recipient[];
}

/** The table's only command, which replaces some fields. */
export interface AlertsWrite {
  readonly type: "alerts-write";
  readonly fields: Partial<AlertsRecord>;
}

/** The table's definition. Backups omit it, since old alerts do not apply to a restored cluster. */
export const ALERTS_TABLE: TableKind = {
  name: "alerts",
  isSecret: true,
  sections: ["alerts"],
  commands: {
    "alerts-write": {
      parse: ({ fields }) =>
        isJsonObject(fields) ? undefined : bad("A change of alerts needs fields"),
    },
  },
  make: () => new AlertsTable(),
};

/** A checkpoint of what the master has in memory. */
export class AlertsTable implements ReplicatedTable {
  record: AlertsRecord = { silences: [], ledger: null, messages: [], recipients: [] };

  apply({ fields }: AlertsWrite): object {
    this.record = { ...this.record, ...fields };
    return { type: "done", changed: true };
  }

  snapshot(): SnapshotSection[] {
    return [sectionOf("alerts", Object.entries(this.record))];
  }

  restore(contents: SnapshotContents): void {
    const fields = contents.of("alerts") as [string, unknown][];
    this.record = { ...this.record, ...Object.fromEntries(fields) };
  }
}
