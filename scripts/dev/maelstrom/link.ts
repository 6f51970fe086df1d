import {
  type Address,
  type Clock,
  ClusterError,
  FRAME_BYTES,
  LINGER_MS,
  type Link,
  LINK_HIGH_WATER_BYTES,
  LINK_QUEUE_BYTES,
  type LinkFailure,
  type LinkHandler,
  type Message,
  type Millis,
  type Timer,
  utf8Bytes,
} from "../../../lib/base/core/mod.ts";

/** Milliseconds after which packets are sent again that nobody acknowledged; it doubles. */
export const RESEND_MS = 250;
/** Milliseconds between two tries at the most: a cut that heals is noticed within that time. */
const RESEND_MAX_MS = 1_000;
/** Packets that are sent and not acknowledged at once. */
const WINDOW = 16;
/** Characters of one packet, unless its only message is longer. */
const PACKET_CHARACTERS = 65_536;
/** Milliseconds without any progress after which the link is broken, as over TCP. */
const STALL_MS = 10_000;
/** Milliseconds that an acknowledgement waits for a packet that it can ride on. */
const ACK_MS = 5;

/** What travels between the two ends of a connection. */
export interface Segment {
  /** All packets up to this number were read at the other end. */
  readonly a: number;
  /** The number of this packet, from 1; absent: it only acknowledges. */
  readonly s?: number;
  /** Its messages. */
  readonly m?: Message[];
  /** Whether it is the last one. */
  readonly e?: boolean;
}

/** A packet that nobody has acknowledged yet. */
interface Sent {
  readonly number: number;
  readonly characters: number;
  /** Its fields as JSON, but for the acknowledgement. */
  readonly text: string;
}

/** How a link reaches its other end. */
export interface Way {
  /** Sends the fields of a {@linkcode Segment}, as JSON without braces. */
  send(fields: string): void;
  /** Tells the other end that this one is no more. */
  reset(): void;
  /** Forgets the link: whatever still comes for it is answered with a reset. */
  forget(): void;
}

/**
 * One end of a connection over a network that loses, doubles and reorders packets: numbers,
 * acknowledgements and repetition make it what a `Link` has to be.
 *
 * A packet is acknowledged when its messages were read. So a reader that pauses stops its sender.
 */
export class MaelstromLink implements Link {
  readonly mode = "frames";
  readonly local: Address;
  readonly remote: Address;
  batch = false;
  readonly #clock: Clock;
  readonly #way: Way;
  #handler: LinkHandler | undefined;
  /** `closing`: the owner has closed it, and the last packets are on their way. */
  #state: "open" | "closing" | "closed" = "open";
  #failure: LinkFailure | undefined;
  #isOwnerTold = false;

  /** Packets that came before their turn, by number. At most `WINDOW`. */
  readonly #early = new Map<number, Segment>();
  /** Packets that came in order, and messages of the first of them, which were not read yet. */
  readonly #unread: Segment[] = [];
  #arrived = 0;
  #readUpTo = 0;
  #isPaused = false;
  #ackTimer: Timer | undefined;
  #lingerTimer: Timer | undefined;

  /** Messages that are in no packet yet. */
  #texts: string[] = [];
  #sent: Sent[] = [];
  #lastNumber = 0;
  /** Characters that the other end has not read. */
  #waiting = 0;
  #drained: Array<() => void> = [];
  #isFlushSet = false;
  #resendTimer: Timer | undefined;
  #resendMs = RESEND_MS;
  #progressAt: Millis = 0;

  constructor(clock: Clock, way: Way, local: Address, remote: Address) {
    this.#clock = clock;
    this.#way = way;
    this.local = local;
    this.remote = remote;
  }

  get isWritable(): boolean {
    return this.#waiting < LINK_HIGH_WATER_BYTES;
  }

  /** Sends an empty first packet: with it the other end knows that the connection is made. */
  open(): void {
    this.#transmit("", 0);
  }

  attach(handler: LinkHandler): void {
    this.#handler = handler;
    this.#soon(() => this.#readAll());
  }

