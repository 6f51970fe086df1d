import type { MachineReader, ReplicatedMachine } from "../../lib/cluster/consensus/mod.ts";
import type { Json } from "../../lib/base/core/mod.ts";
import {
  PROTOCOL_1_TABLES,
  SnapshotReader,
  State,
  type TableRegistry,
} from "../../lib/cluster/state/store/mod.ts";

/** The shared state as what a log replicates, without anybody who waits for it to change. */
export class ReplicatedState implements ReplicatedMachine {
  readonly tables: readonly string[];
  readonly #registry: TableRegistry;
  state: State;

  /** @param registry the tables of the state. Default: the first four. */
  constructor(registry: TableRegistry = PROTOCOL_1_TABLES) {
    this.#registry = registry;
    this.tables = registry.further;
    this.state = new State(registry);
  }

  hasUsed(table: string): boolean {
    return this.state.hasUsed(table);
  }

  apply(index: number, command: Json, table?: string): unknown {
    return this.state.apply(index, command, table).outcome;
  }

  get bytes(): number {
    return this.state.status().bytes;
  }

  get blobs(): State["blobs"] {
    return this.state.blobs;
  }

  snapshot(): Iterable<Json> {
    return this.state.snapshotWithoutBlobs() as Iterable<Json>;
  }

  restore(): MachineReader {
    const reader = new SnapshotReader(this.#registry);
    const finish = () => {
      const state = State.of(reader);
      return () => void (this.state = state);
    };
    return { take: (chunk) => reader.take(chunk), finish, blobs: reader.blobs };
  }
}

/** Reads a whole snapshot for a machine; returns what puts it in its place. */
export function readInto(
  machine: Pick<ReplicatedMachine, "restore">,
  chunks: Iterable<Json>,
): () => void {
  const reader = machine.restore();
  for (const chunk of chunks) reader.take(chunk);
  return reader.finish();
}
