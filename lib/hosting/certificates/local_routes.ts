import { type Clock, sleep } from "../../base/core/mod.ts";
import type { CertifiedRoute, Challenge } from "../web/mod.ts";
import { CERTIFICATE_BATCH, CERTS_CHECK_MS, CERTS_REFRESH_MS } from "./limits.ts";
import type { ChallengeReply, Handed, Held } from "./requests.ts";

/** Gets the certificates that are newer than those held; `undefined` if no member can answer. */
type FetchNewer = (held: Held[]) => Promise<readonly Handed[] | undefined>;

/** Supplies this member's routes with certificates and challenges. It keeps keys only in memory. */
export class LocalRoutes {
  readonly #fetch: FetchNewer;
  readonly #routes = new Set<CertifiedRoute>();
  /** Shared by the routes, so that a new version of a program needs no other member. */
  readonly #held = new Map<string, Handed>();
  /** The host names for which a fetch has succeeded, whether or not it found a certificate. */
  readonly #answered = new Set<string>();
  /** The routes that still have a host name which is not in `#answered`. */
  readonly #fetching = new Set<CertifiedRoute>();
  /** The latest one, for a route that opens during an order. */
  #pending: { readonly host: string; readonly challenge: Challenge } | undefined;

  constructor(fetch: FetchNewer) {
    this.#fetch = fetch;
  }

  /** Gives a route what can be had now, and keeps it current until the result is called. */
  async add(route: CertifiedRoute): Promise<() => void> {
    this.#routes.add(route);
    this.#fetching.add(route);
    if (this.#pending && route.hosts.includes(this.#pending.host)) {
      await route.answer(this.#pending.challenge);
    }
    await this.#refresh(route.hosts.filter((host) => !this.#held.has(host)));
    return () => {
      this.#routes.delete(route);
      this.#fetching.delete(route);
    };
  }

  /** See `AppCertificates.awaitedHosts`. */
  awaitedHosts(): string[] {
    return [...new Set([...this.#fetching].flatMap(({ hosts }) => hosts))];
  }

  /** Resolves once the proxy answers a challenge, or says why it does not. */
  async answer(host: string, challenge?: Challenge): Promise<ChallengeReply> {
    if (challenge !== undefined) this.#pending = { host, challenge };
    const routes = [...this.#routes].filter(({ hosts }) => hosts.includes(host));
    const answers = await Promise.all(routes.map((route) => route.answer(challenge)));
    return answers.includes(true) ? "ready" : routes.length > 0 ? "unbound" : "absent";
  }

  /** Polls for new certificates. Without routes, it sends nothing. */
  async run(clock: Clock, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const hosts = new Set([...this.#routes].flatMap(({ hosts }) => hosts));
      for (const host of this.#answered.difference(hosts)) {
        this.#answered.delete(host);
        this.#held.delete(host);
      }
      await this.#refresh([...hosts]);
      await sleep(clock, this.#held.size < hosts.size ? CERTS_CHECK_MS : CERTS_REFRESH_MS, signal);
    }
  }

  async #refresh(hosts: readonly string[]): Promise<void> {
    const issuedAt = (host: string) => this.#held.get(host)?.issuedAt ?? 0;
    const held = hosts.map((host) => ({ host, issuedAt: issuedAt(host) }));
    while (held.length > 0) {
      const asked = held.splice(0, CERTIFICATE_BATCH);
      const newer = await this.#fetch(asked);
      if (newer === undefined) continue;
      for (const { host } of asked) this.#answered.add(host);
      for (const each of newer) {
        if (each.issuedAt > issuedAt(each.host)) this.#held.set(each.host, each);
      }
    }
    for (const route of this.#routes) {
      const isComplete = route.hosts.every((host) => this.#answered.has(host));
      for (const host of route.hosts) {
        const certificate = this.#held.get(host);
        if (certificate !== undefined) await route.install(host, certificate);
      }
      if (!isComplete) continue;
      const wasFetching = this.#fetching.delete(route);
      if (wasFetching) await route.fetched();
    }
  }
}
