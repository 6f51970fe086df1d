/**
 * The Raft-replicated table behind the etcd emulation for Patroni. It has one store per
 * application, with keys, leases, and the recent changes that watches replay.
 */
import { isInteger, isJsonObject } from "../../../base/core/mod.ts";
import {
  bad,
  CommandError,
  malformed,
  type ReplicatedTable,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../../../cluster/state/store/mod.ts";

/** A version of a key. A deletion has only `key` and `modRevision`. */
export interface StoredKey {
  /** In base64. */
  readonly key: string;
  /** The revision that made this version. */
  readonly modRevision: number;
  /** The revision that created the key. */
  readonly createRevision?: number;
  /** Counts the puts since then. */
  readonly version?: number;
  /** In base64. */
  readonly value?: string;
  /** The id of the lease whose expiry deletes the key; 0 for none. */
  readonly lease?: number;
}

/** A lease. Its remaining time is not replicated: only the master tracks that. */
export interface StoredLease {
  /** A random positive integer. */
  readonly id: number;
  /** Its time to live. */
  readonly ttlSeconds: number;
}

/** One application's store. It is replaced, never modified. */
export interface AppStore {
  /** Counts all its changes, including those of leases. */
  readonly version: number;
  /** Counts the changes of its keys, from 1. */
  readonly revision: number;
  /** The current version of each key, in no particular order. */
  readonly keys: readonly StoredKey[];
  /** Its leases. */
  readonly leases: readonly StoredLease[];
  /** The changes from `compacted` on, oldest first. */
  readonly history: readonly StoredKey[];
  /** The oldest revision from which a watch can start. */
  readonly compacted: number;
}

/** What one command changes in a store. */
export interface StoreChange extends Partial<Pick<AppStore, "leases" | "compacted">> {
  /** The puts and deletions of the next revision. */
  readonly keys: readonly StoredKey[];
}

/** Changes or deletes a store, provided that it is still at `version`. */
export interface StoreCommand {
  /** The command's type. */
  readonly type: "appstores-write";
  /**
   * The store's name: `APP`, or `APP/VOLUME_ID/GENERATION` if it has a volume with `copies`. The
   * generation changes when the copies start again from a single one, as after a restore.
   */
  readonly app: string;
  /** The store's current version. */
  readonly version: number;
  /** The change, or `null` to delete the store. */
  readonly change: StoreChange | null;
}

const NAME = "appstores";
const EMPTY: AppStore = {
  version: 0,
  revision: 1,
  keys: [],
  leases: [],
  history: [],
  compacted: 1,
};

/**
 * The table's definition. Its only command is a compare-and-swap: the master applies etcd's rules
 * and the limits before it proposes a change.
 */
export const APP_STORE_TABLE: TableKind = {
  name: NAME,
  isSecret: true,
  inBackups(table) {
    const appStores = [...(table as AppStoreTable).stores.keys()].map(appOfStore);
    return appStores.length === 0 ? {} : { appStores };
  },
  sections: [NAME],
  commands: {
    "appstores-write": {
      isRepeatable: true,
      parse: ({ app, version, change }) =>
        typeof app === "string" && isInteger(version, 0) && (change === null || hasKeys(change))
          ? undefined
          : bad("A change of a store needs an application, a version and keys"),
    },
  },
  make: () => new AppStoreTable(),
};

/** The stores of all applications. */
export class AppStoreTable implements ReplicatedTable {
  /** By `StoreCommand.app`. */
  readonly stores: Map<string, AppStore> = new Map();

  /** An application's store, which is empty until its first write. */
  of(app: string): AppStore {
    return this.stores.get(app) ?? EMPTY;
  }

  /** Applies a command. */
  apply({ app, version, change }: StoreCommand): object | CommandError {
    const store = this.of(app);
    if (store.version !== version) {
      return new CommandError("COMPARE_FAILED", `The store of ${app} has changed meanwhile`);
    }
    if (change === null) this.stores.delete(app);
    else this.stores.set(app, withChange(store, change));
    return { type: "done", changed: true };
  }

  /** One item for each store. */
  snapshot(): SnapshotSection[] {
    const items = [...this.stores].map((item) => ({ item, bytes: JSON.stringify(item).length }));
    return [{ type: NAME, count: items.length, items }];
  }

  /** Fills the table from a snapshot. */
  restore(contents: SnapshotContents): void {
    for (const item of contents.of(NAME)) {
      const [app, store] = Array.isArray(item) ? item : [];
      if (typeof app !== "string" || !hasKeys(store)) throw malformed("an application's store");
      this.stores.set(app, store);
    }
  }
}

/** The application that a store belongs to. */
export function appOfStore(name: string): string {
  return name.replace(/\/.*/, "");
}

/** The store after a change. */
export function withChange(store: AppStore, change: StoreChange): AppStore {
  const { keys, leases = store.leases, compacted = store.compacted } = change;
  const replaced = new Set(keys.map(({ key }) => key));
  return {
    version: store.version + 1,
    revision: keys[0]?.modRevision ?? store.revision,
    keys: [
      ...store.keys.filter(({ key }) => !replaced.has(key)),
      ...keys.filter(({ version }) => version !== undefined),
    ],
    leases,
    history: [...store.history, ...keys].filter(({ modRevision }) => modRevision >= compacted),
    compacted,
  };
}

function hasKeys(value: unknown): boolean {
  return isJsonObject(value) && Array.isArray(value["keys"]) && value["keys"].every(isJsonObject);
}
