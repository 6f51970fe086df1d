import {
  ClusterError,
  type Link,
  type LinkFailure,
  type Message,
  type Millis,
  type NodeId,
  type Ports,
  type Timer,
  type UserCheck,
} from "../core/mod.ts";
import { knowsOwnUser } from "../previous_release/mod.ts";
import { LATE_WELCOME_MS } from "./limits.ts";
import { checkIsNamed, isOfVoter } from "./link_standing.ts";
import { parseWelcome, type Welcome } from "./handshake.ts";
import type { ResolvedAddress } from "./resolve.ts";

const UNRESOLVED: Readonly<Record<"unknown" | "failed", LinkFailure>> = {
  unknown: { kind: "unreachable", message: "unknown host name", isNameUnknown: true },
  failed: { kind: "unreachable", message: "the DNS lookup failed", isNameUnknown: true },
};

/** The outcome of a dial. Exactly one of `opened` and `failed` is called, once. */
export interface OpenHandler {
  /** The other side welcomed us. Attach a handler at once: messages may follow in the same turn. */
  opened(link: Link, welcome: Welcome): void;
  /** There is no link. `refusal` is the error that the other side sent, when it sent one. */
  failed(failure: LinkFailure, refusal?: ClusterError): void;
  /**
   * The peer accepted the connection, but its welcome is late. The attempt continues for
   * `LATE_WELCOME_MS`. Without this method it fails instead.
   */
  late?(failure: LinkFailure): void;
}

/** A link being opened. `cancel` aborts it without calling the handler. */
export interface DialAttempt extends Timer {
  /** Whether the peer has accepted the connection. */
  readonly isAccepted: boolean;
  /** The failure to report if the caller times out after `ms`. */
  timeoutFailure(ms: Millis): LinkFailure;
}

/**
 * Opens a link: connects, sends the hello and waits for the welcome.
 *
 * @param timeout covers both connecting and the welcome.
 * @param expected the member that must answer, if known.
 */
export function dial(
  ports: Pick<Ports, "network" | "clock" | "userCheck">,
  address: ResolvedAddress,
  hello: Message,
  timeout: Millis,
  handler: OpenHandler,
  expected?: NodeId,
): DialAttempt {
  return new Handshake(ports, address, hello, timeout, handler, expected);
}

/** The dialling side of a handshake, from connecting to the welcome. */
class Handshake implements DialAttempt {
  isAccepted = false;
  readonly #handler: OpenHandler;
  readonly #userCheck: UserCheck | undefined;
  #timer: Timer;
  readonly #connecting: Timer;
  /** Set once connected. */
  #link: Link | undefined;
  /** Whether the outcome is decided. */
  #isOver = false;
  #isCancelled = false;

  constructor(
    { clock, network, userCheck }: Pick<Ports, "network" | "clock" | "userCheck">,
    address: ResolvedAddress,
    hello: Message,
    timeout: Millis,
    handler: OpenHandler,
    expected: NodeId | undefined,
  ) {
    this.#handler = handler;
    this.#userCheck = userCheck;
    const giveUp = (after: Millis) => {
      this.#connecting.cancel();
      this.#fail(this.timeoutFailure(after));
    };
    this.#timer = clock.setTimer(timeout, () => {
      if (this.#link === undefined || handler.late === undefined) return giveUp(timeout);
      this.#timer = clock.setTimer(LATE_WELCOME_MS, () => giveUp(timeout + LATE_WELCOME_MS));
      handler.late(this.timeoutFailure(timeout));
    });
    const connecting = {
      accepted: () => void (this.isAccepted = true),
      connected: (link: Link) => this.#greet(link, hello),
      failed: (failure: LinkFailure) => this.#fail(failure),
    };
    const { unresolved } = address;
    this.#connecting = unresolved === undefined
      ? network.dial(address, timeout, connecting, expected)
      : clock.setTimer(0, () => this.#fail(UNRESOLVED[unresolved]));
  }

  timeoutFailure(ms: Millis): LinkFailure {
    if (this.#link === undefined) {
      return { kind: "timeout", message: `no answer within ${ms} ms` };
    }
    const message = `it accepted the connection but sent nothing for ${ms} ms: ` +
      "it is overloaded or hung, or is not Muster";
    return { kind: "timeout", message, isMute: true };
  }

