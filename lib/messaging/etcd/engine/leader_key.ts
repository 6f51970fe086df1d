import {
  ClusterError,
  isAddress,
  isJsonObject,
  isNonEmptyString,
  MachineRunner,
  messageOf,
  type Millis,
  type NodeId,
  otherMaster,
  Signal,
  sleep,
} from "../../../base/core/mod.ts";
import { CallerDeadline, HeldLease, type StateEngine } from "../../../cluster/state/access/mod.ts";
import type { PutEvent } from "../../../cluster/state/store/mod.ts";
import {
  Election,
  type ElectionEffect,
  type ElectionInput,
  type LeaderView,
  type Master,
} from "./election.ts";
import type { KeyNames } from "./key_names.ts";
import { RETRY_MS, TRANSFER_MS } from "./limits.ts";
import { rangeOf } from "./operations.ts";
import type { EtcdRequests } from "./requests.ts";
import { encodeValue, putOf } from "./values.ts";
import type { EtcdWatches } from "./watches.ts";

/** The master's key. Its successor's key shares the prefix, so one watch covers both. */
const MASTER = "master";
const NEXT = "master/next";

/** Options of a `LeaderKey`. */
export interface LeaderKeyOptions {
  /** This member: the value of the key while it leads. */
  readonly self: { readonly id: NodeId; readonly name: string; readonly address: string };
  /** Milliseconds until another member can replace a dead master, which itself gives up earlier. */
  readonly ttlMs: Millis;
}

interface Dependencies {
  readonly names: KeyNames;
  readonly requests: EtcdRequests;
  readonly watches: EtcdWatches;
}

/** Runs an `Election` against etcd. */
export class LeaderKey {
  /** The leader changed, possibly to none. */
  readonly onChange: Signal<[view: LeaderView, previous: LeaderView, reason: string]> =
    new Signal();
  readonly #engine: StateEngine;
  readonly #dependencies: Dependencies;
  readonly #options: LeaderKeyOptions;
  readonly #election: Election;
  readonly #runner: MachineRunner<ElectionInput, ElectionEffect>;
  readonly #over = new AbortController();
  /** The lease of this node's key. */
  #lease: HeldLease | undefined;
  #view: LeaderView = { leader: undefined, term: 0 };
  #hasStarted = false;
  #lastError: string | undefined;
  /** Resolves when the last attempt to revoke a lease has finished. */
  #released: Promise<unknown> = Promise.resolve();

  /** Use `EtcdEngine.leaderKey`. */
  constructor(engine: StateEngine, dependencies: Dependencies, options: LeaderKeyOptions) {
    this.#engine = engine;
    this.#dependencies = dependencies;
    this.#options = options;
    this.#election = new Election(options.self.id);
    const perform = (effect: ElectionEffect) => this.#perform(effect);
    this.#runner = new MachineRunner(engine.clock, this.#election, { type: "tick" }, perform);
  }

  /** This node's view of the leadership. */
  get view(): LeaderView {
    return this.#view;
  }

  /** Whether this node leads right now. Reads the clock, so late timers do not affect it. */
  get isLeading(): boolean {
    return this.#view.leader === this.#options.self.id && this.#lease?.isHeld === true;
  }

  /** The last error in watching the key or campaigning. */
  get lastError(): string | undefined {
    return this.#lastError;
  }

  /** Reads the current master from etcd; `undefined` if there is none. */
  async holder(): Promise<LeaderKeyOptions["self"] | undefined> {
    const { puts } = await this.#read(new CallerDeadline(this.#engine.clock, {}));
    const value = puts.get(MASTER)?.value;
    if (!isJsonObject(value) || !isAddress(value["address"])) return undefined;
    return { id: String(value["id"]), name: String(value["name"]), address: value["address"] };
  }

