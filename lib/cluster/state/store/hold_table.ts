import { isJsonObject } from "../../../base/core/mod.ts";
import { bad } from "./checks.ts";
import type { CommandRule, ReplicatedTable, TableKind } from "./replicated_table.ts";
import {
  malformed,
  sectionOf,
  type SnapshotContents,
  type SnapshotSection,
} from "./snapshot_chunk.ts";

/** Something in a held cluster that is resumed by itself. */
export type HoldItem = `${"app" | "queue" | "schedule"}:${string}`;

/** `paused`: it is held, and stays paused when it is resumed. */
export type HoldMark = "held" | "paused" | "resumed";

/** A change of the hold. Only a restore applies `hold-begin`, before the cluster first starts. */
export type HoldCommand =
  | { readonly type: "hold-begin" | "hold-mark"; readonly marks: readonly [HoldItem, HoldMark][] }
  | { readonly type: "hold-end" };

const NAME = "hold";
const WITH_MARKS: CommandRule = {
  isRepeatable: true,
  parse: ({ marks }) => areMarks(marks) ? undefined : bad("A hold needs an array of marks"),
};

/** Says whether a restored cluster is held. Versions without it refuse that cluster's state. */
export const HOLD_TABLE: TableKind = {
  name: NAME,
  sections: [NAME],
  commands: {
    "hold-begin": WITH_MARKS,
    "hold-mark": WITH_MARKS,
    "hold-end": { isRepeatable: true, parse: () => undefined },
  },
  make: () => new HoldTable(),
};

/** Nothing that was resumed is held again, so a stale copy errs only towards holding. */
export class HoldTable implements ReplicatedTable {
  /** Set while the cluster is held: the backup's queues and schedules, and resumed applications. */
  marks: Map<HoldItem, HoldMark> | undefined;

  /** Applies a command. */
  apply(command: HoldCommand): object {
    if (command.type === "hold-end") this.marks = undefined;
    else if (command.type === "hold-begin") this.marks = new Map(command.marks);
    else {
      for (const [item, mark] of command.marks) {
        if (this.marks?.get(item) !== "resumed") this.marks?.set(item, mark);
      }
    }
    return { type: "done", changed: true };
  }

  /** One item while the cluster is held. */
  snapshot(): SnapshotSection[] {
    return [sectionOf(NAME, this.marks === undefined ? [] : [{ marks: [...this.marks] }])];
  }

  /** Fills the table from a snapshot. */
  restore(contents: SnapshotContents): void {
    for (const item of contents.of(NAME)) {
      if (!isJsonObject(item) || !areMarks(item["marks"])) throw malformed("the hold");
      this.marks = new Map(item["marks"]);
    }
  }
}

function areMarks(value: unknown): value is [HoldItem, HoldMark][] {
  return Array.isArray(value) &&
    value.every((pair) =>
      Array.isArray(pair) && typeof pair[0] === "string" &&
      ["held", "paused", "resumed"].includes(pair[1])
    );
}
