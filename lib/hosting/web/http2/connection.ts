import { HTTP2_STREAMS } from "../limits.ts";
import { DownloadLimit } from "./download_limit.ts";
import { FrameWriter } from "./frame_writer.ts";
import { ConnectionError, DEFAULT_WINDOW_BYTES, ERROR_CODES, FRAME } from "./frames.ts";
import { HpackEncoder } from "./hpack_encoder.ts";
import type { Http2Event } from "./interface.ts";
import { HTTP2_REQUEST_WINDOW_BYTES, HTTP2_RESPONSE_WINDOW_BYTES } from "./limits.ts";
import { Scheduler } from "./scheduler.ts";
import { Stream } from "./stream.ts";

/** The state that both directions share, and how streams and the connection open and close. */
export class Connection {
  readonly isServer: boolean;
  readonly streams: Map<number, Stream> = new Map();
  readonly writer: FrameWriter = new FrameWriter();
  readonly encoder: HpackEncoder = new HpackEncoder(this.writer);
  readonly scheduler: Scheduler = new Scheduler();
  readonly downloads: DownloadLimit;
  events: Http2Event[] = [];
  /** The client's newest stream. Without server push, all IDs are odd. */
  lastStream = -1;
  /** The limit on open streams. A server can lower it for us. */
  maxStreams = HTTP2_STREAMS;
  sendWindow = DEFAULT_WINDOW_BYTES;
  /** The send window of a new stream. */
  initialWindow = DEFAULT_WINDOW_BYTES;
  /** Bytes of received DATA that no WINDOW_UPDATE has returned yet. */
  creditBytes = 0;
  /** Whether either side has sent GOAWAY. */
  #isClosing = false;
  /** The last stream in our GOAWAY, which a second one must not raise (RFC 9113, 6.8). */
  #lastAccepted: number | undefined;
  #highestReset = 0;

  constructor(isServer: boolean, now: () => number) {
    this.isServer = isServer;
    this.downloads = new DownloadLimit(now);
  }

  get acceptsStreams(): boolean {
    return !this.#isClosing && this.streams.size < this.maxStreams;
  }

  get isFinished(): boolean {
    return this.#isClosing && this.streams.size === 0;
  }

  open(id: number, isHeadRequest = false): Stream {
    const receiveWindow = this.isServer ? HTTP2_REQUEST_WINDOW_BYTES : HTTP2_RESPONSE_WINDOW_BYTES;
    const stream = new Stream(id, receiveWindow, this.initialWindow, isHeadRequest);
    this.streams.set(id, stream);
    this.lastStream = id;
    return stream;
  }

  /** The stream of a frame, or `undefined` if it has closed. Throws if it has yet to open. */
  streamOfFrame(id: number): Stream | undefined {
    if (id % 2 === 1 && id <= this.lastStream) return this.streams.get(id);
    throw new ConnectionError("protocolError", "Frame on an idle stream");
  }

  /**
   * Whether we may have reset a stream, so that late frames on it are no error. RFC 9113, 5.1
   * allows discarding frames on any closed stream, so remembering the highest such ID is enough.
   */
  mayHaveReset(id: number): boolean {
    return id <= this.#highestReset;
  }

  /** Sends RST_STREAM, and closes the stream if it is open. */
  reset(id: number, code: number): void {
    this.writer.integerFrame(FRAME.reset, id, code);
    this.#highestReset = Math.max(this.#highestReset, id);
    const stream = this.streams.get(id);
    if (stream !== undefined) this.close(stream, code);
  }

  close(stream: Stream, resetCode: number | undefined): void {
    this.streams.delete(stream.id);
    this.scheduler.remove(stream);
    this.events.push({ type: "closed", stream: stream.id, resetCode });
  }

  /** Sends GOAWAY. An error also closes all streams. */
  goAway(code: number, reason: string): void {
    if (code === ERROR_CODES.noError && this.#lastAccepted !== undefined) return;
    this.#isClosing = true;
    this.#lastAccepted ??= this.isServer ? Math.max(this.lastStream, 0) : 0;
    this.writer.head(FRAME.goAway, 0, 0, 8 + reason.length);
    this.writer.integer(this.#lastAccepted, 4);
    this.writer.integer(code, 4);
    this.writer.latin1(reason);
    if (code === ERROR_CODES.noError) return;
    for (const stream of this.streams.values()) this.close(stream, code);
  }

  receiveGoAway(lastAccepted: number, code: number): void {
    this.#isClosing = true;
    // REFUSED_STREAM would invite a retry of a request that the peer may have processed.
    const resetCode = code === ERROR_CODES.refusedStream ? ERROR_CODES.internalError : code;
    for (const stream of this.streams.values()) {
      if (!this.isServer && stream.id > lastAccepted) this.close(stream, ERROR_CODES.refusedStream);
      else if (code !== ERROR_CODES.noError) this.close(stream, resetCode);
    }
  }
}
