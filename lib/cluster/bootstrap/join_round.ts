import {
  type Address,
  ClusterError,
  DIAL_MS,
  DIAL_STAGGER_MS,
  formatAddress,
  type Link,
  type LinkFailure,
  type Message,
  type Millis,
  type NodeId,
  type Ports,
  type Timer,
} from "../../base/core/mod.ts";
import type { JoinAnswer, Otherwise } from "./join_machine.ts";
import { JOIN_AGAIN_MS } from "./limits.ts";
import { dial, type DialAttempt, isName, type Welcome } from "../../base/transport/mod.ts";
import { isOfTwin, runsElsewhere } from "./twin.ts";

/** The parameters and callbacks of a join. */
export interface JoinPlan {
  id: NodeId;
  /** The id of this process. */
  life: string;
  addresses: readonly Address[];
  /** The hello to send on each connection. */
  hello: Message;
  /**
   * Builds the join request once connected, since the connection may reveal this node's address.
   */
  request(link: Link): Message;
  /**
   * Called synchronously with the `joined` reply. It must take over the connection, since more
   * messages may follow in the same turn. If it throws, the reply is rejected and the connection is
   * closed.
   */
  admitted(link: Link, welcome: Welcome, joined: Message): void;
  /** Whether the node was stopped meanwhile. */
  isOver(): boolean;
  /** Reports the outcome of each attempt. */
  attempted(address: string, ok: boolean, message: string): void;
  otherwise: Otherwise;
}

/** A round's timeouts, and the state carried over from earlier rounds. */
export interface RoundTerms {
  /** The timeout of the whole round. */
  withinMs: Millis;
  /** The timeout for each dial, and again for its request. Default: `DIAL_MS`. */
  patienceMs?: Millis;
  /** Since when each address has been silent, by index. */
  silentSince?: Map<number, Millis>;
  /** The previous round's outcomes, used for addresses that do not answer before this one ends. */
  before?: readonly JoinAnswer[];
}

/** The failure of an address that has not answered when the round ends. */
const UNHEARD: LinkFailure = { kind: "timeout", message: "no answer in time" };

/** A member that has sent its welcome, but has not been asked to admit this node yet. */
interface Welcomed {
  at: number;
  link: Link;
  welcome: Welcome;
}

/**
 * Runs one round over all addresses. Dials overlap, as in `openFirstLink`, but join requests go out
 * one at a time in order of welcome, so that the node joins only once. While a slow address is
 * pending, the failed ones are redialled.
 *
 * @returns the outcomes in address order. After an admission or a permanent refusal, only those
 * known by then.
 */
export function joinRound(
  ports: Ports,
  plan: JoinPlan,
  terms: RoundTerms,
): Promise<JoinAnswer[]> {
  return new Promise((resolve) => new JoinRound(ports, plan, terms, resolve).begin());
}

class JoinRound {
  readonly #ports: Ports;
  readonly #plan: JoinPlan;
  readonly #done: (answers: JoinAnswer[]) => void;
  readonly #end: Timer;
  readonly #patienceMs: Millis;
  readonly #answers = new Map<number, JoinAnswer>();
  readonly #dialling = new Map<number, DialAttempt>();
  /** Redial timers, by address index. */
  readonly #again = new Map<number, Timer>();
  #welcomed: Welcomed[] = [];
  readonly #silentSince: Map<number, Millis>;
  readonly #before: readonly JoinAnswer[];
  #begun = 0;
  #stagger: Timer | undefined;
  /** The join request in flight, and its timeout. */
  #asked: { link: Link; timer: Timer } | undefined;
  #isOver = false;

  constructor(
    ports: Ports,
    plan: JoinPlan,
    { withinMs, patienceMs = DIAL_MS, silentSince = new Map(), before = [] }: RoundTerms,
    done: (answers: JoinAnswer[]) => void,
  ) {
    this.#patienceMs = patienceMs;
    this.#ports = ports;
    this.#plan = plan;
    this.#done = done;
    this.#silentSince = silentSince;
    this.#before = before;
    this.#end = ports.clock.setTimer(withinMs, () => this.#timeIsUp());
  }

