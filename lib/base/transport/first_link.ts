import {
  type Address,
  type ClusterError,
  DIAL_STAGGER_MS,
  type Link,
  type LinkFailure,
  type Message,
  type Millis,
  onAbort,
  type Ports,
  sleep,
  type Timer,
} from "../core/mod.ts";
import type { Welcome } from "./handshake.ts";
import { dial, type DialAttempt } from "./dial.ts";
import { hasNames, resolveAll } from "./resolve.ts";

/** Why one of several addresses gave no link. */
export interface FailedDial {
  /** The address that was dialled. */
  readonly address: Address;
  /** What happened there. */
  readonly failure: LinkFailure;
  /** The error that the other side sent, when it sent one. */
  readonly refusal: ClusterError | undefined;
}

/** Options for `openFirstLink`. */
export interface FirstLinkOptions {
  /** Milliseconds for each address. */
  readonly eachMs: Millis;
  /**
   * A longer time for each address, which holds until one of them refuses. With no answer to act
   * on, it is worth waiting for a node that may only be overloaded.
   */
  readonly patienceMs?: Millis | undefined;
  /**
   * Limits `patienceMs` to nodes that have accepted the connection. While one of those is waited
   * for, addresses that have failed are dialled again, after the pause that this returns.
   */
  readonly redialMs?: (() => Millis) | undefined;
  /** Milliseconds for all addresses together. Default: no bound but `eachMs`. */
  readonly withinMs?: Millis | undefined;
  /** Fails all remaining attempts when aborted. */
  readonly signal?: AbortSignal | undefined;
  /** Vets each welcome. Returning an error fails that address. Default: accept any member. */
  readonly objection?: ((welcome: Welcome) => ClusterError | undefined) | undefined;
}

/** The outcome of dialling several addresses. Exactly one method is called. */
export interface FirstLinkHandler {
  /** A node welcomed us. Attach a handler at once: messages may follow in the same turn. */
  opened(link: Link, welcome: Welcome): void;
  /** No address gave a link; `tried` is in the order of the addresses. */
  failed(tried: readonly FailedDial[]): void;
}

/**
 * Opens a link to whichever of several addresses welcomes us first. The attempts overlap ("Happy
 * Eyeballs", RFC 8305, 5): each address is dialled `DIAL_STAGGER_MS` after the one before it, or at
 * once when that one fails. The first welcome wins, and the other attempts are cancelled.
 */
export function openFirstLink(
  ports: Pick<Ports, "network" | "clock">,
  addresses: readonly Address[],
  hello: Message,
  options: FirstLinkOptions,
  handler: FirstLinkHandler,
): void {
  new Race(ports, addresses, hello, options, handler).begin();
}

/** The attempts to open a link to one of several addresses. */
class Race {
  readonly #ports: Pick<Ports, "network" | "clock">;
  #addresses: readonly Address[];
  /** Names that are still being looked up. */
  #resolving = new Set<Address>();
  readonly #hello: Message;
  readonly #options: FirstLinkOptions;
  readonly #handler: FirstLinkHandler;
  /** This, `#underWay` and `#timers` are keyed by address index. */
  readonly #failed = new Map<number, FailedDial>();
  readonly #underWay = new Map<number, { attempt: DialAttempt; since: Millis }>();
  /** Ends an attempt that is not accepted in time, or repeats one that has failed. */
  readonly #timers = new Map<number, Timer>();
  /** The index of the next address. */
  #next = 0;
  #isOver = false;
  readonly #ended = new AbortController();
  /** Dials the next address. */
  #stagger: Timer | undefined;
  /** The timer for `withinMs`. */
  #deadline: Timer | undefined;
  /** Cuts `patienceMs` short after a refusal. */
  #afterRefusal: Timer | undefined;
  #stopListening: (() => void) | undefined;

  constructor(
    ports: Pick<Ports, "network" | "clock">,
    addresses: readonly Address[],
    hello: Message,
    options: FirstLinkOptions,
    handler: FirstLinkHandler,
  ) {
    this.#ports = ports;
    this.#addresses = addresses;
    this.#hello = hello;
    this.#options = options;
    this.#handler = handler;
  }

