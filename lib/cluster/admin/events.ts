import { checkCallback, EVENTS_WAITING } from "../../base/core/mod.ts";
import type { EventListener, EventSink, NodeEvent } from "../../base/wire/mod.ts";

/** Delivers a node's events to its listeners. */
export class Events implements EventSink {
  readonly #listeners = new Set<EventListener>();
  #isOver = false;

  /** Adds a listener, and returns the function that removes it. */
  listen(listener: EventListener): () => void {
    checkCallback("listener", listener);
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Calls all listeners. Nothing is emitted after `stopped`. */
  emit(event: NodeEvent): void {
    if (this.#isOver) return;
    this.#isOver = event.event === "stopped";
    for (const listener of this.#listeners) {
      try {
        listener(event);
      } catch (error) {
        // Rethrow it as an uncaught error, so that a faulty listener cannot break the protocols.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }

  /** Yields future events, until the loop ends or the node has stopped. */
  stream(): AsyncGenerator<NodeEvent, void, void> {
    const waiting: NodeEvent[] = [];
    const signal: { wake?: () => void } = {};
    let dropped = 0;
    const remove = this.listen((event) => {
      if (waiting.length >= EVENTS_WAITING) {
        waiting.shift();
        dropped++;
      }
      waiting.push(event);
      signal.wake?.();
    });
    const isOver = () => this.#isOver && waiting.length === 0;
    const takeDropped = () => {
      const count = dropped;
      dropped = 0;
      return count;
    };
    const generator = follow(waiting, signal, isOver, takeDropped);
    // An unstarted generator would skip a `finally`, so unsubscribe in `return`.
    const end = generator.return.bind(generator);
    generator.return = (value) => {
      remove();
      return end(value);
    };
    return generator;
  }
}

async function* follow(
  waiting: NodeEvent[],
  signal: { wake?: () => void },
  isOver: () => boolean,
  takeDropped: () => number,
): AsyncGenerator<NodeEvent, void, void> {
  while (!isOver()) {
    const dropped = takeDropped();
    if (dropped > 0) {
      const message = `${dropped} events were dropped: they were not read in time`;
      yield { event: "warning", code: "OVERLOADED", message };
    }
    const event = waiting.shift();
    if (event === undefined) await new Promise<void>((resolve) => signal.wake = resolve);
    else yield event;
  }
}
