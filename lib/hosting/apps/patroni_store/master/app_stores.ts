import {
  ClusterError,
  type Json,
  type NodeId,
  onAbort,
  type Ports,
} from "../../../../base/core/mod.ts";
import { integer, object, oneOf, shape, string } from "../../../../base/core/shapes/mod.ts";
import { copiedVolume, copyOf, storeName } from "../../copies/mod.ts";
import { usesEtcd } from "../../config/mod.ts";
import { type AppRecord, hasVolumes, isAdmitted, rolloutOf } from "../../records.ts";
import { APP_STORE_POLL_MS } from "../limits.ts";
import { appOfStore, STORE_METHODS, type StoreCall, StoreError, type StoreReply } from "../mod.ts";
import { OpenStore, type StoreTable } from "./open_store.ts";
import { parse } from "./requests.ts";

const CALL = object({
  app: string,
  method: oneOf(...STORE_METHODS),
  request: shape<Json>({}, () => {}),
}, { waitMs: integer(0, APP_STORE_POLL_MS) });

/** The stores of all applications, while this node is the master. */
export class AppStores {
  readonly #ports: Pick<Ports, "clock" | "random">;
  readonly #table: StoreTable;
  readonly #recordOf: (app: string) => AppRecord | undefined;
  readonly #over: AbortSignal;
  readonly #open = new Map<string, OpenStore>();
  #isCurrent = false;

  /** Works until `over` aborts. */
  constructor(
    ports: Pick<Ports, "clock" | "random">,
    table: StoreTable,
    recordOf: (app: string) => AppRecord | undefined,
    over: AbortSignal,
  ) {
    this.#ports = ports;
    this.#table = table;
    this.#recordOf = recordOf;
    this.#over = over;
    onAbort(over, () => this.#open.forEach((store) => store.close()));
  }

  /** Serves a call of a member's gateway. It throws if the store is unavailable. */
  async serve(
    member: { readonly id: NodeId; readonly isTrusted: boolean },
    body: Json,
    signal: AbortSignal,
  ): Promise<StoreReply> {
    const call: StoreCall = parse(CALL, body);
    const { app } = call;
    // A new master's copy of the records may lack the latest generation.
    if (!this.#isCurrent) await this.#table.read();
    this.#isCurrent = true;
    if (this.#over.aborted) throw new ClusterError("NOT_MASTER", "The master has changed");
    const record = this.#recordOf(app);
    if (record === undefined || !isAdmitted(record, member) || !isInUse(record)) {
      throw new ClusterError("FORBIDDEN", `This member runs no program of ${app} with "etcd"`);
    }
    const [, volume] = copiedVolume(record) ?? [];
    // A member gets a new copy only after the programs on its old one have ended.
    if (volume !== undefined && (volume.copies.needsAdoption || !copyOf(volume, member.id))) {
      throw new ClusterError("FORBIDDEN", `This member has no current copy of ${app}`);
    }
    const name = storeName(record);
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

  /** Deletes the stores whose keys describe deleted volumes, or an earlier generation. */
  async prune(): Promise<void> {
    for (const app of new Set([...this.#table.copy.stores.keys(), ...this.#open.keys()])) {
      const record = this.#recordOf(appOfStore(app));
      const isKept = record && hasVolumes(record) && [record.name, storeName(record)].includes(app);
      if (this.#over.aborted || isKept) continue;
      this.#open.get(app)?.close();
      this.#open.delete(app);
      const { version } = this.#table.copy.of(app);
      if (version === 0) continue;
      await this.#table.propose({ type: "appstores-write", app, version, change: null })
        .catch((error) => {
          // A concurrent call may have deleted it.
          if (this.#table.copy.stores.has(app)) throw error;
        });
    }
  }
}

/** Any release counts, because a member that was away may still run an older one. */
function isInUse(record: AppRecord): boolean {
  const releases = [rolloutOf(record)?.pending, ...record.releases];
  return hasVolumes(record) && releases.some((each) => each && usesEtcd(each.application));
}
