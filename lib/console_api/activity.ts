import { describeEvent, MemberNames } from "../messaging/client/events/mod.ts";
import type { Clock } from "../base/core/mod.ts";
import { type NodeEvent, quotesApplication, withoutProducerIds } from "../base/wire/mod.ts";
import { BulkActions } from "./action_log.ts";
import type { LiveFeeds } from "./live_feeds.ts";

/** Turns a node's events into the entries of the console's activity list. */
export class Activity {
  /** The names that entries use for members. */
  readonly names: MemberNames = new MemberNames();
  readonly #clock: Clock;
  readonly #feeds: LiveFeeds;
  readonly #bulkActions = new BulkActions();

  constructor(clock: Clock, feeds: LiveFeeds) {
    this.#clock = clock;
    this.#feeds = feeds;
  }

  /** Adds an event to the list, after redacting the details that not every viewer may see. */
  emit(event: NodeEvent): void {
    // Program output is unbounded, and available through `muster logs`.
    if (event.event === "line") return;
    // An application's error may contain private data, and reading this list needs only the `see`
    // permission.
    if (quotesApplication(event)) {
      event = { ...event, message: "A handler failed: see this node's log" } as NodeEvent;
    }
    // List a bulk action once: purging a million jobs would push all other events out of the
    // buffer.
    if (this.#bulkActions.continues(event, this.#clock.now())) return;
    // A job id that the job's producer chose may contain private data too.
    event = withoutProducerIds(event);
    const { event: name, ...rest } = event;
    const time = new Date(this.#clock.wallTime()).toISOString();
    const { text } = describeEvent({ ...event }, this.names);
    this.#feeds.happened({ event: name, time, ...rest, text });
  }
}
