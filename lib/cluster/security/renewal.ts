import {
  type Clock,
  ClusterError,
  type Metric,
  type Millis,
  type Random,
  Signal,
  sleep,
} from "../../base/core/mod.ts";
import type { AdmissionCalls } from "./admission_calls.ts";
import { renewalRequest } from "./certificate_issuer.ts";
import { parseAdmitted } from "./ask_admission.ts";
import { CLOCK_LEEWAY_MS, RENEW_RETRY_MS, RENEWAL_LOOK_MS } from "./rules/mod.ts";
import type { SecuredIdentity } from "./secured_identity.ts";
import type { PolicyKeeper } from "./policy_keeper.ts";

/** Renews a member's certificate well before it expires, without closing links. */
export class Renewal {
  /** Fires when the new certificate is in use. */
  readonly onRenewed = new Signal();
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #identity: SecuredIdentity;
  readonly #calls: AdmissionCalls;
  readonly #warn: (message: string) => void;
  /** Spreads out the renewals of members that joined together. */
  #jitter: number | undefined;
  /** When an early renewal is due, in Unix milliseconds. */
  #dueAt: Millis = Infinity;
  /** The new CA that the early renewal is for. */
  #signer: string | undefined;
  #wake: (() => void) | undefined;
  /** The earliest next attempt, on the monotonic clock. */
  #notBefore: Millis = -Infinity;

  /** `warn` reports a certificate that cannot be renewed and is expiring or was copied. */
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

  /** Renews the certificate after about two thirds of its lifetime. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { dueAt, lifeMs, endsAt } = this.#times();
      const wallTime = this.#clock.wallTime();
      // A wall clock that jumps must not cause repeated renewals.
      if (wallTime < dueAt || this.#clock.now() < this.#notBefore) {
        const waitMs = Math.max(dueAt - wallTime, this.#notBefore - this.#clock.now());
        await this.#pause(Math.min(waitMs, RENEWAL_LOOK_MS), signal);
        continue;
      }
      const asked = this.#dueAt;
      try {
        await this.renew();
        // Another rotation was announced meanwhile, and needs its own renewal.
        if (this.#dueAt !== asked) continue;
        this.#dueAt = Infinity;
        this.#notBefore = this.#clock.now() + lifeMs / 6;
      } catch (error) {
        const hasTwin = error instanceof ClusterError && error.code === "IDENTITY_TAKEN";
        if (hasTwin || endsAt - wallTime < lifeMs / 10) {
          const when = new Date(endsAt).toISOString();
          this.#warn(`This node's certificate expires at ${when}, and cannot be renewed: ${error}`);
        }
        // Retry soon during a rotation: many members renew at once, and the old CA is about to go.
        const isUrgent = asked !== Infinity ||
          (error instanceof ClusterError && error.code === "OVERLOADED");
        const pauseMs = isUrgent ? RENEW_RETRY_MS * this.#random.next() : lifeMs / 120;
        this.#notBefore = this.#clock.now() + pauseMs;
      }
    }
  }

  /**
   * Schedules a renewal at a random time within `overMs`, because the CA `signer` now signs.
   * Repeated calls for the same CA keep that time.
   */
  renewWithin(signer: string, overMs: Millis, now: Millis): void {
    if (signer === this.#signer) return;
    this.#signer = signer;
    this.#dueAt = now + overMs * this.#random.next();
    this.#notBefore = -Infinity;
    this.#wake?.();
  }

  /** Requests a certificate for a new key from the master, and starts using it. */
  async renew(): Promise<void> {
    const { cryptography, current } = this.#identity;
    const pair = await this.#identity.keyPairToCome();
    const wish = await renewalRequest(cryptography, current, pair);
    const admitted = parseAdmitted(await this.#calls.leader({ op: "renew", ...wish }));
    this.#identity.replace({ ...current, ...admitted, privateKey: pair.privateKey });
    this.onRenewed.emit();
  }

  #times(): { dueAt: Millis; lifeMs: Millis; endsAt: Millis } {
    const [own] = this.#identity.cryptography.factsOf(this.#identity.current.chain.slice(0, 1));
    const { notBefore = 0, notAfter = 0 } = own ?? {};
    const lifeMs = notAfter - notBefore - CLOCK_LEEWAY_MS;
    this.#jitter ??= 0.9 + 0.2 * this.#random.next();
    const usualAt = notAfter - (lifeMs / 3) * this.#jitter;
    return { dueAt: Math.min(usualAt, this.#dueAt), lifeMs, endsAt: notAfter };
  }

  /** Sleeps until the time is up, or `renewWithin` changes the schedule. */
  async #pause(ms: Millis, signal: AbortSignal): Promise<void> {
    const news = new AbortController();
    this.#wake = () => news.abort();
    await sleep(this.#clock, ms, signal, news.signal);
    this.#wake = undefined;
  }
}

/** Certificate expiry and policy age. */
export function* securityMetrics(
  { cryptography, current }: Pick<SecuredIdentity, "cryptography" | "current">,
  { ageMs }: Pick<PolicyKeeper, "ageMs">,
): Iterable<Metric> {
  // The second certificate is the CA's, possibly cross-signed.
  const [own, authority] = cryptography.factsOf(current.chain);
  if (own !== undefined) {
    yield ["muster_certificate_expiry_timestamp_seconds", own.notAfter / 1_000];
  }
  if (authority !== undefined) {
    yield ["muster_authority_expiry_timestamp_seconds", authority.notAfter / 1_000];
  }
  if (ageMs !== undefined) yield ["muster_policy_age_seconds", ageMs / 1_000];
}