  send(message: Message): boolean {
    if (this.#state !== "open") return false;
    const text = JSON.stringify(message);
    if (text.length * 3 > FRAME_BYTES && utf8Bytes(text) > FRAME_BYTES) {
      throw new ClusterError("TOO_LARGE", `A message of ${text.length} characters is too large`);
    }
    this.#waiting += text.length;
    if (this.#waiting > LINK_QUEUE_BYTES) {
      this.#break({ kind: "local", message: "The other side does not read" });
      return false;
    }
    this.#texts.push(text);
    if (!this.#isFlushSet) {
      this.#isFlushSet = true;
      queueMicrotask(() => {
        this.#isFlushSet = false;
        this.flush();
      });
    }
    return this.isWritable;
  }

  /** Puts the messages that wait into packets, as far as the window allows. */
  flush(): void {
    while (this.#state !== "closed" && this.#texts.length > 0 && this.#sent.length < WINDOW) {
      let [count, characters] = [0, 0];
      do characters += (this.#texts[count++] as string).length; while (
        count < this.#texts.length &&
        characters + (this.#texts[count] as string).length <= PACKET_CHARACTERS
      );
      const messages = this.#texts.splice(0, count).join();
      const isLast = this.#state === "closing" && this.#texts.length === 0;
      this.#transmit(`,"m":[${messages}]${isLast ? `,"e":true` : ""}`, characters);
    }
  }

  drained(callback: () => void): void {
    if (this.#state !== "open" || this.isWritable) this.#soon(callback);
    else this.#drained.push(callback);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#soon(() => this.#readAll());
  }

  close(reason = "closed here"): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#failure = { kind: "local", message: reason };
    if (this.#texts.length === 0) this.#transmit(`,"e":true`, 0);
    this.flush();
    this.resume();
    this.#lingerTimer = this.#clock.setTimer(LINGER_MS, () => this.#tellOwner());
  }

  /** Something came from the other end. */
  receive(segment: Segment): void {
    if (this.#state === "closed") return;
    this.#acknowledged(segment.a);
    const { s: number } = segment;
    if (number === undefined) return;
    if (number > this.#arrived) this.#early.set(number, segment);
    // Also what came before: its acknowledgement may be lost.
    this.#acknowledgeSoon();
    for (let next = this.#early.get(this.#arrived + 1); next !== undefined;) {
      this.#early.delete(++this.#arrived);
      this.#unread.push(next);
      next = this.#early.get(this.#arrived + 1);
    }
    this.#readAll();
  }

  /** The other end is no more. */
  wasReset(): void {
    this.#failure ??= { kind: "reset", message: "The connection broke" };
    this.#finish();
  }

  #readAll(): void {
    while (this.#unread.length > 0 && this.#state !== "closed") {
      const segment = this.#unread[0] as Segment;
      const messages = segment.m ?? [];
      while (messages.length > 0 && this.#state === "open") {
        if (this.#isPaused || this.#handler === undefined) return;
        this.#handler.message(messages.shift() as Message);
      }
      // The end comes in its turn, too.
      if (segment.e === true && this.#state === "open") {
        if (this.#isPaused || this.#handler === undefined) return;
      }
      this.#unread.shift();
      this.#readUpTo++;
      if (segment.e === true) return this.#otherClosed();
      this.#acknowledgeSoon();
    }
  }

  #otherClosed(): void {
    this.#failure ??= { kind: "closed", message: "The other side closed the connection" };
    this.#acknowledge();
    this.#finish();
  }

  #transmit(fields: string, characters: number): void {
    const number = ++this.#lastNumber;
    const packet = { number, characters, text: `,"s":${number}${fields}` };
    if (this.#sent.length === 0) this.#progressAt = this.#clock.now();
    this.#sent.push(packet);
    this.#sendNow(packet.text);
    this.#resendTimer ??= this.#clock.setTimer(this.#resendMs, () => this.#resend());
  }

  #sendNow(text: string): void {
    this.#ackTimer?.cancel();
    this.#ackTimer = undefined;
    this.#way.send(`"a":${this.#readUpTo}${text}`);
  }

  #acknowledgeSoon(): void {
    if (this.#state === "closed") return;
    this.#ackTimer ??= this.#clock.setTimer(ACK_MS, () => this.#acknowledge());
  }

  #acknowledge(): void {
    this.#sendNow("");
  }

  #acknowledged(upTo: number): void {
    const left = this.#sent.filter(({ number }) => number > upTo);
    if (left.length === this.#sent.length) return;
    for (const { number, characters } of this.#sent) {
      if (number <= upTo) this.#waiting -= characters;
    }
    this.#sent = left;
    this.#progressAt = this.#clock.now();
    this.#resendMs = RESEND_MS;
    this.#resendTimer?.cancel();
    this.#resendTimer = left.length === 0
      ? undefined
      : this.#clock.setTimer(this.#resendMs, () => this.#resend());
    this.flush();
    if (this.#state === "closing" && this.#sent.length === 0) return this.#finish();
    if (this.isWritable && this.#drained.length > 0) this.#soon(() => this.#releaseDrained());
  }

  #resend(): void {
    this.#resendTimer = undefined;
    if (this.#clock.now() - this.#progressAt >= STALL_MS) {
      return this.#break({ kind: "timeout", message: `Nothing was read for ${STALL_MS} ms` });
    }
    for (const { text } of this.#sent) this.#sendNow(text);
    this.#resendMs = Math.min(RESEND_MAX_MS, this.#resendMs * 2);
    this.#resendTimer = this.#clock.setTimer(this.#resendMs, () => this.#resend());
  }

  #releaseDrained(): void {
    for (const callback of this.#drained.splice(0)) callback();
  }

  #break(failure: LinkFailure): void {
    if (this.#state === "closed") return;
    this.#failure ??= failure;
    this.#way.reset();
    this.#finish();
  }

  /** Nothing is sent or read any more. */
  #finish(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#resendTimer?.cancel();
    this.#ackTimer?.cancel();
    this.#way.forget();
    // Never within a call of the owner.
    this.#soon(() => this.#tellOwner());
  }

  #tellOwner(): void {
    if (this.#isOwnerTold) return;
    this.#isOwnerTold = true;
    this.#lingerTimer?.cancel();
    this.#releaseDrained();
    this.#handler?.closed(this.#failure ?? { kind: "reset", message: "The connection broke" });
  }

  #soon(run: () => void): void {
    this.#clock.setTimer(0, run);
  }
}
