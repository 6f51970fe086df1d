import {
  type Address,
  ClusterError,
  FRAME_BYTES,
  type Link,
  type LinkFailure,
  type LinkHandler,
  type Message,
  messageOf,
  type Millis,
  type Standing,
  type Traffic,
  WRITE_CHUNK_BYTES,
} from "../core/mod.ts";
import { STRANGER_FRAME_BYTES, STRANGER_QUEUE_BYTES } from "./limits.ts";
import { errorMessage, FrameDecoder, FrameEncoder, WireError } from "../wire/mod.ts";
import { isStranger, type TcpConnection } from "./securing.ts";
import { TimedParser } from "./timed_parser.ts";
import { ReadingSlice, ReadScheduler } from "./read_scheduler.ts";
import {
  BURST_BYTES,
  BURST_MS,
  FLOOD_SLICES,
  FRAMES_A_LOOK,
  MUCH_BYTES,
  SLOW_FRAME_MS,
  TCP_LIMITS,
  TIMED_CHARACTERS,
} from "./tcp_limits.ts";

/** A link over one TCP connection. */
export class TcpLink implements Link {
  readonly remote: Address;
  readonly local: Address;
  readonly standing?: Standing | ClusterError | undefined;
  /** Whether the peer of a secured link is still unauthenticated. */
  isStranger: boolean;
  readonly #conn: TcpConnection;
  readonly #limits: typeof TCP_LIMITS;
  readonly #decoder = new FrameDecoder();
  readonly #encoder = new FrameEncoder();
  readonly #scheduler: ReadScheduler;
  readonly #parser: TimedParser;
  readonly #ended: (link: TcpLink) => void;
  #handler: LinkHandler | undefined;
  readonly #drained: Array<() => void> = [];
  #resume: (() => void) | undefined;
  #isPaused = false;
  #isFlushQueued = false;
  #isWriting = false;
  /** Whether the peer has ended its output. */
  #hasReadAll = false;
  /** Bytes taken from the encoder and not yet written. */
  #inFlightBytes = 0;
  /** `open` → `closing` (flushing, then lingering for the other side) → `closed`. */
  #state: "open" | "closing" | "closed" = "open";
  #failure: LinkFailure | undefined;
  #lingerTimer: ReturnType<typeof setTimeout> | undefined;
  readonly #slice = new ReadingSlice();
  /** Whether the last read emptied the socket, so that the next waits for a poll. */
  #isDrained = true;
  /** Whether it has waited for, and been given, the current turn. */
  #hasTurn = false;
  /** Ends the current pause in reading. */
  #endPause: (() => void) | undefined;
  /** Counts finished writes. `#seen` is the write that `stalledMs` last saw, and since when. */
  #writes = 0;
  #seen = { write: -1, at: 0 as Millis };
  /** The first read that ended within a frame since this many bytes had been sent. */
  #partial = { sentBytes: -1, at: 0 };
  /** When the latest burst of bulk messages began. */
  #burstAt: Millis = -Infinity;
  /** Set while the queue waits for more of a burst. It then holds only bulk messages. */
  #hold: ReturnType<typeof setImmediate> | undefined;
  readonly #endTurn = () => {
    this.#isFlushQueued = false;
    this.flush();
  };

  /**
   * Takes over a connection. Reading starts once a handler is attached.
   *
   * @param ended called once, when the connection is fully closed.
   * @param scheduler shared by the links of one network.
   */
  constructor(
    conn: TcpConnection,
    ended: (link: TcpLink) => void,
    limits = TCP_LIMITS,
    scheduler = new ReadScheduler(),
    standing?: Standing | ClusterError,
  ) {
    this.standing = standing;
    this.isStranger = isStranger(standing);
    this.#conn = conn;
    if (this.isStranger) this.#decoder.frameBytes = STRANGER_FRAME_BYTES;
    else conn.trust?.();
    this.#scheduler = scheduler;
    this.#parser = new TimedParser(scheduler);
    this.#limits = limits;
    this.#ended = ended;
    this.remote = { host: conn.remoteAddr.hostname, port: conn.remoteAddr.port };
    this.local = { host: conn.localAddr.hostname, port: conn.localAddr.port };
    try {
      conn.setNoDelay(true);
      conn.setKeepAlive(true);
    } catch {
      // It was reset in the accept backlog, which the first read will report.
    }
  }

  /** The URL of this node's console, for browsers. */
  set statusPage(url: string | undefined) {
    this.#decoder.statusPage = url;
  }

  get mode(): "frames" | "lines" {
    return this.#decoder.mode ?? "frames";
  }

  get batch(): boolean {
    return this.#encoder.batch;
  }

  set batch(value: boolean) {
    this.#encoder.batch = value;
  }

  trust(): void {
    this.isStranger = false;
    this.#decoder.frameBytes = FRAME_BYTES;
    this.#conn.trust?.();
  }

  get isWritable(): boolean {
    return this.#queuedBytes < this.#limits.highWaterBytes;
  }

  get traffic(): Traffic {
    const { totalBytes: receivedBytes } = this.#decoder;
    const { totalBytes } = this.#encoder;
    return { receivedBytes, sentBytes: totalBytes, queuedBytes: this.#queuedBytes };
  }

  get #queuedBytes(): number {
    return this.#encoder.waiting + this.#inFlightBytes;
  }

  attach(handler: LinkHandler): void {
    const isFirst = this.#handler === undefined;
    this.#handler = handler;
    if (isFirst) this.#readAll();
  }

  send(message: Message, json?: string, isBulk = false): boolean {
    if (this.#state !== "open") return false;
    const mayHold = isBulk && (this.#hold !== undefined || this.#encoder.waiting === 0);
    this.#encoder.add(message, json);
    const queueBytes = this.isStranger ? STRANGER_QUEUE_BYTES : this.#limits.queueBytes;
    if (this.#queuedBytes > queueBytes) {
      const message = `The other side is not reading: ${queueBytes} bytes are queued for it`;
      this.abort({ kind: "local", message });
      return false;
    }
    const isWritable = this.isWritable;
    if (mayHold && this.#holdBurst()) return isWritable;
    this.#release();
    if (this.#encoder.waiting >= WRITE_CHUNK_BYTES) this.flush();
    else this.#queueFlush();
    return isWritable;
  }

  flush(): void {
    this.#release();
    if (this.#isWriting || this.#encoder.waiting === 0 || this.#state === "closed") return;
    this.#isWriting = true;
    this.#writeAll();
  }

  drained(callback: () => void, busyBytes = Infinity): void {
    const hasRoom = this.isWritable && this.#queuedBytes < busyBytes;
    // A closing link may still be full, and calling back at once would make the caller spin.
    if (this.#state === "closed" || hasRoom) queueMicrotask(callback);
    else this.#drained.push(callback);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#resume?.();
    this.#resume = undefined;
  }

  close(reason = "closed here"): void {
    this.#close({ kind: "local", message: reason });
  }

  /** Ends the link at once: what is queued is lost. */
  abort(failure: LinkFailure): void {
    if (this.#state === "closed") return;
    this.#failure ??= failure;
    this.#finish();
  }

  /**
   * How long the current write has made no progress. It is polled periodically, because reading the
   * clock for each write costs too much.
   */
  stalledMs(now: Millis): Millis {
    // A slow reader still makes progress, so it is not stalled. Count from the first sighting,
    // since this process may itself have been suspended until just before the write.
    const write = this.#isWriting ? this.#writes : -1;
    if (write < 0 || write !== this.#seen.write) this.#seen = { write, at: now };
    return now - this.#seen.at;
  }

  /** Frees an idle link's buffers. Called periodically. */
  rest(): void {
    if (!this.#isWriting) this.#encoder.release();
  }

  trustNumbers(): void {
    this.#parser.checksNumbers = false;
  }

  parseAtOnce(): void {
    this.#parser.parsesAtOnce = true;
  }

  #close(failure: LinkFailure): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#failure = failure;
    this.#parser.drop();
    this.resume();
    this.#endPause?.();
    if (this.#handler === undefined) return this.#finish();
    this.#lingerTimer = setTimeout(() => this.#finish(), this.#limits.lingerMs);
    this.flush();
    if (!this.#isWriting) this.#halfClose();
  }

  /** Closing with unread input would reset the connection and lose our last messages. */
  #halfClose(): void {
    if (this.#hasReadAll) this.#finish();
    else this.#conn.closeWrite().catch(() => this.#finish());
  }

  #finish(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    clearTimeout(this.#lingerTimer);
    this.#release();
    // Its pause may have just ended, for a piece that will now never be parsed.
    this.#parser.drop();
    this.resume();
    this.#endPause?.();
    try {
      this.#conn.close();
    } catch {
      // The connection is gone already.
    }
    this.#ended(this);
    this.#releaseDrained();
    this.#handler?.closed(this.#failure ?? { kind: "closed", message: "The other side closed" });
  }

  async #readAll(): Promise<void> {
    try {
      while (this.#state !== "closed") {
        const mayPause = this.#isPaused && !this.#parser.isUnfinished;
        if (mayPause) await new Promise<void>((resolve) => this.#resume = resolve);
        // A rejected peer may keep sending, so discarding its input must yield too.
        if (this.#state === "open" ? !this.#deliver() : this.#slice.isOver) {
          await this.#yieldTurn();
          continue;
        }
        if (this.#decoder.pendingBytes > 0) this.#noticeSlowFrame();
        // Send replies before reading more.
        this.flush();
        const space = this.#decoder.space();
        const bytes = await this.#conn.read(space);
        if (bytes === null) break;
        if (this.#state === "open") this.#received(bytes, space.length);
      }
      this.#hasReadAll = true;
      this.#failure ??= this.#decoder.pendingBytes > 0
        ? { kind: "closed", message: "The other side closed in the middle of a frame" }
        : { kind: "closed", message: "The other side closed the connection" };
    } catch (error) {
      this.#failure ??= { kind: "reset", message: `The connection broke: ${messageOf(error)}` };
    }
    // Still send the queued replies and final messages.
    if (this.#hasReadAll && this.#state === "open") {
      this.#state = "closing";
      this.#lingerTimer = setTimeout(() => this.#finish(), this.#limits.lingerMs);
      this.flush();
    }
    if (!this.#hasReadAll || !this.#isWriting) this.#finish();
  }

  #noticeSlowFrame(): void {
    const [sentBytes, now] = [this.#encoder.totalBytes, performance.now()];
    if (sentBytes !== this.#partial.sentBytes) this.#partial = { sentBytes, at: now };
    else if (now - this.#partial.at >= SLOW_FRAME_MS) this.#handler?.slowFrame?.();
  }

  #received(bytes: number, room: number): void {
    const { waitsWhenDrained } = this.#limits;
    const hasWaited = waitsWhenDrained ? this.#isDrained : this.#slice.isLongAgo;
    if (hasWaited) this.#scheduler.loop.looked();
    this.#isDrained = waitsWhenDrained && bytes < room && this.#conn.isDrained !== false;
    this.#slice.received(bytes, hasWaited && this.#isDrained);
    this.#decoder.filled(bytes);
    this.#encoder.mode = this.mode;
  }

  /** Delivers buffered messages until paused. Returns `false` if the link must yield first. */
  #deliver(): boolean {
    const hasTurn = this.#hasTurn;
    this.#hasTurn = false;
    const { isUnfinished } = this.#parser;
    if (!isUnfinished && !hasTurn && this.#mustWait) return false;
    try {
      if (isUnfinished) return this.#parser.goOn();
      for (let frames = 1; this.#state === "open" && !this.#isPaused; frames++) {
        const carrier = this.#handler?.carrier;
        const messages = this.#parser.next(this.#decoder, this.#encoder.batch, carrier);
        if (messages === undefined) {
          return !this.#parser.isUnfinished && (this.#slice.isQuiet || !this.#slice.isOver);
        }
        const { characters } = this.#parser;
        this.#deliverFrame(messages, characters);
        const mayLook = frames % FRAMES_A_LOOK === 0 || characters >= TIMED_CHARACTERS;
        if (mayLook && this.#slice.isOver) return false;
      }
      return this.#state !== "open";
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const { code, message, foreign } = error;
      if (foreign?.answer === undefined) {
        this.#encoder.add(errorMessage(new ClusterError(code, message)));
      } else this.#encoder.end(foreign.answer);
      const named = foreign === undefined ? {} : { foreign: foreign.name };
      this.#close({ kind: "rejected", message, ...named });
      return true;
    }
  }

  #deliverFrame(messages: Message | Message[], characters: number): void {
    if (!Array.isArray(messages)) return void this.#handler?.message(messages, characters);
    const share = characters / messages.length;
    for (const message of messages) {
      this.#handler?.message(message, share);
      if (this.#state !== "open") return;
    }
  }

  /** Whether it is busy and must wait for its turn. */
  get #mustWait(): boolean {
    return this.#decoder.pendingBytes >= MUCH_BYTES && !this.#scheduler.isFree;
  }

  /**
   * Yields to timers and other links. It pauses if over its parse budget, and queues behind other
   * busy links if it is busy too. A closed link does not yield.
   */
  async #yieldTurn(): Promise<void> {
    if (this.#parser.pauseMs() > 0) await this.#pause((goOn) => this.#parser.waitForShare(goOn));
    if (this.#state === "open" && this.#parser.isUnfinished) {
      await this.#pause((goOn) => this.#parser.waitForPiece(goOn));
    } else if (this.#state === "open" && (++this.#slice.spent >= FLOOD_SLICES || this.#mustWait)) {
      await this.#pause((goOn) => this.#scheduler.wait(goOn));
      this.#hasTurn = true;
    } else if (this.#state !== "closed") {
      await this.#pause((goOn) => this.#scheduler.loop.next(goOn));
    }
    this.#slice.begin();
  }

  /** Stops reading until called back, or closed. */
  async #pause(begin: (goOn: () => void) => () => void): Promise<void> {
    await new Promise<void>((resolve) => {
      const cancel = begin(resolve);
      this.#endPause = () => {
        cancel();
        resolve();
      };
    });
    this.#endPause = undefined;
  }

  /**
   * Whether the queue waits for more bulk messages, until the event loop's turn ends at the latest.
   * A generator yields one chunk every few microtasks, and each would otherwise cost a system call.
   */
  #holdBurst(): boolean {
    const now = performance.now();
    if (now - this.#burstAt > BURST_MS || this.#encoder.waiting >= BURST_BYTES) {
      this.#burstAt = now;
      return false;
    }
    this.#hold ??= setImmediate(() => this.flush());
    return true;
  }

  #release(): void {
    if (this.#hold === undefined) return;
    clearImmediate(this.#hold);
    this.#hold = undefined;
  }

  #queueFlush(): void {
    if (this.#isFlushQueued || this.#isWriting) return;
    this.#isFlushQueued = true;
    // The messages of one turn share a write.
    queueMicrotask(this.#endTurn);
  }

  async #writeAll(): Promise<void> {
    try {
      for (let chunk = this.#encoder.take(); chunk; chunk = this.#encoder.take()) {
        this.#inFlightBytes = chunk.length;
        for (let written = 0; written < chunk.length; this.#writes++) {
          written += await this.#conn.write(written === 0 ? chunk : chunk.subarray(written));
        }
        this.#inFlightBytes = 0;
        if (this.#drained.length > 0 && this.isWritable) this.#releaseDrained();
        if (this.#hold !== undefined) break;
      }
      this.#isWriting = false;
      if (this.#encoder.bufferBytes > WRITE_CHUNK_BYTES) this.#encoder.release();
      if (this.#state === "closing") this.#halfClose();
    } catch (error) {
      this.#isWriting = false;
      this.abort({ kind: "reset", message: `The connection broke: ${messageOf(error)}` });
    }
  }

  #releaseDrained(): void {
    for (const callback of this.#drained.splice(0)) callback();
  }
}
