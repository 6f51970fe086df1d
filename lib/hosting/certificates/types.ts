import type { Millis, NodeId } from "../../base/core/mod.ts";
import type { Certify, Challenge } from "../web/mod.ts";
import type { CertificateObstacle } from "./obstacles.ts";

/** One name, as `muster certs` shows it. Times are in Unix milliseconds. */
export interface CertificateView {
  /** The host name. */
  readonly host: string;
  /** The applications that serve it; none if its certificate is only kept until it expires. */
  readonly apps: readonly string[];
  /** Whether it has a certificate that clients accept. */
  readonly state: "valid" | "expired" | "missing";
  /** When its certificate expires. */
  readonly expiresAt: number | null;
  /** When the next order is due. */
  readonly nextOrderAt: number | null;
  /** Whether an order is in progress. */
  readonly isOrdering: boolean;
  /** The attempts since the last success. */
  readonly attempts: number;
  /** Why it was not issued or renewed. */
  readonly problem: string | null;
}

/** The reply to `muster certs`. */
export interface CertificatesView {
  /** What `certs setup` has set. */
  readonly account: { readonly email: string; readonly directory: string } | null;
  /** After `certs setup`: why the CA could not be checked. */
  readonly warning?: string;
  /** Sorted by host name. */
  readonly certificates: readonly CertificateView[];
}

/** What certificates need to know about deploys. All of it comes from local copies. */
export interface CertificateUsers {
  /** The names of live releases with `"tls": "auto"`, each with its applications. */
  wanted(): ReadonlyMap<string, readonly string[]>;
  /** The names whose keys a member may have, because their programs are placed there. */
  allowed(node: NodeId): ReadonlySet<string>;
  /** The live members that accept deploys. */
  members(): readonly NodeId[];
}

/** The certificates of a secured cluster, as deploys use them. */
export interface AppCertificates {
  /** Keeps a route of this member supplied. */
  readonly certify: Certify;
  /** The names on this member whose certificates, if they have any, it has yet to fetch. */
  awaitedHosts(): string[];
  /** On the master: why no certificate can be ordered now. */
  obstacle(): CertificateObstacle | undefined;
  /** On the master: warns if the CA's weekly limit would delay `hosts`, deployed with `others`. */
  limitWarnings(hosts: readonly string[], others: readonly string[]): string[];
  /** On the master: every name that is wanted or stored. */
  views(): CertificateView[];
  /** How many names may have a certificate. */
  capacity(): number;
  /** On the master: whether a certificate is stored for a name. */
  has(host: string): boolean;
  /** On the master: deletes these names' certificates and keys, without revoking them. */
  delete(hosts: readonly string[]): Promise<void>;
}

/** How to reach a CA. */
export interface CaSettings {
  readonly email: string;
  /** The URL of its ACME directory. */
  readonly directory: string;
  /** Further roots to trust for that URL, as PEM. */
  readonly directoryCa?: string;
}

/** An order that the CA knows. */
export interface PlacedOrder {
  readonly url: string;
  /** The private key of the certificate that it asks for. */
  readonly key: string;
}

/** An order for one name. */
export interface Order extends CaSettings {
  readonly host: string;
  readonly accountKey: string;
  readonly signal: AbortSignal;
  /** What an earlier attempt has saved. */
  readonly placed?: PlacedOrder | undefined;
  /** The chain that it renews, if that is from the same CA and account. */
  readonly replaces?: string | undefined;
  /** Resolves once any later attempt would resume this order. */
  save(placed: PlacedOrder): Promise<void>;
  /** Resolves once the CA may validate. */
  publish(challenge: Challenge): Promise<void>;
}

/** The result of an order. */
export interface Issued {
  readonly chain: string;
  readonly key: string;
  readonly notBefore: Millis;
  readonly notAfter: Millis;
}

/** What a failed attempt means for the next one. */
export type Setback = {
  /** The pause that the CA asks for. */
  readonly retryAfterMs?: Millis;
  /**
   * `dead`: the order cannot yield a certificate. `stalled`: it has yielded none, although the CA
   * is up. `unknown`: the CA did not say.
   */
  readonly order?: "dead" | "stalled" | "unknown";
};

/** A request for a certificate's renewal information. */
export interface RenewalQuery extends CaSettings {
  readonly chain: string;
  readonly signal: AbortSignal;
}

/** The CA's answer to it. */
export interface RenewalInfo {
  /** A time in the suggested window; absent if the CA offers none. */
  readonly renewAt?: Millis;
  /** When to ask again; 0 if the CA does not say. */
  readonly retryAfterMs: Millis;
}

/** An ACME client. */
export interface Acme {
  /** A new private key, as PEM. */
  createKey(): string;
  /** Makes one attempt. The `details` of its error are a {@linkcode Setback}. */
  order(order: Order): Promise<Issued>;
}