  cancel(): void {
    this.#end();
    this.#isCancelled = true;
    this.#connecting.cancel();
    this.#drop("given up");
  }

  #greet(link: Link, hello: Message): void {
    this.#link = link;
    this.isAccepted = true;
    if (this.#isOver) return link.close();
    link.attach({
      closed: (failure) => this.#fail(withoutWelcome(failure)),
      message: (message) => this.#checkUser(link, hello, message),
    });
    link.send(hello);
  }

  /** The other end has a user only once it is accepted, so this waits for its answer. */
  #checkUser(link: Link, hello: Message, answer: Message): void {
    const users = this.#userCheck;
    if (users === undefined || this.#isOver) return this.#receive(link, answer);
    const differs = hello["role"] === "member" && answer.type === "welcome" &&
      knowsOwnUser(answer["version"]) && (answer["ownUser"] === true) !== users.isOn;
    if (!differs && !users.isOn) return this.#receive(link, answer);
    const told = (refusal?: ClusterError): void => {
      link.resume();
      if (refusal === undefined) this.#receive(link, answer);
      else if (!this.#isOver) this.#refused(link, refusal);
    };
    link.pause();
    if (differs) users.reconcile(link, told);
    else users.check(link, told);
  }

  #receive(link: Link, message: Message): void {
    if (this.#isOver) return;
    let welcome: Welcome;
    try {
      welcome = parseWelcome(message);
      checkWelcome(link, welcome);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      const isRefusal = message.type === "refuse" || message.type === "error";
      if (isRefusal) return this.#refused(link, believed(link, error));
      return this.#refused(link, error.code === "BAD_MESSAGE" ? strangeAnswer(error) : error);
    }
    this.#end();
    link.batch = welcome.batch;
    this.#handler.opened(link, welcome);
  }

  /** Reports the failure only once the link has closed. The peer closes it too. */
  #refused(link: Link, refusal: ClusterError): void {
    this.#end();
    const failure: LinkFailure = { kind: "rejected", message: refusal.message };
    link.attach({
      message: () => {},
      closed: () => this.#isCancelled || this.#handler.failed(failure, refusal),
    });
    link.close(refusal.message);
  }

  #fail(failure: LinkFailure): void {
    if (this.#isOver) return;
    this.#end();
    this.#drop(failure.message);
    this.#handler.failed(failure, failure.error);
  }

  /** Nobody awaits this connection's end, so an orderly close could outlive the node or client. */
  #drop(message: string): void {
    this.#link?.close(message);
    this.#link?.abort?.({ kind: "local", message });
  }

  #end(): void {
    this.#isOver = true;
    this.#timer.cancel();
  }
}

/** Throws `IDENTITY_MISMATCH` unless the welcome matches the peer's certificate. */
function checkWelcome({ standing }: Link, { node }: Welcome): void {
  if (standing !== undefined && "identity" in standing) checkIsNamed(standing.identity.id, node.id);
}

/** Explains a link that ended before its welcome. A Muster node would have sent a reason. */
function withoutWelcome(failure: LinkFailure): LinkFailure {
  const { kind, foreign } = failure;
  if (foreign !== undefined) {
    return { ...failure, message: `what listens there is not Muster: it speaks ${foreign}` };
  }
  if (kind === "rejected") {
    return { ...failure, message: `what listens there is not Muster: ${failure.message}` };
  }
  if (kind !== "closed" && kind !== "reset") return failure;
  const message = `${failure.message}, without an answer: it exited, or is not Muster`;
  return { ...failure, message };
}

/** Refusals that are fatal to a member. In a secured cluster only voters are trusted with them. */
const FINAL: ReadonlySet<string> = new Set(["REMOVED", "OTHER_CLUSTER"]);

/** Downgrades a non-voter's fatal refusal, or one lying member could stop all that dial it. */
function believed(link: Link, refusal: ClusterError): ClusterError {
  if (!FINAL.has(refusal.code) || isOfVoter(link)) return refusal;
  const message = `a member that cannot verify this node rejected it: ${refusal.message}`;
  return new ClusterError("UNREACHABLE", message);
}

/** The error for a reply that is neither a welcome nor a refusal. */
function strangeAnswer(error: ClusterError): ClusterError {
  return new ClusterError("BAD_MESSAGE", `what listens there is not Muster: ${error.message}`);
}
