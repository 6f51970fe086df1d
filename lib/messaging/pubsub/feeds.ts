import { EncodedJson, type Json, type RequestYielder } from "../../base/core/mod.ts";
import { chunkOf, MIN_CHUNK_BYTES, type Pipe } from "../../base/streams/mod.ts";
import type { Feed } from "./client/mod.ts";
import { Batch } from "./fanout/mod.ts";
import type { Subscriber } from "./subscribers.ts";

/** Feeds a subscriber in this process, until `signal` is aborted. */
export function localFeed(
  subscriber: Subscriber,
  yielder: RequestYielder,
  signal: AbortSignal,
): Feed {
  const { backlog } = subscriber;
  let taken = 0;
  const next: Feed["next"] = async () => {
    while (true) {
      // The abort has emptied the backlog, so only the number of its events is left.
      const dropped = signal.aborted ? backlog.accepted + backlog.lost - taken : 0;
      if (dropped === 0) signal.throwIfAborted();
      const item = dropped > 0 ? { lost: dropped } : subscriber.take();
      if (item !== undefined) {
        taken += item instanceof Batch ? item.count : item.lost ?? 0;
        return item instanceof Batch ? item.decode() : [item];
      }
      await new Promise<void>((resolve) => subscriber.wake = resolve);
      subscriber.wake = undefined;
    }
  };
  // Handlers that publish to each other would otherwise starve the event loop.
  return { pattern: subscriber.interest[1], next: () => yielder.take(next) };
}

/** Feeds a client or a worker over its stream, as far as that has credit. */
export function streamFeed(subscriber: Subscriber, pipe: Pipe): void {
  const { output } = pipe;
  const pump = (): void => {
    while (output.hasCredit && pipe.closedBy === undefined) {
      const item = subscriber.take();
      if (item === undefined) return;
      if (item instanceof Batch) {
        const { text, bytes } = item;
        const body = new EncodedJson(text) as unknown as Json;
        output.push({ body, text, bytes: Math.max(MIN_CHUNK_BYTES, bytes) });
      } else output.push(chunkOf([item]));
    }
  };
  output.push(chunkOf({ subscribed: subscriber.interest[1] }));
  subscriber.wake = output.onCredit = pump;
  pump();
}