  begin(): void {
    if (this.#plan.addresses.length === 0) this.#finish();
    else this.#dialNext();
  }

  #dialNext(): void {
    this.#stagger?.cancel();
    const { addresses } = this.#plan;
    const at = this.#begun;
    if (at === addresses.length || this.#isOver) return;
    this.#begun++;
    this.#dial(at);
    if (this.#isOver || this.#begun !== at + 1 || this.#begun === addresses.length) return;
    this.#stagger = this.#ports.clock.setTimer(DIAL_STAGGER_MS, () => this.#dialNext());
  }

  #dial(at: number): void {
    const { addresses, hello } = this.#plan;
    const address = addresses[at] as Address;
    if (!this.#silentSince.has(at)) this.#silentSince.set(at, this.#ports.clock.now());
    let isOver = false;
    const dialling = dial(this.#ports, address, hello, this.#patienceMs, {
      opened: (link, welcome) => {
        isOver = true;
        this.#dialling.delete(at);
        this.#silentSince.delete(at);
        this.#welcome({ at, link, welcome });
      },
      failed: (failure, refusal) => {
        isOver = true;
        const told = failure.kind === "timeout" ? this.#silence(at, failure) : failure;
        if (told === failure) this.#silentSince.delete(at);
        this.#dialling.delete(at);
        this.#answered(at, answerOf(this.#plan, address, told, refusal));
      },
    });
    if (!isOver) this.#dialling.set(at, dialling);
  }

  #welcome(welcomed: Welcomed): void {
    const { at, link } = welcomed;
    link.attach({
      message: () => {},
      closed: (failure) => {
        this.#welcomed = this.#welcomed.filter((each) => each !== welcomed);
        this.#answered(at, silence(failure.message));
      },
    });
    this.#welcomed.push(welcomed);
    this.#askNext();
  }

