import {
  bad,
  type ReplicatedTable,
  sectionOf,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../../cluster/state/store/mod.ts";
import type { HealthMemory } from "../health/mod.ts";

/** The table's only command, which replaces the memory. */
export interface HealthWrite extends Omit<HealthMemory, "trends"> {
  readonly type: "health-write";
}

/** Saves the open problems and outages for the next master. It needs cluster version 9. */
export const HEALTH_TABLE: TableKind = {
  name: "health",
  sections: ["health"],
  commands: {
    "health-write": {
      parse: ({ open, outages }) =>
        Array.isArray(open) && Array.isArray(outages) ? undefined : bad("It needs two arrays"),
    },
  },
  make: () => new HealthTable(),
};

/** A checkpoint of what the master has in memory. */
export class HealthTable implements ReplicatedTable {
  memory: HealthMemory = { open: [], outages: [] };

  apply({ open, outages }: HealthWrite): object {
    this.memory = { open, outages };
    return { type: "done", changed: true };
  }

  snapshot(): SnapshotSection[] {
    const { open, outages } = this.memory;
    return [sectionOf("health", open.length + outages.length > 0 ? [this.memory] : [])];
  }

  restore(contents: SnapshotContents): void {
    for (const memory of contents.of("health")) this.memory = memory as HealthMemory;
  }
}
