import type { Millis } from "../core/mod.ts";
import type { SupervisionOptions, WorkerProtocol } from "./supervision/mod.ts";
import type { ProgramView } from "../wire/mod.ts";
import type { ServiceFeatures } from "../rpc/mod.ts";

/** How a program is run so that it serves, as a person says it; the names are those of a file. */
export interface ProgramOptions extends ServiceFeatures {
  /** The program, and what it is given. */
  command: readonly string[];
  /** What it offers. Default: a service of its own name; of the protocol `none` nothing. */
  services?: readonly string[];
  /** The `schema`, `cache` and `subscribe` of each service, if it has several. */
  perService?: Readonly<Record<string, ServiceFeatures>>;
  /** Processes: so many, or `MIN..MAX`, of which more run while calls wait. Default 1. */
  workers?: number | string;
  /** Calls at once in one worker. Default 1; with the protocol `plain` no more. */
  concurrency?: number;
  /** Calls that wait for a worker; past it they are refused with `OVERLOADED`. Default 256. */
  queue?: number;
  /**
   * What it speaks: `messages`, as in the section "Workers" of the protocol's document; `plain`, a
   * line of JSON out for each line in; or `none`: it is only kept running. Default `messages`.
   */
  protocol?: WorkerProtocol;
  /** Where it runs. Default: where the node does. */
  cwd?: string;
  /** What it finds in its environment beside the node's. */
  env?: Readonly<Record<string, string>>;
  /** Memory of a worker and all that it started past which it is replaced, as `300M`. */
  maxMemory?: number | string;
  /** Milliseconds until a worker has to be ready. Default 10,000. */
  startTimeoutMs?: Millis;
  /** Milliseconds that calls have which are under way in a worker that ends. Default 30,000. */
  drainTimeoutMs?: Millis;
  /** Milliseconds between asking a worker to end and killing it. Default 5,000; a daemon 15,000. */
  stopTimeoutMs?: Millis;
  /** Milliseconds behind a call's deadline after which its worker is hung. Default 30,000. */
  hungAfterMs?: Millis;
  /** Programs of this node that have to be ready before it is started. Default none. */
  after?: readonly string[];
  /**
   * The group that it belongs to. All programs of a group run on one member of the cluster at a
   * time: the one that holds its lock.
   */
  group?: string;
  /**
   * Whether the program itself refuses to work under an old token of its group. One of the protocol
   * `none` has to, since it may outlive its node. Default false.
   */
  fenced?: boolean;
}

/** A program that is run, with every default in its place. */
export interface ProgramPlan {
  /** What it is called. */
  readonly name: string;
  /** The program, and what it is given. */
  readonly command: readonly string[];
  /** What it offers. */
  readonly services: readonly string[];
  /** The features of those services that have any. */
  readonly features?: Readonly<Record<string, ServiceFeatures>>;
  /** Where it runs; `undefined`: where the node does. */
  readonly cwd: string | undefined;
  /** What it finds in its environment beside the node's. */
  readonly env: Readonly<Record<string, string>>;
  /** Programs that have to be ready before it. */
  readonly after: readonly string[];
  /** The group that says where it runs; `undefined`: here. */
  readonly group: string | undefined;
  /** How its workers are kept. */
  readonly supervision: SupervisionOptions;
}

/** A program that a node keeps running, as its starter sees it. */
export interface ServedProgram {
  /** How it and its workers are. */
  status(): ProgramView;
  /**
   * Replaces each worker by a new one that is ready before the old one ends: no call is lost.
   *
   * @throws {ClusterError} `RELOAD_FAILED` when a new one is no good: the old ones go on.
   */
  reload(): Promise<void>;
  /** Ends each worker in order, and starts it anew; what was counted of crashes is forgotten. */
  restart(): Promise<void>;
  /** Ends it in order: calls that are under way are answered, those that wait are refused. */
  stop(): Promise<void>;
  /** Runs so many workers from now on, or `"MIN..MAX"`. */
  scale(workers: number | string): void;
}
