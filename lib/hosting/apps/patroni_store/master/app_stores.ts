/**
 * The master's entry point for Patroni's etcd requests. It checks that the calling member may use
 * an application's store, passes the request to that store, and deletes obsolete stores.
 *
 * A replicated volume has a separate store for each generation. A new generation begins when its
 * copies start again from a single one, as after a restore.
 */
import { ClusterError, type NodeId, onAbort, type Ports } from "../../../../base/core/mod.ts";
import { copiedVolume, copyOf, storeName } from "../../copies/mod.ts";
import { usesEtcd } from "../../config/mod.ts";
import { type AppRecord, hasVolumes, isAdmitted, rolloutOf } from "../../records.ts";
import { appOfStore, type StoreCall, StoreError, type StoreReply } from "../mod.ts";
import { OpenStore, type StoreTable } from "./open_store.ts";

/** The stores of all applications, while this node is the master. */
export class AppStores {
  readonly #ports: Pick<Ports, "clock" | "random">;
  readonly #table: StoreTable;
  readonly #recordOf: (app: string) => AppRecord | undefined;
  readonly #termEnded: AbortSignal;
  readonly #open = new Map<string, OpenStore>();
  #hasCaughtUp = false;

  /** Serves requests until `termEnded` aborts, when this node stops being the master. */
  constructor(
    ports: Pick<Ports, "clock" | "random">,
    table: StoreTable,
    recordOf: (app: string) => AppRecord | undefined,
    termEnded: AbortSignal,
  ) {
    this.#ports = ports;
    this.#table = table;
    this.#recordOf = recordOf;
    this.#termEnded = termEnded;
    onAbort(termEnded, () => this.#open.forEach((store) => store.close()));
  }

  /** Serves a call of a member's gateway. It throws if the store is unavailable. */
  async serve(
    member: { readonly id: NodeId; readonly isTrusted: boolean },
    call: StoreCall,
    signal: AbortSignal,
  ): Promise<StoreReply> {
    const { app } = call;
    // A new master first catches up with the log. An outdated record could name the store of an
    // earlier generation of the volume, such as the one from before a restore.
    if (!this.#hasCaughtUp) await this.#table.read();
    this.#hasCaughtUp = true;
    if (this.#termEnded.aborted) throw new ClusterError("NOT_MASTER", "The master has changed");
    const name = storeName(this.#authorizedRecord(app, member));
    const store = this.#open.get(name) ?? new OpenStore(name, this.#ports, this.#table);
    this.#open.set(name, store);
    try {
      return { response: await store.serve(call, signal) };
    } catch (error) {
      if (error instanceof StoreError) return { status: error.status, message: error.message };
      if (!(error instanceof ClusterError) || error.code !== "BAD_REQUEST") throw error;
      return { status: "InvalidArgument", message: error.message };
    }
  }

  /**
   * Deletes the stores that belong to a deleted volume, or to an earlier generation of a volume.
   */
  async prune(): Promise<void> {
    for (const name of new Set([...this.#table.copy.stores.keys(), ...this.#open.keys()])) {
      if (!this.#isObsolete(name) || this.#termEnded.aborted) continue;
      this.#open.get(name)?.close();
      this.#open.delete(name);
      const { version } = this.#table.copy.of(name);
      // A store that was never written is not in the table.
      if (version === 0) continue;
      await this.#table.propose({ type: "appstores-write", app: name, version, change: null })
        .catch((error) => {
          // A concurrent `prune` may have deleted the store, which is no failure.
          if (this.#table.copy.stores.has(name)) throw error;
        });
    }
  }

  #isObsolete(name: string): boolean {
    const record = this.#recordOf(appOfStore(name));
    if (record === undefined || !hasVolumes(record)) return true;
    return name !== record.name && name !== storeName(record);
  }

  /** Returns an application's record, or throws `FORBIDDEN` if the member may not use its store. */
  #authorizedRecord(
    app: string,
    member: { readonly id: NodeId; readonly isTrusted: boolean },
  ): AppRecord {
    const record = this.#recordOf(app);
    if (record === undefined || !isAdmitted(record, member) || !usesStore(record)) {
      throw new ClusterError("FORBIDDEN", `This member runs no program of ${app} with "etcd"`);
    }
    const [, volume] = copiedVolume(record) ?? [];
    // A copy that was removed from the record must not take part in Patroni's elections. Checking
    // its member is enough, because a member gets a new copy only after the programs on its old one
    // have ended.
    if (volume !== undefined && (volume.copies.needsAdoption || !copyOf(volume, member.id))) {
      throw new ClusterError("FORBIDDEN", `This member has no current copy of ${app}`);
    }
    return record;
  }
}

/**
 * Whether an application uses a store. Any of its releases counts, because a member that was down
 * may still run an older one.
 */
function usesStore(record: AppRecord): boolean {
  const releases = [rolloutOf(record)?.pending, ...record.releases];
  return hasVolumes(record) && releases.some((each) => each && usesEtcd(each.application));
}