  begin(): void {
    const { withinMs, signal } = this.#options;
    if (signal?.aborted === true) return void queueMicrotask(this.#abort);
    this.#stopListening = onAbort(signal, this.#abort);
    if (withinMs !== undefined) this.#deadline = this.#giveUpIn(withinMs);
    if (!hasNames(this.#ports, this.#addresses)) return this.#dialNext();
    this.#resolveAndDial();
  }

  /** Each name joins the race when it is resolved: a slow lookup holds up no other address. */
  #resolveAndDial(): void {
    const given = this.#addresses;
    this.#addresses = [];
    this.#resolving = new Set(given);
    const { clock } = this.#ports;
    // The order of the list holds as long as the lookups are quick.
    const patience = sleep(clock, DIAL_STAGGER_MS, this.#ended.signal);
    let previous: Promise<void> = Promise.resolve();
    for (const address of this.#resolving) {
      const turn = Promise.race([previous, patience]);
      previous = Promise.all([resolveAll(this.#ports, [address]), turn]).then(([found]) => {
        if (this.#isOver) return;
        this.#resolving.delete(address);
        const isIdle = this.#next === this.#addresses.length;
        this.#addresses = [...this.#addresses, ...found];
        if (this.#underWay.size === 0) this.#dialNext();
        else if (isIdle) this.#staggerNext();
      });
    }
  }

  #dialNext(): void {
    this.#stagger?.cancel();
    const at = this.#next;
    const address = this.#addresses[at];
    if (address === undefined) {
      if (this.#failed.size === this.#addresses.length + this.#resolving.size) this.#fail();
      return;
    }
    this.#next++;
    if (this.#dial(at, address) && this.#next < this.#addresses.length) this.#staggerNext();
  }

  /** Returns whether the attempt is in flight. */
  #dial(at: number, address: Address): boolean {
    this.#failed.delete(at);
    const { clock } = this.#ports;
    const since = clock.now();
    const { eachMs, patienceMs = 0 } = this.#options;
    const attempt = dial(this.#ports, address, this.#hello, Math.max(eachMs, patienceMs), {
      opened: (link, welcome) => this.#opened(at, address, link, welcome),
      failed: (failure, refusal) => this.#failedAt(at, { address, failure, refusal }),
    });
    if (this.#isOver || this.#failed.has(at)) return false;
    this.#underWay.set(at, { attempt, since });
    if (this.#options.redialMs === undefined) return true;
    this.#setTimer(at, eachMs, () => {
      if (attempt.isAccepted) return;
      attempt.cancel();
      this.#failedAt(at, { address, failure: attempt.timeoutFailure(eachMs), refusal: undefined });
    });
    return true;
  }

  #redialLater(at: number, address: Address): void {
    const { redialMs } = this.#options;
    if (this.#isOver || redialMs === undefined) return;
    this.#setTimer(at, redialMs(), () => {
      const isWaiting = [...this.#underWay.values()].some(({ attempt }) => attempt.isAccepted);
      if (isWaiting) this.#dial(at, address);
      else this.#redialLater(at, address);
    });
  }

  #setTimer(at: number, delayMs: Millis, callback: () => void): void {
    this.#timers.set(at, this.#ports.clock.setTimer(delayMs, callback));
  }

  #staggerNext(): void {
    this.#stagger = this.#ports.clock.setTimer(DIAL_STAGGER_MS, () => this.#dialNext());
  }

  #opened(at: number, address: Address, link: Link, welcome: Welcome): void {
    const refusal = this.#options.objection?.(welcome);
    if (refusal === undefined) {
      this.#underWay.delete(at);
      this.#end();
      return this.#handler.opened(link, welcome);
    }
    link.attach({ message: () => {}, closed: () => {} });
    link.close(refusal.message);
    const failure = { kind: "rejected", message: refusal.message } as const;
    this.#failedAt(at, { address, failure, refusal });
  }

  #failedAt(at: number, failed: FailedDial): void {
    const isAccepted = this.#underWay.get(at)?.attempt.isAccepted === true;
    this.#underWay.delete(at);
    this.#timers.get(at)?.cancel();
    if (this.#isOver) return;
    this.#failed.set(at, failed);
    const { eachMs, patienceMs = 0 } = this.#options;
    if (failed.refusal !== undefined && patienceMs > eachMs) {
      const untried = this.#addresses.length + this.#resolving.size - this.#next;
      this.#afterRefusal ??= this.#giveUpIn(untried * DIAL_STAGGER_MS + eachMs);
    }
    this.#dialNext();
    // Two hung nodes would keep the race going forever.
    const isHung = isAccepted && failed.failure.kind === "timeout";
    if (!isHung && failed.refusal === undefined) this.#redialLater(at, failed.address);
  }

  #giveUpIn(withinMs: Millis): Timer {
    const giveUp = () => this.#giveUp((at) => this.#timeoutFailureOf(at, withinMs));
    return this.#ports.clock.setTimer(withinMs, giveUp);
  }

  readonly #abort = (): void => this.#giveUp(() => ({ kind: "local", message: "given up" }));

  /** Ends all attempts, and records a failure for each address that has none yet. */
  #giveUp(failureOf: (at: number) => LinkFailure): void {
    if (this.#isOver) return;
    this.#addresses = [...this.#addresses, ...this.#resolving];
    for (const [at, address] of this.#addresses.entries()) {
      if (this.#failed.has(at)) continue;
      this.#failed.set(at, { address, failure: failureOf(at), refusal: undefined });
    }
    this.#fail();
  }

  /** Distinguishes a silent node from an address that was never dialled. */
  #timeoutFailureOf(at: number, withinMs: Millis): LinkFailure {
    const dialled = this.#underWay.get(at);
    return dialled === undefined
      ? { kind: "timeout", message: `not tried within ${withinMs} ms` }
      : dialled.attempt.timeoutFailure(Math.round(this.#ports.clock.now() - dialled.since));
  }

  #fail(): void {
    this.#end();
    this.#handler.failed(this.#addresses.map((_, at) => this.#failed.get(at) as FailedDial));
  }

  #end(): void {
    this.#isOver = true;
    this.#ended.abort();
    this.#stagger?.cancel();
    this.#deadline?.cancel();
    this.#afterRefusal?.cancel();
    this.#stopListening?.();
    for (const timer of this.#timers.values()) timer.cancel();
    for (const { attempt } of this.#underWay.values()) attempt.cancel();
  }
}
