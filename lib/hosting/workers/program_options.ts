import type { Isolation, Json, Millis, StopSignal } from "../../base/core/mod.ts";
import type { SupervisionOptions, WorkerProtocol } from "./supervision/mod.ts";
import type { AwaitedStandby, Certify, HttpOptions, StaticPlan } from "../web/mod.ts";
import type { ProgramView } from "../../base/wire/mod.ts";
import type { ServiceFeatures } from "../../base/rpc/mod.ts";

/** How to run a program as a service. `services.json` uses the same field names. */
export interface ProgramOptions extends ServiceFeatures {
  /** The executable and its arguments. */
  command: readonly string[];
  /** The services that it offers. Default: the program's name; none with the protocol `none`. */
  services?: readonly string[];
  /** The `schema`, `cache` and `subscribe` of each service, if it has several. */
  perService?: Readonly<Record<string, ServiceFeatures>>;
  /** The number of processes, or `"MIN..MAX"` to scale up while calls are queued. Default: 1. */
  workers?: number | string;
  /**
   * Concurrent calls per worker. Default: 1. Not allowed with the protocol `plain`. For a web
   * program, the requests per worker above which a range of `workers` grows. Default: 8.
   */
  concurrency?: number;
  /** The most queued calls; further calls fail with `OVERLOADED`. Default: 256. */
  queue?: number;
  /**
   * Lets short calls wait at a busy worker. That is faster, but a crash fails them too, and a
   * blocked worker delays them. Default: false.
   */
  sendAhead?: boolean;
  /**
   * `messages`: the worker protocol; `plain`: one JSON line out for each line in; `none`: a daemon
   * that serves no calls. Default: `messages`.
   */
  protocol?: WorkerProtocol;
  /**
   * Makes it a web program: each worker serves HTTP on the loopback port in `PORT`, behind a proxy
   * that listens on `http.port`.
   */
  http?: HttpOptions;
  /** The working directory. Default: the node's. */
  cwd?: string;
  /** Environment variables, added to the node's. */
  env?: Readonly<Record<string, string>>;
  /**
   * A `.env` file with more variables, relative to `cwd`. A reload or restart rereads it, and `env`
   * takes precedence.
   */
  envFile?: string;
  /**
   * Rules such as `consume:mail`. The program gets `MUSTER_CLUSTERIP` and, in a secured cluster, a
   * `MUSTER_TOKEN` with these rights, so that `connect()` needs no arguments. Default: neither.
   */
  allow?: readonly string[];
  /**
   * Replaces a worker whose process group uses more memory, in bytes or as `"300M"`. Default: no
   * limit.
   */
  maxMemory?: number | string;
  /** Milliseconds for a worker to become ready. Default: 10,000, or 30,000 with `http`. */
  startTimeoutMs?: Millis;
  /** Milliseconds for a stopping worker to finish its calls. Default: 30,000. */
  drainTimeoutMs?: Millis;
  /** Milliseconds from SIGTERM to SIGKILL. Default: 5,000, or 15,000 for a daemon. */
  stopTimeoutMs?: Millis;
  /** The signal that asks it to stop. Default: `SIGTERM`. */
  stopSignal?: StopSignal;
  /** For a daemon: a command that exits with 0 while it is ready. A string runs in a shell. */
  check?: string | readonly string[];
  /** Milliseconds of failed checks after which a daemon is restarted. Default: 300,000. */
  checkRestartMs?: Millis;
  /**
   * Milliseconds past an unanswered call's deadline until its worker counts as hung. Default:
   * 30,000.
   */
  hungAfterMs?: Millis;
  /**
   * Milliseconds that a new version must stay up for a reload to succeed. Default: for a web
   * program or a daemon, as long as it took to start, from 10,000 to 120,000. Otherwise 0.
   */
  minHealthyMs?: Millis;
  /**
   * `stop-first` stops the old version before the new one starts, for a program that cannot share
   * its files. Default: `overlap`, in which the old version serves until the new one is ready.
   */
  replace?: "stop-first" | "overlap";
  /** Programs on this node that must be ready before it starts. Default: none. */
  after?: readonly string[];
  /** Its singleton group. A group's programs run only on the member that holds the group's lock. */
  group?: string;
  /**
   * Declares that the program refuses to work with a stale `MUSTER_GROUP_TOKEN`. Required in a
   * group with the protocol `none`, since a daemon may outlive its node. Default: false.
   */
  fenced?: boolean;
  /** Runs at most one process of it in the cluster, and none without a quorum. Default: false. */
  singleton?: boolean;
}

