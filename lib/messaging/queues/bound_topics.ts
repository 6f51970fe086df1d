import { CALL_TIMEOUT_MS, type Json, type Millis, sleep } from "../../base/core/mod.ts";
import { array, nullable, reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import { isLive } from "../../cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { CLIENT_PREFIX, nameShape, PatternIndex, SYNC_MS } from "../pubsub/fanout/mod.ts";
import type { MemberCalls, SystemServices } from "../../base/rpc/mod.ts";
import { QUEUE_TOPICS, type QueueEngine } from "./protocol/mod.ts";

/** Tells a member that the bindings have changed, with the added patterns; `null` may be any. */
const CHANGED = singleService("muster.queue-topics", { from: "member" }, {
  request: nullable(array(nameShape("pattern"), QUEUE_TOPICS)),
  reply: reply<void>(),
});
/** Asks a member for the patterns that it knows to be bound; `null` if it does not know them. */
const KNOWN = singleService("muster.queue-topics-known", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<string[] | null>(),
});
/** Milliseconds for which a copy is trusted: as long as `announce` waits for a silent member. */
const COPY_MS = SYNC_MS;
/** Milliseconds that events wait for a new copy before the old one has to do: many round trips. */
const PATIENCE_MS = 250;

/** Where a member learns the bindings. */
export interface BindingSources {
  /** Has the current ones. */
  readonly engine: QueueEngine;
  /** The members that may know them when the engine does not answer. */
  readonly membership: MembershipService;
  /** Calls those members. */
  readonly calls: MemberCalls;
  /** False if the engine certainly cannot answer now. */
  mayAnswer(): boolean;
  /** The patterns in this node's replica, if it has one that holds the queues. */
  replicated(): string[] | undefined;
}

/** One request for the current bindings. */
interface Refresh {
  readonly ended: Promise<void>;
  /** When the next one may start. */
  nextAt: Millis;
  /** Events wait for it only once, so that an outage does not slow them down. */
  wasAwaited: boolean;
}

/**
 * This member's cache of the topic patterns that queues are *bound* to: a matching event becomes a
 * job. It lets other events be published without asking the queues' storage (the *engine*), and so
 * without a quorum. In doubt, a topic counts as bound.
 */
