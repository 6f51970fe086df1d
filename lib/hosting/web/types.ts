import type {
  Clock,
  ErrorCode,
  Isolation,
  LatencyHistogram,
  Processes,
} from "../../base/core/mod.ts";
import type { Relays } from "./relay_types.ts";
import type { PeerPlan, PeerStatus } from "./peer_plan.ts";

/** The `http` options of a web program. */
export interface HttpOptions {
  /** The port that the proxy listens on; 0 picks a free one. */
  readonly port: number;
  /** The address that the proxy listens on. Default: the node's. */
  readonly bind?: string;
  /**
   * The host names that the program serves, like `example.com` or `*.example.com`, so that several
   * programs can share a port. Default: every name that no other program on the port serves.
   */
  readonly hosts?: readonly string[];
  /** The prefix of whole path segments that it serves, like `/api`. Default: `/`. */
  readonly path?: string;
  /** Whether workers get requests without that prefix. Default: false. */
  readonly stripPath?: boolean;
  /** Host names that are redirected to the first of `hosts`. Default: none. */
  readonly redirectFrom?: readonly string[];
  /** Set if the workers speak HTTP/2 without TLS, as gRPC servers do. Default: HTTP/1.1. */
  readonly upstream?: "h2c";
  /** For a deployed application: the HTML file of the release that `muster maintenance` shows. */
  readonly maintenancePage?: string;
  /** A path that answers 2xx when a worker is ready. Default: ready when its port accepts. */
  readonly health?: string;
  /**
   * PEM files to serve HTTPS with, relative to the program's directory. A reload rereads them. A
   * deployed program can name two secrets instead, or get certificates by ACME with `"auto"`.
   */
  readonly tls?:
    | { readonly cert: string; readonly key: string }
    | { readonly certSecret: string; readonly keySecret: string }
    | "auto";
  /** For a deployed application: a secret of `user:password` lines, one of which clients need. */
  readonly basicAuth?: string;
  /** The IP addresses or CIDR ranges of the visitors that it admits. Default: all. */
  readonly allowFrom?: readonly string[];
  /** A login service that must approve each request. Default: none. */
  readonly forwardAuth?: ForwardAuthOptions;
  /** The IP addresses or CIDR ranges whose `X-Forwarded-*` headers are kept. Default: none. */
  readonly trustedProxies?: readonly string[];
  /**
   * Whether those peers are TCP load balancers, which name the visitor in a PROXY protocol header.
   * All programs on the port must agree. Default: false.
   */
  readonly proxyProtocol?: boolean;
  /** Whether text responses and files are compressed with gzip. Default: false. */
  readonly compress?: boolean;
  /** Response headers to set, or with `null` to remove. Default: none. */
  readonly headers?: Readonly<Record<string, string | null>>;
  /**
   * For a deployed application: URL prefixes, each with a directory of the release. If a worker
   * answers 404 there, the file is served from another release.
   */
  readonly assets?: Readonly<Record<string, string>>;
  /** Whether each request adds a line to the program's log. Default: false. */
  readonly accessLog?: boolean;
  /** How long a worker may take to begin its response before a 504. Default: 60,000. */
  readonly responseTimeoutMs?: number;
  /** How long a client's connection stays open after its last response. Default: 75,000. */
  readonly idleTimeoutMs?: number;
  /** The largest request body; a larger one gets 413. Default: no limit. */
  readonly maxBodyBytes?: number;
  /** With `tls`: false turns HTTP/2 off, for all programs on the port. Default: true. */
  readonly http2?: boolean;
  /** Sends each client address to one worker while that is ready. Default: the least busy one. */
  readonly affinity?: "address";
  /**
   * For a deployed application: whether every member that may vote serves the program's names, and
   * forwards requests to the members that run it. Default: false.
   */
  readonly forward?: boolean;
  /**
   * How long `/.muster/up` fails before a stopping or drained node stops serving. Default: 7,000
   * if that path was requested in the last minute, otherwise 0.
   */
  readonly shutdownDelayMs?: number;
}