/** The `tcp` options of a deployed daemon. */
export interface TcpOptions {
  /** The loopback port at which members relay to it. */
  readonly port: number;
  /** The address at which every host also publishes that port. */
  readonly bind?: string;
  /** A base port for each variable that gets a free port. Copy N is reached at the base plus N. */
  readonly each?: Readonly<Record<string, number>>;
  /** The URL at which the worker answers 200 while its copy is the primary. */
  readonly primary?: string;
}

/** A port inside an image that every host publishes. */
export interface PublishedPort {
  /** The port inside the image. */
  readonly listen: number;
  /** The port of the hosts. */
  readonly port: number;
  /** The address at which they listen. */
  readonly bind: string;
}

/** The ports inside a program's image that have a `portRoute`. */
export interface PortsPlan {
  /** Their numbers, including `listen`. */
  readonly numbers: readonly number[];
  /** The one that must be open before a worker is ready. */
  readonly listen?: number;
  /** The hosts' ports for outside clients. `listen` defaults to the program's. */
  readonly published: readonly { readonly port: number; readonly listen?: number }[];
  /** The application's project, which is part of the routes. */
  readonly project?: string;
}

/** The copy of a volume that a program with `tcp.primary` runs on. */
export interface CopyIdentity {
  /** The copy's unique id. A replacement copy has the same number, but a new id. */
  readonly id: string;
  /** The copy's number, starting at 1. */
  readonly number: number;
  /** Whether the cluster has recorded a primary. Until then, no client is routed. */
  isRecorded(): boolean;
}

/** A program's validated options, with the defaults filled in. */
export interface ProgramPlan {
  /** The program's name. Once an application's program runs, it is `APP/NAME`. */
  readonly name: string;
  /** The deployed application that owns it; absent for a local program. */
  readonly app?: { readonly name: string; readonly release: number };
  /**
   * All that a deployed program's processes can see. While it stays the same, they keep running.
   */
  readonly identity?: Json;
  /** The executable and its arguments. */
  readonly command: readonly string[];
  /** The services that it offers. */
  readonly services: readonly string[];
  /** The features of those services that have any. */
  readonly features?: Readonly<Record<string, ServiceFeatures>>;
  /** The working directory; `undefined` for the node's. */
  readonly cwd: string | undefined;
  /** Environment variables, added to the node's. */
  readonly env: Readonly<Record<string, string>>;
  /** The path of a `.env` file, relative to `cwd`. */
  readonly envFile?: string;
  /** That file's variables, once the node has read it. */
  readonly fileEnv?: Readonly<Record<string, string>> | undefined;
  /** The rules of its token; absent if it gets neither a token nor an address. */
  readonly allow?: readonly string[];
  /** A deployed program's secrets, which become environment variables. */
  readonly secrets?: SecretSource | undefined;
  /** The source of a deployed program's certificates, with `"tls": "auto"`. */
  readonly certify?: Certify | undefined;
  /** Set for a deployed program on a node with `--isolate`. */
  readonly isolation?: Isolation | undefined;
  /** Set for a deployed program with `tcp.primary`. */
  readonly copy?: CopyIdentity;
  /** Runs before each worker is started. If it rejects, that start has failed. */
  readonly beforeStart?: (killed: AbortSignal) => Promise<StartVariables>;
  /** Called whenever a worker passes a check. */
  readonly onHealthy?: () => void;
  /** Programs that must be ready before it starts. */
  readonly after: readonly string[];
  /** Its singleton group, if any. */
  readonly group: string | undefined;
  /** Set if it is alone in a `group` of its own name, and killed when that lock runs out. */
  readonly isSingleton?: true;
  /** The executable and arguments of a daemon's `check`. */
  readonly check?: readonly string[];
  /** The check that runs inside each worker of an image. A string is for the image's shell. */
  readonly healthcheck?: {
    /** Empty until the image's own check has been applied, if the program gives none. */
    readonly command: string | readonly string[];
    readonly intervalMs: Millis;
    readonly timeoutMs: Millis;
    readonly retries: number;
    /** Whether a ready worker that fails it loses its traffic, and is restarted in the end. */
    readonly isEnforced: boolean;
  };
  /** What replaces its image's `ENTRYPOINT`. */
  readonly entrypoint?: readonly string[];
  /** Set if `PORT` and `$PORT` are left alone. */
  readonly setPort?: false;
  /** What it gets in place of SIGTERM. */
  readonly stopSignal?: StopSignal;
  /** Its public port and health check, if it is a web program. */
  readonly http?: HttpOptions;
  /** Set if the proxy serves a directory for it. Its `command` is then empty. */
  readonly static?: StaticPlan;
  /** Its private port, if it has one. */
  readonly tcp?: TcpOptions;
  /** Set if it has `ports`, or `tcp` with `listen` or `bind`. */
  readonly ports?: PortsPlan;
  /** The programs that it reaches by host name, as `APP/NAME`. They affect the stop order. */
  readonly namedPrograms?: readonly string[];
  /** How long a new version must stay up in a reload. Default: 0. */
  readonly minHealthyMs?: Millis;
  /** Without a given `minHealthyMs`: a trial lasts as long as the start took, within this range. */
  readonly watchMs?: readonly [Millis, Millis];
  /** Set if two versions of it must never run at the same time on a member. */
  readonly replace?: "stop-first";
  /** How its workers are supervised. */
  readonly supervision: SupervisionOptions;
  /** An operator's `stop` and `scale` from another member, for its first version here. */
  readonly override?: {
    readonly isStopped?: boolean;
    readonly workers?: readonly [number, number];
  };
}

