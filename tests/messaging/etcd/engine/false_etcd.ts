import { type Clock, type Random, SeededRandom } from "../../../../lib/base/core/mod.ts";
import {
  ETCD_CODES,
  type EtcdCalls,
  type EtcdClient,
  EtcdError,
  type EtcdHeader,
  type EtcdResponseOp,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { checkBytes, refusal } from "./false_checks.ts";
import { FalseClient } from "./false_client.ts";
import { FalseKeys } from "./false_keys.ts";
import { FalseLeases } from "./false_leases.ts";
import { Deliveries, type EtcdFaults, NO_FAULTS } from "./false_network.ts";
import { FalseWatches, type WatchLimits } from "./false_watches.ts";

/** What etcd answers when it has no leader, after how many milliseconds. */
const LEADERLESS_MS = 7_000;
const CLUSTER = "14841639068965178418";
const MEMBER = "10276657743932975437";

/** How a false etcd is made. */
export interface FalseEtcdOptions {
  /** By which leases end and messages travel. */
  readonly clock: Clock;
  /** From which faults are drawn. Default: seed 1. */
  readonly random?: Random;
  /** What happens to requests on their way. Default: nothing, and they take no time. */
  readonly faults?: Partial<EtcdFaults>;
  /** How much a message of a watch holds. Default: as much as etcd's. */
  readonly watchLimits?: Partial<WatchLimits>;
}

/**
 * An etcd in memory, behind the port by which a node speaks with one. It answers as version 3.4
 * does, with its limits, codes and words: `client_compliance.ts` holds both to the same.
 *
 *     FalseClient ── Deliveries: lost, late, doubled ──► FalseEtcd ─┬─ FalseKeys, FalseWatches
 *                                                                  └─ FalseLeases
 */
export class FalseEtcd implements Disposable {
  /** May be changed at any time. */
  faults: EtcdFaults;
  /** Refuses a request before it is looked at, where it gives an error. */
  refuse: (name: keyof EtcdCalls, request: unknown) => EtcdError | undefined = () => undefined;
  /** Whether the answer to a request is lost: it was done all the same. */
  loses: (name: keyof EtcdCalls, request: unknown) => boolean = () => false;
  /** Requests that arrived, and messages on streams. */
  requests = 0;
  /** Streams that its clients have opened until now. */
  opened = 0;
  readonly clock: Clock;
  readonly deliveries: Deliveries;
  readonly #watchLimits: WatchLimits;
  readonly #clients = new Set<FalseClient>();
  readonly #watches = new Set<FalseWatches>();
  #clusterId = CLUSTER;
  #raftTerm = 2;
  #hasLeader = true;
  #isListening = true;
  #keys!: FalseKeys;
  #leases!: FalseLeases;

  constructor({ clock, random = new SeededRandom(1), faults, watchLimits }: FalseEtcdOptions) {
    this.clock = clock;
    this.faults = { ...NO_FAULTS, ...faults };
    this.#watchLimits = { revisions: 1_000, bytes: 1_572_864, ...watchLimits };
    this.deliveries = new Deliveries(clock, random, () => this.faults);
    this.#found();
  }

  /** A client of it; each node has its own. */
  client(): EtcdClient {
    const client = new FalseClient(this);
    this.#clients.add(client);
    return client;
  }

  /** How many streams its clients have open. */
  get openStreams(): number {
    return [...this.#clients].reduce((sum, client) => sum + client.openStreams, 0);
  }

  /** Whether anybody listens. */
  get isListening(): boolean {
    return this.#isListening;
  }

  /** It is killed: connections break, and what was under way is lost. */
  kill(): void {
    this.#isListening = false;
    this.deliveries.clear();
    this.#watches.clear();
    for (const client of this.#clients) client.breakConnections();
  }

  /** It runs again, with what it had. */
  restart(): void {
    this.#isListening = true;
  }

  /** It stops, as by SIGSTOP: whatever comes waits for it. */
  pause(): void {
    this.deliveries.pause();
  }

  /** It goes on, and does what came meanwhile. */
  resume(): void {
    this.deliveries.resume();
  }

  /** Its majority is gone: it answers only what needs none. */
  loseLeader(): void {
    this.#hasLeader = false;
  }

  /** It has a leader, a new one: all leases get their full time again. */
  electLeader(): void {
    this.#hasLeader = true;
    this.#raftTerm++;
    this.#leases.renewAll();
  }

  /** An empty store is in its place: that of another cluster, or of this one, restored. */
  replace(clusterId = this.#clusterId): void {
    this.kill();
    this.#leases.close();
    this.#clusterId = clusterId;
    this.#found();
    this.restart();
  }

  [Symbol.dispose](): void {
    for (const client of this.#clients) client.close();
    this.deliveries.clear();
    this.#leases.close();
  }

  /** Answers a request that arrived. */
  answer<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    answered: (answer: EtcdCalls[Name]["response"] | EtcdError) => void,
  ): void {
    this.requests++;
    const needsLeader = name !== "status" && !(request as { serializable?: boolean }).serializable;
    if (!this.#hasLeader && needsLeader) {
      const ofLeases = name.startsWith("lease");
      const error = ofLeases
        ? new EtcdError(ETCD_CODES.UNKNOWN, "context deadline exceeded")
        : new EtcdError(ETCD_CODES.UNAVAILABLE, "etcdserver: request timed out");
      this.deliveries.later(LEADERLESS_MS, () => answered(error));
      return;
    }
    try {
      const refused = this.refuse(name, request);
      if (refused !== undefined) throw refused;
      checkBytes(request);
      answered(this.#answers[name](request));
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      answered(error);
    }
  }

  /** Serves a stream of watches; whoever it is for says when it ends. */
  watch(tell: ConstructorParameters<typeof FalseWatches>[3]): FalseWatches {
    const watches = new FalseWatches(this.#keys, this.#watchLimits, () => this.#header(), tell);
    this.#watches.add(watches);
    return watches;
  }

  /** Its client heard enough. */
  endWatch(watches: FalseWatches): void {
    this.#watches.delete(watches);
  }

  /** The tokens run out that it gave until now. */
  expireTokens(): void {
    for (const watches of this.#watches) watches.isTokenOld = true;
  }

  /** Says to each watch that asked for it how far it is, as etcd does every ten minutes. */
  notifyProgress(): void {
    for (const watches of this.#watches) watches.notifyProgress();
  }

  /** Keeps a lease alive; nothing is answered without a leader. */
  keepAlive(id: number | string): EtcdCalls["leaseGrant"]["response"] | undefined {
    this.requests++;
    return this.#hasLeader
      ? { header: this.#header(), id, ttl: this.#leases.keepAlive(id) }
      : undefined;
  }

  readonly #answers: {
    [Name in keyof EtcdCalls]: (
      request: EtcdCalls[Name]["request"],
    ) => EtcdCalls[Name]["response"];
  } = {
    range: (request) => this.#single({ requestRange: request }, "responseRange"),
    put: (request) => this.#single({ requestPut: request }, "responsePut"),
    deleteRange: (request) => this.#single({ requestDeleteRange: request }, "responseDeleteRange"),
    txn: (request) => ({ ...this.#keys.txn(request), header: this.#header() }),
    compact: ({ revision }) => {
      this.#keys.compact(revision);
      return { header: this.#header() };
    },
    leaseGrant: (request) => ({ header: this.#header(), ...this.#leases.grant(request) }),
    leaseRevoke: ({ id }) => {
      this.#leases.revoke(id);
      return { header: this.#header() };
    },
    leaseTimeToLive: ({ id, keys }) => ({
      header: this.#header(),
      ...this.#leases.timeToLive(id, keys),
    }),
    authenticate: () => {
      throw refusal("noAuthentication");
    },
    status: () => ({
      header: this.#header(),
      version: "3.4.23",
      leader: this.#hasLeader ? MEMBER : "0",
      raftTerm: this.#raftTerm,
      errors: this.#hasLeader ? [] : ["etcdserver: no leader"],
      raftIndex: 0,
    }),
  };

  #single<Kind extends string, Response>(
    operation: Parameters<FalseKeys["txn"]>[0]["success"] extends
      readonly (infer Operation)[] | undefined ? Operation : never,
    kind: Kind,
  ): Response {
    const [response] = this.#keys.txn({ success: [operation] }).responses;
    const answer = (response as EtcdResponseOp & Record<Kind, Response>)[kind];
    return { ...answer, header: this.#header() };
  }

  #header(): EtcdHeader {
    return {
      clusterId: this.#clusterId,
      memberId: MEMBER,
      revision: this.#keys.revision,
    };
  }

  #found(): void {
    const leases = new FalseLeases(this.clock, (work) => this.deliveries.arrive(work));
    const keys = new FalseKeys(leases);
    leases.onEnd = (names) => keys.expire(names);
    keys.onChange = () => this.#watches.forEach((watches) => watches.catchUp());
    [this.#keys, this.#leases] = [keys, leases];
  }
}