/** How the proxy asks a login service, such as Authelia or oauth2-proxy, about a request. */
export interface ForwardAuthOptions {
  /** The HTTP or HTTPS URL that gets a GET with the request's headers. A 2xx admits the request. */
  readonly url: string;
  /** The headers of that answer that the worker gets, like `Remote-User`. Default: none. */
  readonly copyHeaders?: readonly string[];
}

/** Those options as the proxy gets them. */
export interface ForwardAuthPlan extends ForwardAuthOptions {
  /** Set if the URL's host is in the application's `names`: the `portRoute` that it leads to. */
  readonly relayRoute?: string;
}

/** A program that is a directory of its release. */
export interface StaticOptions {
  /** The directory, relative to the release. */
  readonly directory: string;
  /** A file in it that stands in for missing pages, with status 200. */
  readonly fallback?: string;
  /** A file in it that is the body of a 404. */
  readonly notFound?: string;
  /** Response headers, by file or directory, like `/assets/`. */
  readonly headers?: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

/** Those options with normalized paths, and where the files are listed. */
export interface StaticPlan extends StaticOptions {
  /**
   * A file in the {@linkcode AssetStore} with an {@linkcode AssetEntry} per line. Without it, the
   * files are those in `MemberFacts.project`.
   */
  readonly index?: string;
  /** The paths that are served even if git ignores them. */
  readonly needed?: readonly string[];
}

/** The traffic of one program on this node. Totals survive reloads and restarts of the proxy. */
export interface HttpStatistics {
  /** Finished requests. */
  readonly requests: number;
  /** Finished requests by status class. */
  readonly statuses: Readonly<Record<StatusClass, number>>;
  /** Requests that are waiting or being served, including open WebSockets. */
  readonly inFlight: number;
  /** Requests that other members have answered. They count there, and in no other number here. */
  readonly forwarded: number;
  /** The time from a request's headers to its response's headers. */
  readonly latency: LatencyHistogram;
  /** The traffic of the last ten seconds. */
  recent(): RecentTraffic;
}

/** A program's requests in the last ten seconds. */
export interface RecentTraffic {
  /** Their rate, by status class. */
  readonly perSecond: Readonly<Record<StatusClass, number>>;
  /** Their latency. */
  readonly latency: LatencyHistogram;
}

/** The first digit of a status code, or `aborted` if the client left before the response. */
export type StatusClass = "1xx" | "2xx" | "3xx" | "4xx" | "5xx" | "aborted";

/** Where a deployed program's other releases are. */
export interface AssetStore {
  /** It has `objects/HASH`, and the file `assets` with an {@linkcode AssetEntry} per line. */
  readonly directory: string;
  /** The program's own release. */
  readonly release: number;
}

/** A file that the proxy may serve, with the releases that have its path. */
export type AssetEntry = readonly [path: string, hash: string, size: number, releases: number[]];

/** What the proxy needs from its node. */
export interface ProxyContext {
  /** The node's clock. */
  readonly clock: Clock;
  /** Starts the proxy process. */
  readonly processes: Processes;
  /** The default for `bind`: the host that the node listens on. */
  readonly host: string;
  /** The directory of deployed applications, which is all that the proxy may read. */
  readonly apps?: string | undefined;
  /** Whether the proxy port admits only this user and root, as the node's own port does. */
  readonly checksUsers?: boolean | undefined;
  /** Reports what an operator should know, such as a restart of the proxy. */
  warn(message: string, code?: ErrorCode): void;
}

/**
 * Which requests a version of a program gets: none before its trial, all while it is current, and
 * as `standby` those that the version on trial cannot answer.
 */
export type WebRole = "unused" | "active" | "standby";

/** A route's part in a switch between versions. */
export interface RouteStanding {
  /** Whether its version is the next, the current or the previous one. */
  readonly role: WebRole;
  /**
   * Set while its version is being replaced. The route then keeps its host names even without
   * workers, and each request for them waits this long for a worker of either version.
   */
  readonly holdMs?: number | undefined;
}

/** An HTTP-01 challenge (RFC 8555, section 8.3). */
export interface Challenge {
  /** The last part of the path that the CA requests. */
  readonly token: string;
  /** The body that it expects. */
  readonly answer: string;
}

/** A route with `"tls": "auto"`, as the source of its certificates sees it. Nothing rejects. */
export interface CertifiedRoute {
  /** Its host names, in lower case. */
  readonly hosts: readonly string[];
  /** Serves a name with a chain and its key, as PEM. Passing the same object again is free. */
  install(
    host: string,
    certificate: { readonly cert: string; readonly key: string },
  ): Promise<void>;
  /** Says that it has all certificates issued so far. Until then, handshakes wait for theirs. */
  fetched(): Promise<void>;
  /** Replaces its challenge, if one is given. Resolves to whether port 80 is being served. */
  answer(challenge?: Challenge): Promise<boolean>;
}

/** Installs a route's current certificates, and later ones until the result is called. */
export type Certify = (route: CertifiedRoute) => Promise<() => void>;

/** What a route needs from its program. */
export interface RouteContext {
  /** The program's application. Only its own programs can take over the route's host names. */
  readonly owner?: string | undefined;
  /** The number of that application's release. */
  readonly release?: number | undefined;
  /** Whether the route leads to the other members' instances of the program, and not to workers. */
  readonly isForwarder?: boolean;
  /** Set if the proxy serves files in the place of the workers, whose ports are mere names. */
  readonly static?: StaticPlan | undefined;
  /** The route's first role. Default: `active`. */
  readonly role?: WebRole;
  /** The base for relative `tls` paths. Default: the node's directory. */
  readonly cwd?: string | undefined;
  /** Set if the program is isolated, so that its links must not lead those paths elsewhere. */
  readonly isolation?: Isolation | undefined;
  /** The source of certificates for `"tls": "auto"`. */
  readonly certify?: Certify | undefined;
  /** Receives the lines of the access log, and the workers' failures. */
  log?(line: string): void;
  /** The program's secrets, masked in those lines. Only those of `tls` reach the proxy. */
  secrets?(): Readonly<Record<string, string>> | undefined;
}

/**
 * The way from a port to the workers of one instance of a program.
 *
 * A route and its successor may share a port and host names, whatever their programs are called. A
 * request goes to the newest of them that has an active worker; the others' workers, then standby
 * workers, are the fallback.
 */
export interface Route {
  /** The address that the proxy listens on. */
  readonly host: string;
  /** The port that the proxy listens on; never 0. */
  readonly port: number;
  /** False while the proxy is restarting, or cannot get the port back. */
  readonly isServed: boolean;
  /**
   * Replaces the workers, by their ports on 127.0.0.1. Standby workers get a request only when no
   * active one answers. The standing changes with them, if it is given. Resolves once the proxy
   * routes accordingly; never rejects.
   */
  setUpstreams(
    active: readonly number[],
    standby?: readonly number[],
    standing?: RouteStanding,
  ): Promise<void>;
  /**
   * Resolves once a worker that `setUpstreams` has removed has no request in flight; never rejects.
   * A WebSocket or an event stream may never end, so the caller needs a timeout.
   */
  drained(upstream: number): Promise<void>;
  /**
   * Rereads the `tls` files, if there are any.
   *
   * @throws {ClusterError} if they are unusable. The previous certificate stays in use.
   */
  reloadTls(): Promise<void>;
  /** The program's traffic over all of its routes, at most a quarter of a second old. */
  statistics(): HttpStatistics;
  /**
   * Removes the route, and closes its port gracefully unless another route uses it. Resolves when
   * its requests have finished, or have been cut off after `timeoutMs`; never rejects.
   */
  close(timeoutMs: number): Promise<void>;
}

/** A web program with `tls` and `hosts`. */
export interface SecureSite {
  /** Its `port`. */
  readonly port: number;
  /** Its `hosts`. */
  readonly hosts: readonly string[];
}

/** A web program with `path`. Its `hosts` are in lower case. */
export interface PrefixedSite extends SecureSite {
  /** Its `bind`. */
  readonly bind: string | undefined;
  /** Its `path`, without a final slash. */
  readonly prefix: string;
}

/** A web program that is about to open its route. Without `path`, its `prefix` is empty. */
export interface StartingSite extends PrefixedSite {
  /** Its name. */
  readonly program: string;
  /** Whether it has `tls`. */
  readonly isSecure: boolean;
}

/** An application whose requests get 503. */
export interface Maintenance {
  /** Its name. */
  readonly app: string;
  /** Its own pages in base64, by their `maintenancePage`. */
  readonly pages: Readonly<Record<string, string>>;
}

/** What a proxy knows of its member, apart from the routes. */
export interface MemberFacts {
  /** Whether `muster drain` applies to it, which fails `/.muster/up`. */
  readonly isDrained?: boolean;
  /** Includes those that are stopped or run elsewhere. Their names get no other certificate. */
  readonly secureSites?: readonly SecureSite[];
  /** Likewise for the programs with `path`, whose requests go to no shorter prefix. */
  readonly prefixedSites?: readonly PrefixedSite[];
  /** The programs whose handshakes and requests wait. */
  readonly startingSites?: readonly StartingSite[];
  /** The applications in maintenance. */
  readonly maintenance?: readonly Maintenance[];
  /** The applications that are moving to their standbys. */
  readonly moves?: readonly Move[];
  /** The applications whose responses to unsafe methods wait for their standbys. */
  readonly awaitedStandbys?: readonly AwaitedStandby[];
  /** The directory of `muster dev`. The proxy may read it, if it is set before that starts. */
  readonly project?: string;
}

/** The standby of an application with `standby.wait`. */
export interface AwaitedStandby {
  /** The application's name. */
  readonly app: string;
  /** Resolves when the responses so far may leave, and rejects if they must not. Node only. */
  confirm(): Promise<void>;
}

/** An application whose programs stop on one member and start on another. */
export interface Move {
  /** The application's name. */
  readonly app: string;
  /** Differs between the stages of an application's moves. */
  readonly id: number;
  /** `stopping` lasts until the master has decided where the programs start. */
  readonly stage: "stopping" | "starting";
  /** How long each request, or connection to a private port, may wait for a worker. */
  readonly holdMs: number;
  /** The programs that are expected to start, as `APP/PROGRAM`. */
  readonly programs: readonly string[];
  /** The services whose calls wait too. */
  readonly services: readonly string[];
}

/** A node's HTTP proxy. Its process runs only while there are routes or peers. */
export interface WebProxy {
  /** The id of the proxy process, while it runs. */
  readonly pid: number | undefined;
  /** How often the process has ended unexpectedly. */
  readonly restarts: number;
  /** The version of Deno, if that has known faults on the proxy's paths. */
  readonly outdatedRuntime?: string | undefined;
  /** Its private ports, which `drain` leaves open. */
  readonly relays: Relays;
  /** The state of the proxy port, while the process runs with a plan. */
  readonly peerStatus: PeerStatus | undefined;
  /**
   * Opens the proxy port and connects to the other members' proxies, or with `null` stops that.
   *
   * @throws {ClusterError} if the proxy cannot be started.
   */
  setPeers(plan: PeerPlan | null): void;
  /**
   * Binds or shares a port. Until the route has workers, requests wait briefly and then get 503.
   *
   * @throws {ClusterError} naming the port and the program, if the port is in use, another program
   * that is not being replaced serves the same hosts, the certificate is unusable, or the proxy
   * cannot be started.
   */
  open(program: string, options: HttpOptions, context?: RouteContext): Promise<Route>;
  /**
   * For a node that is stopping: fails `/.muster/up`, keeps serving for `shutdownDelayMs`, then
   * closes the ports gracefully. Resolves when every connection is closed, at most `timeoutMs`
   * after the ports, or on `resume`. Stop the workers afterwards. Never rejects.
   */
  drain(timeoutMs: number): Promise<void>;
  /**
   * Replaces what it knows of its member, and resolves with the milliseconds that load balancers
   * may need to notice. This starts no process. Never rejects.
   */
  describe(facts: MemberFacts): Promise<number>;
  /** Cancels `drain`: the ports of the open routes listen again. */
  resume(): void;
  /** Ends the proxy process at once, for good. */
  stop(): Promise<void>;
}
