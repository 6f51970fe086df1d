import {
  CALL_TIMEOUT_MS,
  ClusterError,
  isInDoubt,
  type Millis,
  OUTCOME_UNKNOWN,
  RateLimit,
} from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import { isLive } from "../../cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { Publication } from "../pubsub/client/mod.ts";
import {
  BACKLOG_CHARACTERS,
  type EncodedEvent,
  EVENT_BATCH_BYTES,
  Fifo,
  LOSS_WARNING_MS,
  PatternIndex,
  SYNC_MS,
} from "../pubsub/fanout/mod.ts";
import type { EventStore } from "../pubsub/mod.ts";
import type { MemberCalls, SystemServices } from "../../base/rpc/mod.ts";
import { BATCH_JOBS, type QueueEngine, type QueueReply } from "./protocol/mod.ts";

/** The system service that tells a member that the bound topics have changed. */
const CHANGED = singleService("muster.queue-topics", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<void>(),
});
/** Milliseconds for which a member trusts its copy of them, in case it missed that call. */
const COPY_MS = 5_000;

/**
 * Passes events to the queues bound to their topics. The engine does the matching; the copy
 * of the patterns here only spares it the events that nobody waits for and no queue wants.
 */
export class TopicBindings implements EventStore {
  /** What other members call. */
  readonly services: SystemServices = CHANGED.offer(() => void (this.#freshUntil = -Infinity));
  lost = 0;
  readonly #node: NodeContext;
  readonly #engine: QueueEngine;
  readonly #warnings = new RateLimit(1, LOSS_WARNING_MS);
  readonly #waiting = new Fifo<Publication & { bytes: number }>();
  /** The last of those, which more events may join. */
  #open: Publication & { bytes: number } | undefined;
  #bytes = 0;
  #storing: Promise<void> | undefined;
  #bound = indexOf([">"]);
  #freshUntil: Millis = -Infinity;

  /** Asks nothing until an event is published. */
  constructor(node: NodeContext, engine: QueueEngine) {
    this.#node = node;
    this.#engine = engine;
  }

  /** Resolves when the reachable members know that a binding has changed. */
  async announce(membership: MembershipService, calls: MemberCalls): Promise<void> {
    const members = membership.members().filter(({ state }) => isLive(state));
    await Promise.allSettled(
      members.map(({ id }) =>
        CHANGED.call(null, (service, body) => calls.call(id, { service, body, timeoutMs: SYNC_MS }))
      ),
    );
  }

  async store(publication: Publication): Promise<number> {
    const { jobs, stored, error } = await this.#storeInParts(publication);
    if (error === undefined) return jobs;
    if (stored === 0) throw error;
    // A publisher that does not read `stored` must not conclude that nothing was.
    const details = { ...error.details, ...OUTCOME_UNKNOWN.details, stored };
    throw ClusterError.from({
      ...error.toJSON(),
      details: isInDoubt(error)
        ? details
        : { ...details, refused: publication.events.length - stored },
    });
  }

  storeLater(publication: Publication): void {
    const isKnown = this.#storing === undefined && this.#isFresh;
    const events = isKnown ? this.#wanted(publication.events) : publication.events;
    if (events.length === 0) return;
    if (this.#bytes >= BACKLOG_CHARACTERS) {
      const error = new ClusterError("OVERLOADED", "they are published too fast");
      return this.#lose(this.#wanted(events), error);
    }
    const { principal, traceparent } = publication;
    for (const event of events) {
      let open = this.#open;
      if (
        open === undefined || open.principal !== principal || open.traceparent !== traceparent ||
        open.events.length >= BATCH_JOBS || open.bytes >= EVENT_BATCH_BYTES
      ) {
        open = this.#open = {
          ...publication,
          timeoutMs: CALL_TIMEOUT_MS,
          events: [],
          bytes: 0,
        };
        this.#waiting.push(open);
      }
      open.events.push(event);
      open.bytes += event.bytes;
      this.#bytes += event.bytes;
    }
    this.#storing ??= this.#storeAll();
  }

  async emptied(): Promise<void> {
    await this.#storing;
  }

  get #isFresh(): boolean {
    return this.#node.ports.clock.now() < this.#freshUntil;
  }

