import { BodyQueue } from "./body_queue.ts";
import { DEFAULT_URGENCY } from "./fields.ts";
import { HTTP2_RECEIVE_WINDOW_BYTES } from "./limits.ts";

/** The state of an open stream. It closes when both directions have ended, or at a reset. */
export class Stream {
  readonly id: number;

  /**
   * What the peer sends next. The rest of an `oversized` message is discarded until it ends. A
   * `malformed` one never ends, so its stream cannot close as if all were well.
   */
  incoming: "head" | "body" | "oversized" | "malformed" | "ended" = "head";
  /** What remains of the peer's `content-length`. */
  expectedBytes: number | undefined;
  /** Whether we sent HEAD, whose response has a length but no body. */
  isHeadRequest = false;
  receiveWindow = HTTP2_RECEIVE_WINDOW_BYTES;
  /** Consumed bytes that no WINDOW_UPDATE has returned yet. */
  creditBytes = 0;

  /** What we send next. It is `ending` until the driver has taken END_STREAM. */
  outgoing: "head" | "body" | "ending" | "ended" = "head";
  readonly body: BodyQueue = new BodyQueue();
  trailers: readonly string[] | undefined;
  /** Negative if the peer has shrunk it below what is in flight (RFC 9113, 6.9.2). */
  sendWindow: number;
  /** From 0, the most urgent, to 7. */
  urgency = DEFAULT_URGENCY;
  /** Whether the client has said that it can use only the whole response, as of a script. */
  isSequential = false;
  /** Bytes of any stream's DATA that were written while this one was scheduled. */
  progressBytes = 0;
  /** Whether it is in the `Scheduler`'s queue. */
  isScheduled = false;
  /** Whether the driver waits for `writable`. */
  isBlocked = false;
  /** The position in the output of our last HEADERS or DATA, which can carry END_STREAM. */
  lastFrameStart = -1;
  /** The position after that frame, and after its CONTINUATION frames. */
  lastFrameEnd = -1;

  constructor(id: number, sendWindow: number) {
    this.id = id;
    this.sendWindow = sendWindow;
  }
}
