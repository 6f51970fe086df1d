import { MemoryStore } from "../../lib/cluster/consensus/memory_store.ts";

/** No disk, and snapshots of the state as often as it takes for others to need them. */
export class ImpatientMemory extends MemoryStore {
  readonly snapshotEntries: number;

  constructor(snapshotEntries: number) {
    super();
    this.snapshotEntries = snapshotEntries;
  }
}
