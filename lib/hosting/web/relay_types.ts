/** A private port on this member. */
export interface Relay {
  /** The loopback address to listen on. */
  readonly host: string;
  /** The port to listen on. */
  readonly port: number;
  /** The program that gets its connections, as `APP/NAME`, a `copyRoute` or a `portRoute`. */
  readonly program: string;
  /** A wildcard address to listen on instead, which publishes the port. */
  readonly bind?: string;
}

/** Leads the relays of some routes to another program. */
export interface RouteRedirect {
  /** What those routes start with. */
  readonly prefix: string;
  /** The program that gets their connections, as `APP/NAME`. */
  readonly target: string;
}

/** A ready worker of a program with `tcp` or `ports`. */
export interface TcpWorker {
  /** As in {@linkcode Relay}. */
  readonly program: string;
  /** The worker's own port on 127.0.0.1. */
  readonly port: number;
  /** The id of its copy. Under the program's own name, it claims to be the primary. */
  readonly copy?: string;
  /** Set if its version has been replaced. It gets clients only while the new one has no worker. */
  readonly isStandby?: boolean;
}

/** All that the proxy knows of private ports. */
export interface RelayState {
  /** Where to listen. It may have duplicates. */
  readonly relays: readonly Relay[];
  /** The workers on this member. */
  readonly workers: readonly TcpWorker[];
  /** The programs that are being replaced on this member: see {@linkcode Relays.expect}. */
  readonly expected?: readonly string[];
}

/** The addresses that cannot be bound, each with a message that says why. */
export type RelayFailures = readonly (readonly [address: string, message: string])[];

/** Keeps some relays open until it is disposed of. */
export interface RelayHold extends Disposable {
  /** Names one of them that is not bound now. The proxy keeps trying. */
  readonly problem: string | undefined;
  /** Returns itself. If there is a problem, it ends, and throws that as `ADDRESS_TAKEN`. */
  bound(): RelayHold;
}

/** A node's private ports. */
export interface Relays {
  /** Whether any is held. */
  readonly isNeeded: boolean;
  /** They apply to all relays, also to those that are open, from the next `hold` on. */
  redirects: readonly RouteRedirect[];
  /**
   * Opens relays, or shares those that are open. Resolves once the proxy has tried to bind them.
   *
   * @throws {ClusterError} if the proxy cannot be started.
   */
  hold(relays: readonly Relay[]): Promise<RelayHold>;
  /** Adds or removes a worker. Its established connections stay open. */
  setReady(worker: TcpWorker, isReady: boolean): void;
  /** Resolves when the removed workers on these ports have no request of a `portRoute` left. */
  drained(ports: readonly number[]): Promise<void>;
  /**
   * Makes the clients of a program's `portRoute`s wait on every member, until it is disposed of.
   */
  expect(program: string): Disposable;
}