export class BoundTopics {
  /** What other members call. */
  readonly services: SystemServices = {
    ...CHANGED.offer((added) => this.#changed(added ?? [">"])),
    ...KNOWN.offer(() => this.#known() ?? null),
  };
  readonly #node: NodeContext;
  readonly #sources: BindingSources;
  /** The engine's last answer, and all that was heard since. Complete only if `#isKnown`. */
  #patterns = new Set<string>();
  #index = new PatternIndex<true>();
  #isKnown = false;
  #changes = 0;
  #confirmedAt: Millis = -Infinity;
  #refresh: Refresh | undefined;
  #learning: Promise<void> | undefined;

  /** Asks nothing until it is used. */
  constructor(node: NodeContext, sources: BindingSources) {
    this.#node = node;
    this.#sources = sources;
  }

  /** Whether a queue is known to be bound. */
  get hasAny(): boolean {
    return this.#patterns.size > 0;
  }

  /** The wait that `learning` has started, if it is still in progress. This starts none. */
  get learned(): Promise<void> | undefined {
    return this.#learning;
  }

  /** The positions of the events that a queue may be bound to. Await `learning` first. */
  positionsIn(events: readonly { topic: string }[]): number[] {
    if (this.#isKnown && !this.hasAny) return [];
    const isBound = (topic: string): boolean =>
      this.#isKnown ? this.#index.match(topic).length > 0 : !topic.startsWith(CLIENT_PREFIX);
    const positions: number[] = [];
    events.forEach(({ topic }, position) => isBound(topic) && positions.push(position));
    return positions;
  }

  /** Resolves when the reachable members know that the bindings have changed. */
  async announce(added: string[]): Promise<void> {
    await this.#askAll(SYNC_MS, (send) => CHANGED.call(added, send));
  }

  /** Gets a first copy ahead of an outage, unless this node's replica can stand in for it. */
  prepare(): void {
    if (this.#known() === undefined) this.#startRefresh();
  }

  /** Refreshes an old copy, and returns what events must await. They resume in order. */
  learning(): Promise<void> | undefined {
    if (this.#learning !== undefined) return this.#learning;
    const ageMs = this.#node.ports.clock.now() - this.#confirmedAt;
    if (ageMs < COPY_MS / 2) return undefined;
    const refresh = this.#startRefresh();
    if (ageMs < COPY_MS || refresh.wasAwaited) return undefined;
    const mayAnswer = this.#sources.mayAnswer();
    if (this.#isKnown && !mayAnswer) return undefined;
    refresh.wasAwaited = mayAnswer;
    this.#learning = this.#learn(mayAnswer ? refresh : undefined);
    void this.#learning.then(() => this.#learning = undefined);
    return this.#learning;
  }

  async #learn(refresh: Refresh | undefined): Promise<void> {
    if (refresh !== undefined) {
      const ended = new AbortController();
      void refresh.ended.then(() => ended.abort());
      await sleep(this.#node.ports.clock, PATIENCE_MS, ended.signal);
    }
    if (this.#isKnown) return;
    const timeoutMs = this.#known() === undefined ? SYNC_MS : PATIENCE_MS;
    const answers = await this.#askAll(timeoutMs, (send) => KNOWN.call(null, send));
    for (const answer of answers) {
      if (answer.status === "rejected" || answer.value === null) continue;
      this.#add(answer.value);
      this.#isKnown = true;
    }
  }

  #startRefresh(): Refresh {
    const { clock } = this.#node.ports;
    if (this.#refresh !== undefined && clock.now() < this.#refresh.nextAt) return this.#refresh;
    // If the engine does not answer, the replica may have a binding whose announcement was lost.
    this.#add(this.#sources.replicated() ?? []);
    const ended = this.#readEngine().then(
      () => void (refresh.nextAt = -Infinity),
      () => void (refresh.nextAt = clock.now() + PATIENCE_MS),
    );
    const refresh: Refresh = { ended, nextAt: Infinity, wasAwaited: false };
    return this.#refresh = refresh;
  }

  async #readEngine(): Promise<void> {
    const { clock } = this.#node.ports;
    const changes = this.#changes;
    const askedAt = clock.now();
    // Publishing no events changes nothing, and returns the bound patterns.
    const { topics = [] } = await this.#sources.engine.execute({ op: "publish", events: [] }, {
      timeoutMs: CALL_TIMEOUT_MS,
    });
    // The answer may be older than a change that was announced meanwhile.
    if (changes === this.#changes) {
      this.#patterns = new Set();
      this.#index = new PatternIndex();
    }
    this.#add(topics);
    this.#isKnown = true;
    this.#confirmedAt = askedAt;
  }

  #changed(added: readonly string[]): void {
    this.#changes++;
    this.#add(added);
    this.#startRefresh();
  }

  #known(): string[] | undefined {
    const replicated = this.#sources.replicated();
    if (!this.#isKnown && replicated === undefined) return undefined;
    return [...new Set([...this.#patterns, ...replicated ?? []])];
  }

  #add(patterns: readonly string[]): void {
    for (const pattern of patterns) {
      if (!this.#patterns.has(pattern)) this.#index.add(pattern, true);
      this.#patterns.add(pattern);
    }
  }

  /** Calls every live member, this one included. */
  #askAll<Reply>(
    timeoutMs: Millis,
    ask: (send: (service: string, body: Json) => Promise<Json>) => Promise<Reply>,
  ): Promise<PromiseSettledResult<Reply>[]> {
    const { membership, calls } = this.#sources;
    const members = membership.members().filter(({ state }) => isLive(state));
    return Promise.allSettled(
      members.map(({ id }) => ask((service, body) => calls.call(id, { service, body, timeoutMs }))),
    );
  }
}