/** Variables that are known only when a process starts. */
export type StartVariables = Partial<Pick<OneOffEnvironment, "env" | "secrets">>;

/** Where a program's secrets come from. A plan has no values, so comparing it shows none. */
export interface SecretSource {
  /** Their names and versions. Other versions make it another plan. */
  readonly versions: Readonly<Record<string, number>>;
  /** Gets the values, or throws why not: `UNAVAILABLE` if it may soon succeed. */
  fetch(signal?: AbortSignal): Promise<Readonly<Record<string, string>>>;
}

/** A web program of an application, wherever it runs. Its `secrets` are only those of `tls`. */
export interface Site extends Pick<ProgramPlan, "secrets" | "certify"> {
  /** As `APP/PROGRAM`. */
  readonly name: string;
  /** Its application and release. */
  readonly app: NonNullable<ProgramPlan["app"]>;
  /** Its `http` options. */
  readonly http: HttpOptions;
  /** How long its requests may take once its port closes. */
  readonly drainTimeoutMs: number;
  /** Whether this member forwards its requests. */
  readonly isForwarded: boolean;
  /** Whether this member runs it. */
  readonly runsHere: boolean;
  /** Set if its application's responses wait for a standby. */
  readonly awaitedStandby?: AwaitedStandby;
  /** Adds a line to its log. */
  log(line: string): void;
}

/** How an owner switches to other programs. */
export interface SwitchOptions {
  /**
   * Whether the new programs must prove themselves, or else give way to the previous ones. Without
   * a trial, those that fail are restarted until they work. Default: true.
   */
  readonly trial?: boolean;
  /** Whether the programs have run before, so that in a trial they need only to start. */
  readonly isProven?: boolean;
  /** All web programs of the application's release. */
  readonly sites?: readonly Site[];
  /** Whether a program that is left out only waits, and so keeps its operator's last order. */
  readonly willReturn?: (program: string, isStopped: boolean) => boolean;
  /** Cancels the trial, which then counts as failed. */
  readonly signal?: AbortSignal | undefined;
}

/** A handle to a program that a node supervises. */
export interface ServedProgram {
  /** The state of the program and its workers. */
  status(): ProgramView;
  /**
   * Replaces the workers one by one without losing calls: each new one is ready before the old one
   * stops. A daemon's old process stops first. A web program's are all replaced at once, and the
   * old ones stay as standby for `minHealthyMs`. With `replace: "stop-first"`, all old workers end
   * first, and start again if the new ones fail.
   *
   * @throws {ClusterError} `RELOAD_FAILED` if a new worker fails; the remaining old ones keep
   * running.
   */
  reload(): Promise<void>;
  /**
   * Stops all workers gracefully, starts new ones, and resets the crash counts. A web program's new
   * workers start first.
   */
  restart(): Promise<void>;
  /** Stops it gracefully: running calls finish, and queued calls are rejected. */
  stop(): Promise<void>;
  /** Sets the number of workers, or a range `"MIN..MAX"`. */
  scale(workers: number | string): void;
}

/** What decides the environment of a process that is not supervised. */
export type OneOffPlan = Pick<
  ProgramPlan,
  "name" | "env" | "cwd" | "envFile" | "allow" | "isolation"
>;

/** The environment of such a process. Disposing of it revokes its token. */
export interface OneOffEnvironment extends Disposable {
  /** Its variables. */
  readonly env: Readonly<Record<string, string>>;
  /** Those whose values are to be masked. */
  readonly secrets: Readonly<Record<string, string>>;
}

/** A web program of an application that has not started on this member. */
export interface ReservedSite {
  /** Its options. */
  readonly http: HttpOptions;
  /** Its name, as `APP/PROGRAM`, if it is about to be served here. Its clients then wait. */
  readonly starting?: string;
}