  /** Starts watching the key and campaigning. */
  start(): void {
    this.#runner.input({ type: "stand" });
    if (this.#hasStarted) return;
    this.#hasStarted = true;
    void this.#follow();
  }

  /** Steps down so that another node can lead at once, and does not campaign until `start`. */
  async resign(): Promise<void> {
    await this.#goInOrder(null, { type: "retire" });
  }

  /**
   * Hands leadership over, and returns the new leader. The other members wait briefly so that `to`,
   * if given, can campaign alone.
   *
   * @throws {ClusterError} `NOT_MASTER` if this node does not lead, `TIMEOUT` if none takes over.
   */
  async transfer(to: NodeId | undefined): Promise<NodeId> {
    const { self } = this.#options;
    if (!this.isLeading) throw otherMaster(this.#view.leader);
    if (to === self.id) return to;
    const { promise, resolve } = Promise.withResolvers<NodeId>();
    const stop = this.onChange.subscribe(({ leader }) => {
      if (leader !== undefined && leader !== self.id) resolve(leader);
    });
    try {
      await this.#goInOrder(to ?? null, { type: "yield" });
      const caller = new CallerDeadline(this.#engine.clock, { timeoutMs: TRANSFER_MS });
      const leader = await caller.wait(promise);
      if (leader !== undefined) return leader;
      throw new ClusterError("TIMEOUT", `No other member took over within ${TRANSFER_MS} ms`);
    } finally {
      stop();
    }
  }

  /** Stops locally. This node's key stays until its lease expires, and blocks others until then. */
  stop(): void {
    this.#runner.stop();
    this.#over.abort();
    this.#lease?.lose(new ClusterError("SHUTTING_DOWN", "This node is leaving the cluster"));
    this.#dependencies.watches.stop();
  }

  #perform(effect: ElectionEffect): void {
    switch (effect.type) {
      case "campaign":
        return void this.#campaign();
      case "release":
        return void this.#release();
      case "tell": {
        const previous = this.#view;
        this.#view = effect.view;
        this.onChange.emit(effect.view, previous, effect.reason);
      }
    }
  }

  /** Announces the successor, then steps down. */
  async #goInOrder(next: NodeId | null, goes: ElectionInput): Promise<void> {
    const lease = this.#lease;
    if (this.isLeading && lease !== undefined) {
      const { names, requests } = this.#dependencies;
      const put = { key: names.key(NEXT), value: encodeValue(next), lease: lease.id };
      const caller = new CallerDeadline(this.#engine.clock, { timeoutMs: lease.ttlMs });
      // Without this key the others would see an expired lease, and all campaign at once.
      await requests.ask("put", put, caller).catch(() => {});
    }
    this.#runner.input(goes);
    await this.#released;
  }

  #release(): void {
    const lease = this.#lease;
    this.#lease = undefined;
    if (lease === undefined) return;
    const revoke = { type: "lease-revoke", lease: lease.id } as const;
    // A lease that is lost locally may still exist in etcd, and keep others from leading.
    this.#released = lease.revoke().then(async (isDone) => {
      if (!isDone) await this.#engine.apply(revoke, { timeoutMs: lease.ttlMs });
    }).catch(() => {});
  }

  /** Gets a lease, and creates the key if it is absent. */
  async #campaign(): Promise<void> {
    const { ttlMs } = this.#options;
    const { signal } = this.#over;
    let lease: HeldLease | undefined;
    try {
      lease = await HeldLease.grant(this.#engine, ttlMs, signal);
      const term = await this.#claim(lease.id);
      // If the node stopped meanwhile, nothing else knows this lease, and it would be renewed.
      signal.throwIfAborted();
      if (term === undefined || !lease.isHeld) {
        await lease.revoke();
        return this.#runner.input({ type: "defeated" });
      }
      const own = this.#lease = lease;
      own.lost.then(() => {
        if (this.#lease === own) this.#runner.input({ type: "lost" });
      });
      this.#runner.input({ type: "elected", term });
    } catch (error) {
      // The key may have been created anyway, and must not be kept alive.
      void lease?.revoke();
      if (signal.aborted || this.#dependencies.requests.isOver) return;
      this.#lastError = messageOf(error);
      await sleep(this.#engine.clock, ttlMs / 10, signal);
      this.#runner.input({ type: "defeated" });
    }
  }

  /** Returns the term if the key is attached to this lease. */
  async #claim(lease: number): Promise<number | undefined> {
    const { names, requests } = this.#dependencies;
    const key = names.key(MASTER);
    const value = encodeValue({ ...this.#options.self });
    const caller = new CallerDeadline(this.#engine.clock, { signal: this.#over.signal });
    const txn = {
      compare: [{ key, result: "EQUAL", target: "VERSION", version: 0 }],
      success: [{ requestPut: { key, value, lease } }],
      failure: [{ requestRange: { key } }],
    } as const;
    const { succeeded, header, responses: [found] } = await requests.ask("txn", txn, caller);
    if (succeeded) return header.revision;
    // An earlier attempt may have succeeded and lost its reply.
    const [kv] = rangeOf(found).kvs;
    return kv?.lease === lease ? kv.createRevision : undefined;
  }

  /** Reports the keys to the election at every revision that changes them. */
  async #follow(): Promise<void> {
    const { signal } = this.#over;
    const { clock } = this.#engine;
    const caller = new CallerDeadline(clock, { signal });
    let blindSince: Millis | undefined;
    while (!signal.aborted) {
      try {
        const keys = await this.#read(caller);
        let { revision } = keys;
        this.#see(keys.puts, revision);
        while (true) {
          blindSince = undefined;
          const about = { op: "watch", prefix: MASTER, fromRevision: revision + 1 } as const;
          const news = await this.#dependencies.watches.answer(about, caller);
          if (!news.ok) break;
          for (const [at, events] of Map.groupBy(news.events, (event) => event.revision)) {
            for (const event of events) {
              if (event.type === "put") keys.puts.set(event.key, event);
              else keys.puts.delete(event.key);
            }
            this.#see(keys.puts, at);
          }
          revision = news.nextRevision - 1;
        }
      } catch (error) {
        if (signal.aborted) return;
        this.#lastError = messageOf(error);
        if (this.#dependencies.requests.isOver) return this.#runner.input({ type: "blind" });
        blindSince ??= clock.now();
        if (clock.now() - blindSince >= this.#options.ttlMs) this.#runner.input({ type: "blind" });
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }

  async #read(caller: CallerDeadline): Promise<{ puts: Map<string, PutEvent>; revision: number }> {
    const { names, requests } = this.#dependencies;
    const { kvs, header } = await requests.ask("range", names.under(MASTER), caller);
    const puts = new Map(kvs.map((kv) => [names.nameOf(kv.key), putOf(names, kv)]));
    return { puts, revision: header.revision };
  }

  #see(puts: ReadonlyMap<string, PutEvent>, revision: number): void {
    const master = puts.get(MASTER);
    this.#runner.input({
      type: "seen",
      revision,
      master: master && masterOf(master),
      next: puts.get(NEXT)?.value as NodeId | null | undefined,
    });
  }
}

/** A malformed value counts as an unknown master until the key is deleted. */
function masterOf({ value, createRevision }: PutEvent): Master {
  const id = isJsonObject(value) && isNonEmptyString(value["id"], 64) ? value["id"] : "";
  return { id, term: createRevision };
}
