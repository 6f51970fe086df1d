import {
  type Address,
  type Link,
  type LinkFailure,
  type LinkHandler,
  type Message,
  messageOf,
  type Network,
  type Standing,
} from "../base/core/mod.ts";
import { PassedMessage } from "../base/wire/mod.ts";

/**
 * Dials a node from within its own process. Its connections are ordinary clients' in all but the
 * socket, so the node authenticates and authorizes them as usual.
 *
 * @param isSecured whether the node must demand a token, as it does over TLS.
 */
export function inProcessDial(accept: (link: Link) => void, isSecured: boolean): Network["dial"] {
  return (address, _timeout, handler) => {
    const immediate = setImmediate(() => {
      const standing = isSecured ? { standing: "stranger" } as const : undefined;
      const accepted: InProcessLink = new InProcessLink(address, () => dialled, standing);
      const dialled: InProcessLink = new InProcessLink(address, () => accepted);
      accept(accepted);
      handler.connected(dialled);
    });
    return { cancel: () => clearImmediate(immediate) };
  };
}

/**
 * One end of a link without a socket, which passes carried values on as they are. It is always
 * writable: the other end takes all messages in the next turn, and only a handshake pauses it.
 */
class InProcessLink implements Link {
  readonly mode = "frames";
  readonly isInProcess = true;
  readonly isWritable = true;
  readonly local: Address;
  readonly remote: Address;
  readonly standing: Standing | undefined;
  batch = false;
  readonly #other: () => InProcessLink;
  #handler: LinkHandler | undefined;
  /** What has arrived and is not delivered yet. */
  #inbox: PassedMessage[] = [];
  #failure: LinkFailure | undefined;
  #isPaused = false;
  #isScheduled = false;

  constructor(address: Address, other: () => InProcessLink, standing?: Standing) {
    this.local = this.remote = address;
    this.standing = standing;
    this.#other = other;
  }

  attach(handler: LinkHandler): void {
    this.#handler = handler;
    this.#schedule();
  }

  send(message: Message, json?: string): boolean {
    if (this.#failure !== undefined) return false;
    this.#other().#inbox.push(new PassedMessage(message, json));
    this.#other().#schedule();
    return true;
  }

  flush(): void {}

  drained(callback: () => void): void {
    queueMicrotask(callback);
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
    while (!this.#isPaused && this.#handler !== undefined) {
      const passed = this.#inbox.shift();
      if (passed === undefined) return this.#endIfClosed(this.#handler);
      try {
        const message = passed.read(this.#handler.carrier);
        if (typeof message === "string") this.close(message);
        else this.#handler.message(message, passed.characters);
      } catch (error) {
        this.close(`The connection broke: ${messageOf(error)}`);
      }
    }
  }

  #endIfClosed(handler: LinkHandler): void {
    if (this.#failure === undefined) return;
    this.#handler = undefined;
    handler.closed(this.#failure);
  }
}
