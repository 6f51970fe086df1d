import {
  ClusterError,
  isAddress,
  isJsonObject,
  isNonEmptyString,
  MachineRunner,
  messageOf,
  type Millis,
  type NodeId,
  Signal,
  sleep,
} from "../../core/mod.ts";
import { CallerDeadline, HeldLease, type StateEngine } from "../../state/access/mod.ts";
import type { PutEvent } from "../../state/store/mod.ts";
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

/** The key of who leads; whom a master names when it goes is below it. */
const MASTER = "master";
const NEXT = "master/next";

/** Who stands, and how. */
export interface LeaderKeyOptions {
  /** This member, as the key in etcd shows it to people. */
  readonly self: { readonly id: NodeId; readonly name: string; readonly address: string };
  /**
   * Milliseconds until another may lead when this one is dead. A master counts less for itself, and
   * goes in time.
   */
  readonly ttlMs: Millis;
}

/** What it needs of its engine. */
interface Ground {
  readonly names: KeyNames;
  readonly requests: EtcdRequests;
  readonly watches: EtcdWatches;
}

/** Who leads the cluster, where etcd keeps the state: see `Election` for how that is decided. */
export class LeaderKey {
  /** Another leads than before, or nobody does, and why. */
  readonly onChange: Signal<[view: LeaderView, previous: LeaderView, reason: string]> =
    new Signal();
  readonly #engine: StateEngine;
  readonly #ground: Ground;
  readonly #options: LeaderKeyOptions;
  readonly #election: Election;
  readonly #runner: MachineRunner<ElectionInput, ElectionEffect>;
  readonly #over = new AbortController();
  /** The lease of the key that this node put. */
  #lease: HeldLease | undefined;
  #view: LeaderView = { leader: undefined, term: 0 };
  #hasStarted = false;
  #lastError: string | undefined;
  /** Resolves when the lease that was given up last is, as far as etcd has answered. */
  #released: Promise<unknown> = Promise.resolve();

  /** Made by `EtcdEngine.leaderKey`. */
  constructor(engine: StateEngine, ground: Ground, options: LeaderKeyOptions) {
    this.#engine = engine;
    this.#ground = ground;
    this.#options = options;
    this.#election = new Election(options.self.id);
    const perform = (effect: ElectionEffect) => this.#perform(effect);
    this.#runner = new MachineRunner(engine.clock, this.#election, { type: "tick" }, perform);
  }

  /** Who leads, as far as this node knows. */
  get view(): LeaderView {
    return this.#view;
  }

  /** Whether this node leads at this very moment, also when timers are late. */
  get isLeading(): boolean {
    return this.#view.leader === this.#options.self.id && this.#lease?.isHeld === true;
  }

  /** Why it could not follow who leads, or stand, the last time that it could not. */
  get lastError(): string | undefined {
    return this.#lastError;
  }

  /** Whose the key is at present, as its value says; `undefined`: nobody leads. */
  async holder(): Promise<LeaderKeyOptions["self"] | undefined> {
    const { puts } = await this.#read(new CallerDeadline(this.#engine.clock, {}));
    const value = puts.get(MASTER)?.value;
    if (!isJsonObject(value) || !isAddress(value["address"])) return undefined;
    return { id: String(value["id"]), name: String(value["name"]), address: value["address"] };
  }

  /** Follows who leads, and stands for it from now on. */
  start(): void {
    this.#runner.input({ type: "stand" });
    if (this.#hasStarted) return;
    this.#hasStarted = true;
    void this.#follow();
  }

  /**
   * Gives up leadership, so that another node can lead at once: this one leaves. `start` has it
   * stand again.
   */
  async resign(): Promise<void> {
    await this.#goInOrder(null, { type: "retire" });
  }

  /**
   * Hands leadership over. The others let the one that is named stand alone for a moment.
   *
   * @param to who is to lead; `undefined`: the first that comes.
   * @returns who leads then.
   * @throws {ClusterError} `NOT_MASTER` when this node does not lead, `TIMEOUT` when nobody does in
   * time.
   */
  async transfer(to: NodeId | undefined): Promise<NodeId> {
    const { self } = this.#options;
    if (!this.isLeading) {
      throw new ClusterError("NOT_MASTER", "Another member is the master", {
        details: { leader: this.#view.leader ?? null },
      });
    }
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

  /** Ends it here. A key that this node put ends with its lease: others lead no sooner. */
  stop(): void {
    this.#runner.stop();
    this.#over.abort();
    this.#lease?.lose(new ClusterError("SHUTTING_DOWN", "This node is leaving the cluster"));
    this.#ground.watches.stop();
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

  /** Says that it goes, and to whom, and then does. */
  async #goInOrder(next: NodeId | null, goes: ElectionInput): Promise<void> {
    const lease = this.#lease;
    if (this.isLeading && lease !== undefined) {
      const { names, requests } = this.#ground;
      const put = { key: names.key(NEXT), value: encodeValue(next), lease: lease.id };
      const caller = new CallerDeadline(this.#engine.clock, { timeoutMs: lease.ttlMs });
      // Without this the others take it for a lease that ended, and all stand at once.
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
    // Also one that counts as lost here may live on in etcd, and keep others from leading.
    this.#released = lease.revoke().then(async (isDone) => {
      if (!isDone) await this.#engine.apply(revoke, { timeoutMs: lease.ttlMs });
    }).catch(() => {});
  }

  /** Gets a lease, and puts the key if there is none. */
  async #campaign(): Promise<void> {
    const { ttlMs } = this.#options;
    const { signal } = this.#over;
    let lease: HeldLease | undefined;
    try {
      lease = await HeldLease.grant(this.#engine, ttlMs, signal);
      const term = await this.#claim(lease.id);
      // A node that has stopped meanwhile knows nothing of this lease, and would leave it alive.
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
      // The key may have been put all the same: it must not be kept alive.
      void lease?.revoke();
      if (signal.aborted || this.#ground.requests.isOver) return;
      this.#lastError = messageOf(error);
      await sleep(this.#engine.clock, ttlMs / 10, signal);
      this.#runner.input({ type: "defeated" });
    }
  }

  /** @returns the term, if the key is this lease's. */
  async #claim(lease: number): Promise<number | undefined> {
    const { names, requests } = this.#ground;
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
    // The answer to an earlier try may be lost.
    const [kv] = rangeOf(found).kvs;
    return kv?.lease === lease ? kv.createRevision : undefined;
  }

  /** Tells the election how the keys stand, at every revision that changes them. */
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
          const news = await this.#ground.watches.answer(about, caller);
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
        if (this.#ground.requests.isOver) return this.#runner.input({ type: "blind" });
        blindSince ??= clock.now();
        if (clock.now() - blindSince >= this.#options.ttlMs) this.#runner.input({ type: "blind" });
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }

  async #read(caller: CallerDeadline): Promise<{ puts: Map<string, PutEvent>; revision: number }> {
    const { names, requests } = this.#ground;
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

/** What somebody wrote there by hand is a master of no member, until it is deleted. */
function masterOf({ value, createRevision }: PutEvent): Master {
  const id = isJsonObject(value) && isNonEmptyString(value["id"], 64) ? value["id"] : "";
  return { id, term: createRevision };
}
