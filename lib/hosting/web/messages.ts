import type { ErrorData, LatencyCounts } from "../../base/core/mod.ts";
import type { PeerPlan, PeerStatus } from "./peer_plan.ts";
import type { RelayFailures, RelayState } from "./relay_types.ts";
import type {
  AssetStore,
  Challenge,
  HttpOptions,
  MemberFacts,
  RouteStanding,
  StaticPlan,
} from "./types.ts";

/** A certificate chain and its private key, as PEM. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

/** Where a route's requests go. */
export interface Rotation {
  active: readonly number[];
  standby: readonly number[];
  /** Default: active, and not held. */
  standing?: RouteStanding | undefined;
}

/** All that the proxy knows of a route. The node keeps it, and sends it again after a restart. */
export interface RouteState extends Rotation {
  readonly route: number;
  readonly program: string;
  readonly owner?: string | undefined;
  readonly release?: number | undefined;
  /** See `RouteContext.isForwarder`. */
  readonly isForwarder?: boolean;
  readonly store?: AssetStore;
  readonly static?: StaticPlan | undefined;
  readonly options: HttpOptions;
  readonly host: string;
  port: number;
  certificate: Certificate | undefined;
  /** With `basicAuth`: the result of `readLogins`, unless the secret is missing. */
  readonly logins?: readonly string[] | undefined;
  /** With `"tls": "auto"`: the certificates so far, by host name. */
  issued?: Readonly<Record<string, Certificate | undefined>>;
  /** Set until `CertifiedRoute.fetched`. */
  isFetchingCertificates?: boolean;
  /** Set for such a route's companion on port 80, which has no workers: the port of HTTPS. */
  readonly redirectsTo?: number | undefined;
  /** The companion's latest challenge. */
  challenge?: Challenge;
  /** See `ProxyRoute.isUp`, which a restarted proxy could not know otherwise. */
  isUp?: boolean;
}

/** `stopping` fails `/.muster/up`; `closed` also closes the ports. */
export type ProxyPhase = "serving" | "stopping" | "closed";

/** A request from the node. Both sides are the same build, so the format is private. */
export type Command =
  | { type: "open" | "restore"; state: RouteState }
  | { type: "upstreams"; route: number } & Rotation
  | { type: "certificate"; route: number; certificate: Certificate }
  | { type: "issued"; route: number; host: string; certificate: Certificate }
  | { type: "fetched"; route: number }
  | { type: "challenge"; route: number; challenge: Challenge }
  | { type: "drained"; route: number; upstream: number }
  | { type: "close"; route: number; timeoutMs: number }
  | { type: "peers"; plan: PeerPlan | null }
  | { type: "relays" } & RelayState
  | { type: "relays-drained"; ports: readonly number[] }
  | { type: "member"; facts: MemberFacts }
  | { type: "phase"; phase: ProxyPhase; timeoutMs: number };

/** A line from the proxy: may it release the responses that an application has sent so far? */
export type StandbyQuery = readonly [id: number, app: string];

/** A line from the node: a command, or the answer to the `StandbyQuery` with that id. */
export type NodeLine = readonly [id: number, content: Command | boolean];

/** The result of a command. */
export interface Reply {
  /** For `open`: the IP address and the port. */
  readonly host?: string;
  readonly port?: number;
  /** For `member` and the phase `stopping`: how long to keep serving. */
  readonly delayMs?: number;
  readonly error?: ErrorData;
}

/** A program's traffic since the last report. */
export interface TrafficReport {
  readonly program: string;
  /** Finished requests by status class, from 1xx to 5xx, and then the aborted ones. */
  readonly statuses: readonly number[];
  readonly inFlight: number;
  readonly forwarded: number;
  readonly latency: LatencyCounts;
  readonly latencySumMs: number;
}

/** Any other line of the proxy's standard output. */
export interface Report {
  /** The node gets only the programs that have any. */
  readonly traffic: readonly TrafficReport[];
  /** The routes, except those whose port could not be bound again. */
  readonly served: readonly number[];
  /** Why, once for each such port. */
  readonly bindFailures: readonly string[];
  /** The private ports that are not bound. */
  readonly relayFailures: RelayFailures;
  readonly peers?: PeerStatus | undefined;
  readonly log: readonly (readonly [route: number, line: string])[];
  readonly replies: readonly (readonly [id: number, reply: Reply])[];
}
