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
} from "../core/mod.ts";
import { JOIN_AGAIN_MS } from "./limits.ts";
import { dial, type DialAttempt, isName, type Welcome } from "../transport/mod.ts";
import { isOfTwin, runsElsewhere } from "./twin.ts";

/** How to join. */
export interface JoinPlan {
  /** Who joins. */
  id: NodeId;
  /** The id of its process. */
  life: string;
  addresses: readonly Address[];
  /** The hello of a node that belongs to no cluster yet. */
  hello: Message;
  /**
   * The request to join, made when the link is there: it shows this node's address to the other.
   *
   * @throws {ClusterError} when this node will not be a member with the one that welcomes it.
   */
  request(link: Link, welcome: Welcome): Message;
  /**
   * A member let this node in. Called while its answer is being read: what follows on the link may
   * come in the same turn, so the link gets its owner here. What it throws refuses the answer, and
   * the link has no owner then.
   */
  admitted(link: Link, welcome: Welcome, joined: Message): void;
  /** Whether the node has been told to leave meanwhile. */
  isOver(): boolean;
  /** Told of each attempt. */
  attempted(address: string, ok: boolean, message: string): void;
  /**
   * What the caller does when nobody lets this node in: it fails, founds a cluster, or asks again
   * later by itself. One round without an answer is enough for the latter two; a node that founds
   * waits longer where something takes connections and may be a busy member.
   */
  otherwise: "fail" | "found" | "ask-again";
}

/** How long a round may take, and what was before it. */
export interface RoundTerms {
  /** Milliseconds after which those who have not answered yet are silent. */
  withinMs: Millis;
  /** How long each has to answer the dialling, and then the request. Default `DIAL_MS`. */
  patienceMs?: Millis;
  /** Since when each address has been silent, by its place among the addresses. */
  silentSince?: Map<number, Millis>;
  /** What came of each before: it stands for those that this round is too short to hear. */
  before?: readonly JoinAnswer[];
}

/** What one address answered to a join. */
export type JoinAnswer =
  | { outcome: "joined"; through: string }
  /**
   * Nobody is there, or only this node itself; `isCertain`: it will be so for a while. `isBusy`:
   * somebody has taken the connection, and said nothing in time, or the name does not resolve yet.
   */
  | { outcome: "no-answer"; reason: string; isCertain: boolean; isBusy?: true }
  /** This program may not ask there, so nobody knows whether there is a cluster. */
  | { outcome: "not-asked"; reason: string }
  /** Somebody is there who may say yes later. */
  | { outcome: "not-yet"; reason: string; joining?: Joining }
  /** The cluster says no. */
  | { outcome: "refused"; error: ClusterError };

/** A node that is still joining itself, as its refusal says. */
export interface Joining {
  node: unknown;
  /** Whether it founds a cluster when nobody lets it in. */
  founds: boolean;
}

/** What came of an address of which nothing is known when the time is up. */
const UNHEARD: LinkFailure = { kind: "timeout", message: "no answer in time" };

/** A member that welcomed this node, and that it has not asked yet. */
interface Welcomed {
  at: number;
  link: Link;
  welcome: Welcome;
}

/**
 * One round over all addresses. They are dialled overlapping, as `openFirstLink` does it; of those
 * who welcome this node it asks one after another to let it in, the first one first, for it joins
 * once. While one is awaited that is slow, those that did not let it in are dialled again.
 *
 * @returns what each answered, in the order of the addresses; once one lets this node in or refuses
 * it for good, only what was answered until then.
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
  /** Those that are dialled again soon. */
  readonly #again = new Map<number, Timer>();
  #welcomed: Welcomed[] = [];
  readonly #silentSince: Map<number, Millis>;
  readonly #before: readonly JoinAnswer[];
  #begun = 0;
  #stagger: Timer | undefined;
  /** The link over which this node asks to be let in, and the time that it has for it. */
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

  /** How an address is silent: it tells of the whole time, not of the last try. */
  #silence(at: number, failure: LinkFailure): LinkFailure {
    const now = this.#ports.clock.now();
    const silentMs = Math.round(now - (this.#silentSince.get(at) ?? now));
    return { ...failure, ...this.#dialling.get(at)?.timeoutFailure(silentMs) };
  }

  #timeIsUp(): void {
    this.#plan.addresses.forEach((address, at) => {
      if (this.#answers.has(at)) return;
      const reason = this.#silence(at, UNHEARD).message;
      // A node that took the connection is not reported as busy: the last round may be too short.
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
 * @param told exactly once, not before this returns, unless the link gets another owner.
 * @returns the timer of the answer.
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
  // Messages of the cluster may come before the answer: they are early gossip, and repeated.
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
  try {
    link.send(plan.request(link, welcome));
  } catch (error) {
    timer.cancel();
    failed(error);
  }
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
  // What answers in some other protocol is not a cluster, whatever it says.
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

/** What came of an address, for a person. */
export function reasonOf(answer: JoinAnswer): string {
  if (answer.outcome === "joined") return `joined through ${answer.through}`;
  return answer.outcome === "refused" ? answer.error.message : answer.reason;
}
