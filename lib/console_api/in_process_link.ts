import {
  type Address,
  type Clock,
  type Link,
  LINK_HIGH_WATER_BYTES,
  type LinkFailure,
  type LinkHandler,
  type Message,
  messageOf,
  type Network,
  type Standing,
} from "../base/core/mod.ts";
import { PassedMessage } from "../base/wire/mod.ts";
import { DELIVERY_SLICE_MS } from "./limits.ts";

/**
 * Dials a node from within its own process. Its connections are ordinary clients' in all but the
 * socket, so the node authenticates and authorizes them as usual.
 *
 * @param isSecured whether the node must demand a token, as it does over TLS.
 */
export function inProcessDial(
  clock: Pick<Clock, "now">,
  accept: (link: Link) => void,
  isSecured: boolean,
): Network["dial"] {
  return (address, _timeout, handler) => {
    const immediate = setImmediate(() => {
      const standing = isSecured ? { standing: "stranger" } as const : undefined;
      const accepted: InProcessLink = new InProcessLink(address, () => dialled, clock, standing);
      const dialled: InProcessLink = new InProcessLink(address, () => accepted);
      accept(accepted);
      handler.connected(dialled);
    });
    return { cancel: () => clearImmediate(immediate) };
  };
}

/**
 * One end of a link without a socket, between the HTTP API (the *gateway*) and its node.
 *
 * Only the node's end has a `clock`. It delivers for `DELIVERY_SLICE_MS` in each turn of the event
 * loop, so the gateway may have to wait. The gateway's end takes all, so the node never waits.
 */
class InProcessLink implements Link {
  readonly mode = "frames";
  readonly isInProcess = true;
  readonly local: Address;
  readonly remote: Address;
  readonly standing: Standing | undefined;
  batch = false;
  readonly #other: () => InProcessLink;
  /** Times the slices of the node's end. */
  readonly #clock: Pick<Clock, "now"> | undefined;
  /** The other end's callbacks, which wait for room in the inbox. */
  readonly #drained: Array<() => void> = [];
  #handler: LinkHandler | undefined;
  /** What has arrived and is not delivered yet. */
  #inbox: PassedMessage[] = [];
  #inboxCharacters = 0;
  #failure: LinkFailure | undefined;
  #isPaused = false;
  #isScheduled = false;

  constructor(
    address: Address,
    other: () => InProcessLink,
    clock?: Pick<Clock, "now">,
    standing?: Standing,
  ) {
    this.local = this.remote = address;
    this.standing = standing;
    this.#other = other;
    this.#clock = clock;
  }

  get isWritable(): boolean {
    return this.#other().#hasRoom;
  }

  get #hasRoom(): boolean {
    return this.#clock === undefined || this.#failure !== undefined ||
      this.#inboxCharacters < LINK_HIGH_WATER_BYTES;
  }

  attach(handler: LinkHandler): void {
    this.#handler = handler;
    this.#schedule();
  }

  send(message: Message, json?: string): boolean {
    if (this.#failure !== undefined) return false;
    const [other, passed] = [this.#other(), new PassedMessage(message, json)];
    other.#inbox.push(passed);
    other.#inboxCharacters += passed.characters;
    other.#schedule();
    return other.#hasRoom;
  }

  flush(): void {}

  drained(callback: () => void): void {
    if (this.isWritable) queueMicrotask(callback);
    else this.#other().#drained.push(callback);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#schedule();
  }

  close(reason = "closed here"): void {
    this.#inbox = [];
    this.#failure ??= { kind: "local", message: reason };
    this.resume();
    this.#other().#failure ??= { kind: "closed", message: "The other side closed the connection" };
    this.#other().#schedule();
  }

  /** In a microtask, a stream between the two ends could starve the event loop. */
  #schedule(): void {
    if (this.#isScheduled || (this.#inbox.length === 0 && this.#failure === undefined)) return;
    this.#isScheduled = true;
    setImmediate(() => this.#deliver());
  }

  #deliver(): void {
    this.#isScheduled = false;
    this.#deliverSlice();
    if (this.#hasRoom) this.#drained.splice(0).forEach((callback) => queueMicrotask(callback));
  }

  #deliverSlice(): void {
    const clock = this.#clock;
    const until = (clock?.now() ?? 0) + DELIVERY_SLICE_MS;
    while (!this.#isPaused && this.#handler !== undefined) {
      const passed = this.#inbox.shift();
      if (passed === undefined) return this.#endIfClosed(this.#handler);
      this.#inboxCharacters -= passed.characters;
      try {
        const message = passed.read(this.#handler.carrier);
        if (typeof message === "string") this.close(message);
        else this.#handler.message(message, passed.characters);
      } catch (error) {
        this.close(`The connection broke: ${messageOf(error)}`);
      }
      if (clock !== undefined && clock.now() >= until) return this.#schedule();
    }
  }

  #endIfClosed(handler: LinkHandler): void {
    if (this.#failure === undefined) return;
    this.#handler = undefined;
    handler.closed(this.#failure);
  }
}
