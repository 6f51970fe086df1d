import type { Stream } from "./stream.ts";

/** Orders the streams that have both data and window. They take turns, unless one `overtakes`. */
export class Scheduler {
  /** At most `HTTP2_STREAMS` long. */
  readonly #queue: Stream[] = [];

  get isEmpty(): boolean {
    return this.#queue.length === 0;
  }

  /** The streams in the order of their turns. */
  get queue(): readonly Stream[] {
    return this.#queue;
  }

  /** Adds or removes a stream whose data or window has changed. */
  update(stream: Stream): void {
    if (stream.body.length === 0 || stream.sendWindow <= 0) return this.remove(stream);
    if (stream.isScheduled) return;
    stream.isScheduled = true;
    const queue = this.#queue;
    let at = queue.length;
    for (; at > 0 && overtakes(stream, queue[at - 1] as Stream); at--) {
      queue[at] = queue[at - 1] as Stream;
    }
    queue[at] = stream;
  }

  remove(stream: Stream): void {
    if (!stream.isScheduled) return;
    stream.isScheduled = false;
    this.#queue.splice(this.#queue.indexOf(stream), 1);
  }

  /** Removes the stream whose turn it is. The queue must not be empty. */
  takeNext(): Stream {
    const stream = this.#queue.shift() as Stream;
    stream.isScheduled = false;
    return stream;
  }
}

/** Within an urgency, sequential responses go first, in the order of requests (RFC 9218, 10). */
function overtakes(stream: Stream, other: Stream): boolean {
  if (stream.urgency !== other.urgency) return stream.urgency < other.urgency;
  return stream.isSequential && (!other.isSequential || stream.id < other.id);
}
