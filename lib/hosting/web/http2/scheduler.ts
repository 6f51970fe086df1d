import { HTTP2_URGENCY_FRAMES } from "./limits.ts";
import type { Stream } from "./stream.ts";

/** The urgency of a *download* (a long response). Clients can ask for 0, the most urgent, to 7. */
const DOWNLOAD_URGENCY = 8;

/**
 * Orders the streams that have both data and window: the one that is due first goes first.
 *
 * A less urgent stream is due later, but by a fixed number of frames, so none starves. Browsers
 * call a link urgent before they know that it leads to a download. So a priority holds only for the
 * start of a response, and long responses take turns behind the others.
 */
export class Scheduler {
  /** At most `HTTP2_STREAMS` long. */
  readonly #queue: Stream[] = [];
  /** The DATA frames scheduled so far. A stream's `dueFrame` is a time on this clock. */
  #frames = 0;

  /** The streams in the order of their turns. */
  get queue(): readonly Stream[] {
    return this.#queue;
  }

  /** Sets the priority of a stream that is not in the queue. */
  prioritize({ turn }: Stream, urgency: number, isSequential: boolean): void {
    turn.urgency = urgency;
    turn.isSequential = isSequential;
    turn.dueFrame = this.#dueFrame(urgency);
  }

  /** Credits the bytes of one write to all streams that take part in it or wait behind it. */
  countProgress(bytes: number): void {
    for (const { turn } of this.#queue) turn.progressBytes += bytes;
  }

  /** Adds or removes a stream whose data or window has changed. */
  update(stream: Stream): void {
    if (stream.sendableBytes <= 0) return this.remove(stream);
    const { turn } = stream;
    if (turn.isScheduled) return;
    turn.isScheduled = true;
    if (stream.isDownload) this.prioritize(stream, DOWNLOAD_URGENCY, false);
    // A sequential response, which the client can use only whole, keeps the place of its request.
    else if (!turn.isSequential) turn.dueFrame = this.#dueFrame(turn.urgency);
    const queue = this.#queue;
    let at = queue.length;
    for (; at > 0 && overtakes(stream, queue[at - 1] as Stream); at--) {
      queue[at] = queue[at - 1] as Stream;
    }
    queue[at] = stream;
  }

  remove(stream: Stream): void {
    if (!stream.turn.isScheduled) return;
    stream.turn.isScheduled = false;
    this.#queue.splice(this.#queue.indexOf(stream), 1);
  }

  /** Removes the stream whose turn it is. The queue must not be empty. */
  takeNext(): Stream {
    const stream = this.#queue.shift() as Stream;
    stream.turn.isScheduled = false;
    this.#frames++;
    return stream;
  }

  #dueFrame(urgency: number): number {
    return this.#frames + urgency * HTTP2_URGENCY_FRAMES;
  }
}

/** In a tie, sequential responses go first, in the order of requests (RFC 9218, 10). */
function overtakes(stream: Stream, other: Stream): boolean {
  if (stream.turn.dueFrame !== other.turn.dueFrame) {
    return stream.turn.dueFrame < other.turn.dueFrame;
  }
  return stream.turn.isSequential && (!other.turn.isSequential || stream.id < other.id);
}
