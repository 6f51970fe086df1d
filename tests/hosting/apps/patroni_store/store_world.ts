import { STORE_SERVICE } from "../../../../lib/hosting/apps/patroni_store/mod.ts";
import { AppStores } from "../../../../lib/hosting/apps/patroni_store/master/mod.ts";
import {
  AppStoreTable,
  type StoreCommand,
} from "../../../../lib/hosting/apps/patroni_store/mod.ts";
import type { AppRecord } from "../../../../lib/hosting/apps/records.ts";
import {
  ClusterError,
  type Json,
  type NodeId,
  SeededRandom,
} from "../../../../lib/base/core/mod.ts";
import { CommandError } from "../../../../lib/cluster/state/store/mod.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const RECORD = {
  volumes: { data: {} },
  approved: [],
  rollouts: [],
  releases: [{ application: { programs: { patroni: { etcd: true } } } }],
} as unknown as AppRecord;

/**
 * A test fixture: the master's etcd-compatible stores for the applications `db` and `other`. A
 * table in memory replaces the replicated state, and the clock is manual.
 */
export class StoreWorld {
  readonly clock = new ManualClock();
  readonly table = new AppStoreTable();
  readonly records = new Map(["db", "other"].map((name) => [name, { ...RECORD, name }]));
  /** The member that sends the requests. `isTrusted` means that it may vote. */
  readonly member = { id: "member" as NodeId, isTrusted: true };
  hasQuorum = true;
  /** While this is an array, writes time out and are collected in it, for a test to apply late. */
  inDoubt: StoreCommand[] | undefined;
  stores!: AppStores;
  readonly #random = new SeededRandom(1);
  #term = new AbortController();

  constructor() {
    this.elect();
  }

  /** Simulates an election: the table stays, and what the master had only in memory is lost. */
  elect(): void {
    this.#term.abort();
    this.#term = new AbortController();
    const table = {
      copy: this.table,
      read: () =>
        this.hasQuorum
          ? Promise.resolve(this.table)
          : Promise.reject(new ClusterError("NO_QUORUM", "No quorum")),
      propose: (command: StoreCommand) => Promise.try(() => this.#commit(command)),
    };
    const ports = { clock: this.clock, random: this.#random };
    this.stores = new AppStores(ports, table, (app) => this.records.get(app), this.#term.signal);
  }

  /**
   * Sends a request to the store of `db`. Returns the response, or the refusal with its `status`.
   */
  async ask(
    method: string,
    request: Json,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<ReturnType<typeof JSON.parse>> {
    const call = STORE_SERVICE.parse({ app: "db", method, request });
    const reply = await this.stores.serve(this.member, call, signal);
    return JSON.parse(JSON.stringify("response" in reply ? reply.response : reply));
  }

  /** Advances the clock timer by timer, and lets pending promises settle after each. */
  async pass(ms: number): Promise<void> {
    for (const end = this.clock.time + ms; this.clock.time < end;) {
      this.clock.advance(Math.min(end, ...this.clock.due));
      await new Promise((resolve) => setTimeout(resolve));
    }
  }

  #commit(command: StoreCommand): void {
    if (this.inDoubt !== undefined) {
      this.inDoubt.push(command);
      throw new ClusterError("TIMEOUT", "In doubt");
    }
    const result = this.table.apply(JSON.parse(JSON.stringify(command)));
    if (result instanceof CommandError) throw new ClusterError("COMPARE_FAILED", "Changed");
  }
}
