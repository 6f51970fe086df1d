import {
  type Clock,
  ClusterError,
  type Metric,
  type Millis,
  type Random,
  Signal,
  sleep,
} from "../core/mod.ts";
import type { AdmissionCalls } from "./admission_calls.ts";
import { renewalRequest } from "./admission_desk.ts";
import { parseAdmitted } from "./ask_admission.ts";
import { CLOCK_LEEWAY_MS, RENEW_RETRY_MS, RENEWAL_LOOK_MS } from "./rules/mod.ts";
import type { SecuredIdentity } from "./secured_identity.ts";
import type { PolicyKeeper } from "./policy_keeper.ts";

/** Gives a member its next certificate long before the last one ends; links stay open meanwhile. */
export class Renewal {
  /** The node shows its next certificate. */
  readonly onRenewed = new Signal();
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #identity: SecuredIdentity;
  readonly #calls: AdmissionCalls;
  readonly #warn: (message: string) => void;
  /** Members that were let in together part by chance. */
  #jitter: number | undefined;
  /** When it is to be renewed sooner than usual, in milliseconds since 1970. */
  #dueAt: Millis = Infinity;
  /** The authority for whose sake that is. */
  #signer: string | undefined;
  #wake: (() => void) | undefined;
  /** No renewal comes before this, on the clock of the machine. */
  #notBefore: Millis = -Infinity;

  /** @param warn told when the certificate is about to end, and cannot be renewed. */
  constructor(
    { clock, random }: { readonly clock: Clock; readonly random: Random },
    identity: SecuredIdentity,
    calls: AdmissionCalls,
    warn: (message: string) => void,
  ) {
    this.#clock = clock;
    this.#random = random;
    this.#identity = identity;
    this.#calls = calls;
    this.#warn = warn;
  }

  /** Renews the certificate each time that two thirds of its life are over. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { dueAt, lifeMs, endsAt } = this.#times();
      const wallTime = this.#clock.wallTime();
      // A clock that leaps must not have it renewed again and again.
      if (wallTime < dueAt || this.#clock.now() < this.#notBefore) {
        const waitMs = Math.max(dueAt - wallTime, this.#notBefore - this.#clock.now());
        await this.#pause(Math.min(waitMs, RENEWAL_LOOK_MS), signal);
        continue;
      }
      const asked = this.#dueAt;
      try {
        await this.renew();
        // What was heard meanwhile of another authority is still to be done.
        if (this.#dueAt !== asked) continue;
        this.#dueAt = Infinity;
        this.#notBefore = this.#clock.now() + lifeMs / 6;
      } catch (error) {
        const hasTwin = error instanceof ClusterError && error.code === "IDENTITY_TAKEN";
        if (hasTwin || endsAt - wallTime < lifeMs / 10) {
          const when = new Date(endsAt).toISOString();
          this.#warn(`This node's certificate expires at ${when}, and cannot be renewed: ${error}`);
        }
        // When another authority signs, many ask at once, and the old certificate is soon worth
        // nothing.
        const isUrgent = asked !== Infinity ||
          (error instanceof ClusterError && error.code === "OVERLOADED");
        const pauseMs = isUrgent ? RENEW_RETRY_MS * this.#random.next() : lifeMs / 120;
        this.#notBefore = this.#clock.now() + pauseMs;
      }
    }
  }

  /**
   * Renews it at some moment within that time, as another authority signs from now on. However
   * often it is told so, that moment stays.
   *
   * @param signer the pin of that authority.
   */
  renewWithin(signer: string, overMs: Millis, now: Millis): void {
    if (signer === this.#signer) return;
    this.#signer = signer;
    this.#dueAt = now + overMs * this.#random.next();
    this.#notBefore = -Infinity;
    this.#wake?.();
  }

  /** Asks the master for the next certificate, with another key, and shows that from now on. */
  async renew(): Promise<void> {
    const { cryptography, current } = this.#identity;
    const pair = await this.#identity.keyPairToCome();
    const wish = await renewalRequest(cryptography, current, pair);
    const admitted = parseAdmitted(await this.#calls.leader({ op: "renew", ...wish }));
    this.#identity.replace({ ...current, ...admitted, privateKey: pair.privateKey });
    this.onRenewed.emit();
  }

  /** When the certificate is to be renewed, and when it ends. */
  #times(): { dueAt: Millis; lifeMs: Millis; endsAt: Millis } {
    const [own] = this.#identity.cryptography.factsOf(this.#identity.current.chain.slice(0, 1));
    const { notBefore = 0, notAfter = 0 } = own ?? {};
    const lifeMs = notAfter - notBefore - CLOCK_LEEWAY_MS;
    this.#jitter ??= 0.9 + 0.2 * this.#random.next();
    const usualAt = notAfter - (lifeMs / 3) * this.#jitter;
    return { dueAt: Math.min(usualAt, this.#dueAt), lifeMs, endsAt: notAfter };
  }

  /** Waits, unless there is news before. */
  async #pause(ms: Millis, signal: AbortSignal): Promise<void> {
    const news = new AbortController();
    this.#wake = () => news.abort();
    await sleep(this.#clock, ms, signal, news.signal);
    this.#wake = undefined;
  }
}

/** When certificates end, and how new it is what the node knows of who may come in. */
export function* securityMetrics(
  { cryptography, current }: Pick<SecuredIdentity, "cryptography" | "current">,
  { ageMs }: Pick<PolicyKeeper, "ageMs">,
): Iterable<Metric> {
  // What comes behind a member's own certificate is that of the authority, or what leads to it.
  const [own, authority] = cryptography.factsOf(current.chain);
  if (own !== undefined) {
    yield ["muster_certificate_expiry_timestamp_seconds", own.notAfter / 1_000];
  }
  if (authority !== undefined) {
    yield ["muster_authority_expiry_timestamp_seconds", authority.notAfter / 1_000];
  }
  if (ageMs !== undefined) yield ["muster_policy_age_seconds", ageMs / 1_000];
}
