import { bad } from "./checks.ts";
import type { Tables } from "./command_executor.ts";
import type { ReplicatedTable, TableKind } from "./replicated_table.ts";
import { sectionOf, type SnapshotContents, type SnapshotSection } from "./snapshot_chunk.ts";

/**
 * The cluster's epoch: a random name for an unbroken history. Counters repeat after a restore or a
 * forced cluster, so ids that leave the cluster include it. Both events clear the epoch, and the
 * master draws the next when it is first needed.
 */
export const EPOCH_TABLE: TableKind = {
  name: "epoch",
  sections: ["epoch"],
  commands: {
    "epoch-begin": {
      isRepeatable: true,
      parse: ({ epoch }) =>
        typeof epoch === "string" && /^[0-9a-z]{8}$/.test(epoch)
          ? undefined
          : bad("An epoch has 8 letters and digits"),
    },
  },
  make: () => new EpochTable(),
};

/** The current epoch; `undefined` until one is drawn. */
export function epochOf(tables: Pick<Tables, "table">): string | undefined {
  return (tables.table(EPOCH_TABLE.name) as EpochTable | undefined)?.current;
}

class EpochTable implements ReplicatedTable {
  current: string | undefined;

  apply({ epoch }: { type: string; epoch: string }): object {
    return { type: "epoch", epoch: this.current ??= epoch };
  }

  advanced(): void {
    this.current = undefined;
  }

  snapshot(): SnapshotSection[] {
    return [sectionOf("epoch", this.current === undefined ? [] : [this.current])];
  }

  restore(contents: SnapshotContents): void {
    this.current = contents.of("epoch")[0] as string | undefined;
  }
}
