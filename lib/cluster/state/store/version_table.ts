import {
  CLUSTER_VERSION,
  isInteger,
  OLDEST_PEER_VERSION,
  releaseOfVersion,
} from "../../../base/core/mod.ts";
import { bad } from "./checks.ts";
import type { Tables } from "./command_executor.ts";
import type { ReplicatedTable, TableKind } from "./replicated_table.ts";
import {
  malformed,
  sectionOf,
  type SnapshotContents,
  type SnapshotSection,
} from "./snapshot_chunk.ts";
import { newerCluster } from "./table_registry.ts";

/** Raises the cluster version. It never falls. */
export interface VersionCommand {
  /** The command's name. */
  readonly type: "version-raise";
  /** The new version. */
  readonly version: number;
}

const NAME = "version";

/** The cluster version. An older replica stops at it, since it could misread what follows. */
export const VERSION_TABLE: TableKind = {
  name: NAME,
  sections: [NAME],
  commands: {
    "version-raise": {
      isRepeatable: true,
      parse: ({ version }) => isInteger(version, 1) ? undefined : bad("A version is an integer"),
    },
  },
  make: () => new VersionTable(),
};

/** Whether the log has raised the version that far. A command's outcome may depend on this. */
export function hasRaisedVersion(tables: Pick<Tables, "table">, version: number): boolean {
  return ((tables.table(NAME) as VersionTable | undefined)?.raisedTo ?? 0) >= version;
}

/** Holds the cluster version. */
export class VersionTable implements ReplicatedTable {
  #raisedTo: number | undefined;

  /** The highest version in the log, if there is one. */
  get raisedTo(): number | undefined {
    return this.#raisedTo;
  }

  /** Until it is first raised, members of the previous release may exist. */
  get current(): number {
    return Math.max(this.#raisedTo ?? 0, OLDEST_PEER_VERSION);
  }

  /** Throws `NEWER_CLUSTER` for a version above this release's. */
  apply({ version }: VersionCommand): object {
    this.#raise(version);
    return { type: "done", changed: true };
  }

  /** Empty until the first raise: the previous release would stop at an item. */
  snapshot(): SnapshotSection[] {
    return [sectionOf(NAME, this.#raisedTo === undefined ? [] : [this.#raisedTo])];
  }

  /** Throws like `apply`. */
  restore(contents: SnapshotContents): void {
    for (const version of contents.of(NAME)) {
      if (!isInteger(version, 1)) throw malformed("the cluster version");
      this.#raise(version);
    }
  }

  #raise(version: number): void {
    if (version > CLUSTER_VERSION) throw newerCluster(`the version ${releaseOfVersion(version)}`);
    this.#raisedTo = Math.max(this.#raisedTo ?? 0, version);
  }
}