  #askNext(): void {
    if (this.#asked !== undefined || this.#isOver) return;
    const next = this.#welcomed.shift();
    if (next === undefined) return;
    const { at, link } = next;
    const timer = askToJoin(this.#ports, this.#plan, next, this.#patienceMs, (answer) => {
      this.#asked = undefined;
      this.#answered(at, answer);
      this.#askNext();
    });
    this.#asked = { link, timer };
  }

  #answered(at: number, answer: JoinAnswer): void {
    if (this.#isOver) return;
    this.#answers.set(at, answer);
    const { addresses, attempted, isOver } = this.#plan;
    const address = formatAddress(addresses[at] as Address);
    attempted(address, answer.outcome === "joined", reasonOf(answer));
    const isDecided = answer.outcome === "joined" || answer.outcome === "refused" || isOver();
    if (isDecided || this.#answers.size === addresses.length) return this.#finish();
    this.#again.set(at, this.#ports.clock.setTimer(JOIN_AGAIN_MS, () => this.#dial(at)));
    this.#dialNext();
  }

  /** A timeout failure that reports the total time of silence, not just the last attempt's. */
  #silence(at: number, failure: LinkFailure): LinkFailure {
    const now = this.#ports.clock.now();
    const silentMs = Math.round(now - (this.#silentSince.get(at) ?? now));
    return { ...failure, ...this.#dialling.get(at)?.timeoutFailure(silentMs) };
  }

  #timeIsUp(): void {
    this.#plan.addresses.forEach((address, at) => {
      if (this.#answers.has(at)) return;
      const reason = this.#silence(at, UNHEARD).message;
      // Do not report it as busy: the last round may simply have been too short.
      this.#answers.set(at, this.#before[at] ?? silence(reason));
      this.#plan.attempted(formatAddress(address), false, reason);
    });
    this.#finish();
  }

  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#end.cancel();
    this.#stagger?.cancel();
    for (const timer of this.#again.values()) timer.cancel();
    for (const dialling of this.#dialling.values()) dialling.cancel();
    for (const { link } of this.#welcomed.splice(0)) giveUp(link);
    if (this.#asked !== undefined) {
      this.#asked.timer.cancel();
      giveUp(this.#asked.link);
    }
    const answers = [...this.#answers].sort(([a], [b]) => a - b);
    this.#done(answers.map(([, answer]) => answer));
  }
}

function giveUp(link: Link): void {
  link.attach({ message: () => {}, closed: () => {} });
  link.close("given up");
}

/**
 * Sends the join request, and returns its timeout timer. `told` is called exactly once and never
 * synchronously, unless the connection gets another owner.
 */
function askToJoin(
  ports: Ports,
  plan: JoinPlan,
  { at, link, welcome }: Welcomed,
  patienceMs: Millis,
  told: (answer: JoinAnswer) => void,
): Timer {
  const refuse = (answer: JoinAnswer, reason: string) => {
    link.attach({ closed: () => told(answer), message: () => {} });
    link.close(reason);
  };
  const failed = (error: unknown) => {
    const refusal = error instanceof ClusterError ? error : ClusterError.from(error);
    const failure = { kind: "rejected", message: "" } as const;
    const address = plan.addresses[at] as Address;
    refuse(answerOf(plan, address, failure, refusal), refusal.message);
  };
  const timer = ports.clock.setTimer(patienceMs, () => {
    const reason = `no answer to the join within ${patienceMs} ms`;
    refuse(silence(reason, true), reason);
  });
  // Ignore gossip that arrives before the reply: it will be repeated.
  link.attach({
    closed: (failure) => {
      timer.cancel();
      told(silence(failure.message));
    },
    message: (message) => {
      if (message.type !== "joined" && message.type !== "error") return;
      timer.cancel();
      try {
        if (message.type === "error") throw ClusterError.from(message);
        plan.admitted(link, welcome, message);
        told({ outcome: "joined", through: welcome.node.name });
      } catch (error) {
        failed(error);
      }
    },
  });
  link.send(plan.request(link));
  return timer;
}

function answerOf(
  plan: JoinPlan,
  address: Address,
  failure: LinkFailure,
  refusal: ClusterError | undefined,
): JoinAnswer {
  if (failure.kind === "unpermitted") return { outcome: "not-asked", reason: failure.message };
  if (refusal === undefined) {
    const isBusy = failure.isMute || failure.isNameUnknown;
    return { ...silence(failure.message, isBusy), isCertain: failure.kind === "refused" };
  }
  if (isOfTwin(refusal, plan)) {
    return { outcome: "refused", error: runsElsewhere(address, plan.id) };
  }
  if (refusal.code === "SELF") {
    // A name gets here only if it could not be expanded to its addresses.
    const risk = isName(address) && plan.otherwise === "found"
      ? "; the name's other addresses were not tried, so this node may create a second cluster: " +
        "use an unrestricted --allow-net, or list each member in --clusterip"
      : "";
    return { outcome: "no-answer", reason: `that is this node itself${risk}`, isCertain: true };
  }
  // A server that speaks another protocol is not a cluster.
  if (refusal.code === "BAD_MESSAGE") {
    return { outcome: "no-answer", reason: refusal.message, isCertain: true };
  }
  if (refusal.retryable) {
    const { node, founds } = refusal.details ?? {};
    const joining = typeof founds === "boolean" ? { joining: { node, founds } } : {};
    return { outcome: "not-yet", reason: refusal.message, ...joining };
  }
  return { outcome: "refused", error: refusal };
}

function silence(reason: string, isBusy = false): JoinAnswer & { outcome: "no-answer" } {
  return { outcome: "no-answer", reason, isCertain: false, ...(isBusy ? { isBusy } : {}) };
}

/** Describes an outcome to the user. */
export function reasonOf(answer: JoinAnswer): string {
  if (answer.outcome === "joined") return `joined through ${answer.through}`;
  return answer.outcome === "refused" ? answer.error.message : answer.reason;
}