  #wanted(events: readonly EncodedEvent[]): EncodedEvent[] {
    const bound = this.#bound;
    return bound === undefined ? [] : events.filter(({ topic }) => bound.match(topic).length > 0);
  }

  async #storeAll(): Promise<void> {
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (next === this.#open) this.#open = undefined;
      if (!this.#isFresh) await this.#refresh();
      await this.#storeOrCount({ ...next, events: this.#wanted(next.events) });
      this.#bytes -= next.bytes;
    }
    this.#storing = undefined;
  }

  async #storeOrCount(publication: Publication): Promise<void> {
    if (publication.events.length === 0) return;
    const { stored, error } = await this.#storeInParts(publication);
    if (error === undefined) return;
    const events = publication.events.slice(stored);
    const byTopic = Map.groupBy(events, ({ topic }) => topic);
    if (error.code !== "QUEUE_FULL" || byTopic.size === 1) return this.#lose(events, error);
    // A full queue must not cost the events on topics that it is not bound to. That holds even in
    // doubt, as after every failover, at the small risk that the lost attempt stores them too.
    await Promise.all(
      byTopic.values().map((events) => this.#storeOrCount({ ...publication, events })),
    );
  }

  /** Stores events in order, in smaller parts if need be, up to the first that fails alone. */
  async #storeInParts(
    publication: Publication,
  ): Promise<{ jobs: number; stored: number; error?: ClusterError }> {
    const { clock } = this.#node.ports;
    const { events: all, isAwaited } = publication;
    const giveUpAt = clock.now() + publication.timeoutMs;
    let [jobs, stored, size] = [0, 0, all.length];
    do {
      const events = all.slice(stored, stored + size);
      const timeoutMs = isAwaited ? Math.max(1, giveUpAt - clock.now()) : publication.timeoutMs;
      try {
        jobs += (await this.#request({ ...publication, events, timeoutMs })).jobs;
        stored += events.length;
      } catch (thrown) {
        const error = ClusterError.from(thrown);
        if (events.length <= 1 || !lacksRoom(error)) return { jobs, stored, error };
        size = Math.ceil(events.length / 2);
      }
    } while (stored < all.length);
    return { jobs, stored };
  }

  async #refresh(): Promise<void> {
    const { clock } = this.#node.ports;
    // A change that is announced during the request resets this.
    this.#freshUntil = Infinity;
    const request = { events: [], isAwaited: false, timeoutMs: CALL_TIMEOUT_MS };
    try {
      this.#bound = indexOf((await this.#request(request)).topics ?? []);
    } catch {
      // The last copy has to do.
    }
    this.#freshUntil = Math.min(this.#freshUntil, clock.now() + COPY_MS);
  }

  async #request({ events: encoded, ...caller }: Publication): Promise<QueueReply<"publish">> {
    const events = encoded.map(({ topic, text }) => ({ topic, body: JSON.parse(text) }));
    const requestId = this.#node.ports.ids.next();
    return await this.#engine.execute({ op: "publish", events, requestId }, caller);
  }

  #lose(events: readonly EncodedEvent[], { code, message: reason }: ClusterError): void {
    const [first] = events;
    this.lost += events.length;
    if (first === undefined || !this.#warnings.take(this.#node.ports.clock.now())) return;
    const message = `Any queues bound to "${first.topic}" are losing events: ${reason}`;
    this.#node.events.emit({ event: "warning", code, message });
  }
}

/**
 * Whether to resend the events in parts, under new request ids. `TOO_LARGE` counts even in doubt:
 * the lost attempt was too large as well, unless a binding was added meanwhile.
 */
function lacksRoom(error: ClusterError): boolean {
  const { code } = error;
  return code === "TOO_LARGE" || (["QUEUE_FULL", "NO_SPACE"].includes(code) && !isInDoubt(error));
}

function indexOf(patterns: readonly string[]): PatternIndex<true> | undefined {
  const index = new PatternIndex<true>();
  for (const pattern of patterns) index.add(pattern, true);
  return patterns.length > 0 ? index : undefined;
}
