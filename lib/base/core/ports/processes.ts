import type { Address } from "../address.ts";
import { ClusterError } from "../errors.ts";
import type { UserCheck } from "./peer_users.ts";

/** A signal that asks a program to stop. */
export type StopSignal = `SIG${"TERM" | "INT" | "QUIT" | "HUP" | "USR1" | "USR2" | "WINCH"}`;

/** Every {@linkcode StopSignal}. The shells of a sandbox survive each of them. */
export const STOP_SIGNALS: readonly StopSignal[] = [
  "SIGTERM",
  "SIGINT",
  "SIGQUIT",
  "SIGHUP",
  "SIGUSR1",
  "SIGUSR2",
  "SIGWINCH",
];

/** How long a program may run. It is killed then even if we are frozen, and at once if we die. */
export interface ProgramLease {
  /** The time that is left; 0 once it has ended. */
  readonly leftMs: number;
  /** Calls back after each renewal, until the returned function is called. */
  readonly onRenewed: { subscribe(subscriber: () => void): () => void };
}

/** From highest to lowest. A higher priority gets more CPU, and the OOM killer picks it later. */
export type ProcessPriority = "node" | "program" | "background";

/** How a program is started. */
export interface ProgramStart {
  /** The program and its arguments. */
  readonly command: readonly string[];
  /** The working directory. Default: the node's. */
  readonly cwd?: string;
  /** Variables added to the node's environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** Further variables, whose values are masked in `errorLine`, and in a daemon's `line`. */
  readonly secrets?: Readonly<Record<string, string>>;
  /** Whether its standard output is a log, like its standard error. Default: it carries replies. */
  readonly isDaemon?: boolean;
  /** From SIGTERM to SIGKILL, if its node dies. With 0, it is killed at once. */
  readonly stopTimeoutMs?: number;
  /** What it gets in place of SIGTERM, however it is stopped. */
  readonly stopSignal?: StopSignal | undefined;
  /** Whether it is brief and holds nothing, so that its node's next run need not wait for it. */
  readonly isProbe?: boolean;
  /** Its rank on a busy machine. Default: `program`. */
  readonly priority?: ProcessPriority;
  /** Runs it in a sandbox, without the node's environment: see {@linkcode Processes.isolate}. */
  readonly isolation?: Isolation | undefined;
}

/** The directories that an isolated program can write, and so may have planted links in. */
export interface Isolation {
  /** Its release. */
  readonly release: string;
  /** Its application's home directory, which is created when needed, unless it is `release`. */
  readonly home: string;
  /** Its volumes. */
  readonly volumes: readonly string[];
  /** Whether root gets another user id inside, for a tool that would count on its privileges. */
  readonly hidesRoot?: boolean;
  /** Further files and directories for a tool of the node, each mounted at `to`. */
  readonly mounts?: readonly { from: string; to: string; isReadOnly?: boolean }[];
  /**
   * Whether such a tool keeps the machine's process ids. It then has no `/proc`, through which a
   * link could lead it to its own credentials or to other processes.
   */
  readonly keepsProcessIds?: boolean;
  /** Whether it has no network but a loopback interface of its own. An `image` ignores this. */
  readonly isOffline?: boolean;
  /** Replaces the host's system directories: see {@linkcode Processes.enableImages}. */
  readonly image?: ImageRoot;
  /**
   * Whether it runs in the pool of user ids, after `enableImages("users")`. An `image` then has its
   * real users. Without one, a tool of the node runs as the pool's root, who can read, change and
   * give away the files of all those users; `hidesRoot` is then ignored.
   */
  readonly hasImageUsers?: boolean | undefined;
  /** The name of its {@linkcode ProcessFence}. It does not start unless that has a lease. */
  readonly fence?: string | undefined;
}

/**
 * The sandboxes that can write the same files, whichever code started them. Each is killed when
 * the fence's lease ends, even if we are frozen, and at once if we die.
 */
export interface ProcessFence extends VolumeWriters, Disposable {
  /** Whether none of its processes is left. */
  readonly isEmpty: boolean;
}

/**
 * The processes that can write an application's volumes: see {@linkcode writerOf}. Without a
 * sandbox, that misses daemons and commands with a terminal.
 */
export interface VolumeWriters {
  /**
   * Stops all its processes, and resolves once none is inside a system call that could still write.
   * New sandboxes wait meanwhile. They all go on after `limitMs`, whatever happens to us.
   *
   * @throws {Error} if they could not all be stopped in that time. They then run again.
   */
  pause(limitMs: number): Promise<ProcessPause>;
  /**
   * The inode numbers of the files that its processes have mapped shared and writable.
   *
   * @throws {Error} if the mappings of a process cannot be read.
   */
  mappedInodes(): Promise<ReadonlySet<string>>;
}

/** Among `mappedInodes` if a process may write by asynchronous I/O, which inotify does not see. */
export const ASYNC_IO = "aio";

/** The application whose volumes a process can write, if any. */
export function writerOf(
  { isolation, env }: Pick<ProgramStart, "isolation" | "env">,
): string | undefined {
  return isolation?.fence ?? (isolation?.volumes.length === 0 ? undefined : env?.["MUSTER_APP"]);
}

/** A pause of some {@linkcode VolumeWriters}. */
export interface ProcessPause {
  /** Ends it. Resolves to whether no process has run since it began. It may be called again. */
  resume(): Promise<boolean>;
}

/** A container image as the root of a sandbox. Each process gets a writable layer of its own. */
export interface ImageRoot {
  /** The unpacked layers in a directory, lowest first. */
  readonly layers: { readonly directory: string; readonly names: readonly string[] };
  /** Whom the program starts as. Without `hasImageUsers`, the one user, who owns every file. */
  readonly user: ImageUser;
  /**
   * Whether the program is process 1, which ignores a signal that it does not handle. Default:
   * `hasImageUsers`. A command with a terminal or with `tools` never is.
   */
  readonly isProcessOne?: boolean | undefined;
  /** The image's environment variables, which all other variables override. */
  readonly env: Readonly<Record<string, string>>;
  /** A working directory in the image. If it is set, only `mounts` are mounted from the host. */
  readonly cwd?: string;
  /** The `APP/PROGRAM` or `APP` whose disk usage includes the writable layer. */
  readonly owner?: string;
  /** Its read-only files. They may be inside the directories in `mounts`, or contain them. */
  readonly files?: readonly ImageFile[];
  /** Real paths that the image lacks, and that become directories with the mode of `/tmp`. */
  readonly temporaryPaths?: readonly string[];
  /** Real paths that become directories with this owner, group or mode, in octal digits. */
  readonly directories?: readonly { path: string; uid?: number; gid?: number; mode?: string }[];
  /** The umask of its programs, in octal. Default: 022. */
  readonly umask?: string | undefined;
  /** Its host name. Default: the host's. */
  readonly hostname?: string;
  /** Its own network. Default: the host's. */
  readonly network?: OwnNetwork;
  /** Where the process's secrets go, other than into variables of their own names. */
  readonly substitution?: {
    /** The secrets that replace `${NAME}`. */
    readonly names: readonly string[];
    /** The words of the command in which they do. Those of the image or an operator stay. */
    readonly words: readonly string[];
    /** The names of the variables in whose values they do. */
    readonly variables: readonly string[];
    /** The secrets that are not variables themselves. */
    readonly hidden: readonly string[];
    /** Whether `healthcheck` stays as it is, because it is the image's own. */
    readonly sparesCheck?: boolean;
  };
  /** The secrets that a project's deploy has stored. Some are only settings, and not masked. */
  readonly stagedSecrets?: () => readonly string[];
  /** Enables {@linkcode RunningProcess.startCommand}, as `healthcheck` also does. */
  readonly takesCommands?: boolean;
  /** What {@linkcode RunningProcess.startCheck} runs. A string is for the image's shell. */
  readonly healthcheck?: string | readonly string[];
  /** The words that precede such a string. Default: `sh -c`. */
  readonly shell?: readonly string[];
  /** Whether `kill("TERM")` spares each process for as long as its parent runs. */
  readonly stopsTopDown?: boolean;
  /**
   * If set, the command is a script and its arguments. The host's shell runs it inside the image,
   * where it can call these programs of the host.
   */
  readonly tools?: readonly ("cp" | "head" | "realpath")[];
}

/** A loopback address of the host that a sandbox's own network leads to. */
export interface ForwardedPort extends Address {
  /** Its port in the sandbox, if that differs. */
  readonly inside?: number;
  /** The program behind it. Absent for the node. */
  readonly program?: string;
  /** The node's check, which a relay to it must apply: the node would see only the relay's user. */
  readonly userCheck?: UserCheck | undefined;
}

/** A program that a sandbox reaches by host name. */
export interface NamedHost {
  /** Its host names. */
  readonly names: readonly string[];
  /** Whether the sandbox itself runs it. The names then resolve to the sandbox's address. */
  readonly isOwn: boolean;
  /** Each `port` leads through the spare port `inside` to `relay` on the host's 127.0.0.1. */
  readonly ports: readonly {
    readonly port: number;
    readonly inside: number;
    readonly relay: number;
  }[];
}

/**
 * What is mounted read-only at the normalized path `to` of an image: a file or directory of the
 * host that no program can change, or one of the process's `secrets`. With `hasImageUsers`, a
 * secret's file is root's and has `mode`, by default 0444 as in Docker.
 */
export type ImageFile =
  | { readonly to: string; readonly from: string }
  | {
    readonly to: string;
    readonly secret: string;
    readonly mode?: number | undefined;
    readonly uid?: number | undefined;
    readonly gid?: number | undefined;
  };

/**
 * The modes of the mount points that a sandbox creates in a volume. The sticky bit has no effect
 * with one user, and tells them from a program's data.
 */
export const MOUNT_POINT_MODES = { directory: 0o1755, file: 0o1644 } as const;

/** The user in an image. */
export interface ImageUser {
  /** The user id. */
  readonly uid: number;
  /** The group id. */
  readonly gid: number;
  /** With `hasImageUsers`: the supplementary groups. Default: only `gid`, as in Docker. */
  readonly groups?: readonly number[] | undefined;
  /** A line to put first in `/etc/passwd`. */
  readonly passwd?: string;
  /** Likewise for `/etc/group`. */
  readonly group?: string;
}

/** A network namespace that reaches other machines, and only chosen ports of the loopback. */
export interface OwnNetwork {
  /** The host's loopback addresses that are forwarded to ports of the sandbox's 127.0.0.1. */
  reachable(): readonly ForwardedPort[];
  /** The programs that it reaches by host name. */
  hosts?(): readonly NamedHost[];
  /** Whether it reaches nothing but those. This needs nftables. */
  readonly isClosed?: boolean;
  /** The port that its program listens on. */
  readonly listen?: number;
  /** The port of the host's 127.0.0.1 that leads to `listen`. */
  readonly published?: number;
  /** Further ports of its program, each with the port of the host's 127.0.0.1 that leads to it. */
  readonly inbound?: readonly { readonly listen: number; readonly published: number }[];
  /** A running process whose network it joins instead. */
  readonly sharedWith?: number;
}

/** What all isolated programs of a node see. */
export interface IsolationOptions {
  /** Paths that they can read, besides the system's directories. */
  readonly visible: readonly string[];
  /** The node's own files, which they cannot read even inside a visible directory. */
  readonly hidden: readonly string[];
  /** The file at which root has pinned a user namespace that maps 65,536 ids for this node. */
  readonly userPool?: string | undefined;
  /** Whether no flag asked for isolation, which only a secured node then has. */
  readonly isDefault?: boolean;
}

/** How a program ended: an exit code, or the signal that ended it. */
export interface ProgramEnd {
  /** The exit code; `null` if a signal ended it. */
  readonly code: number | null;
  /** The signal, like `SIGKILL`; `null` if it exited normally. */
  readonly signal: string | null;
}

/** Callbacks for a running program. `ended` is called exactly once, last. */
export interface ProcessHandler {
  /** Whether its standard output now carries only log lines, and so is paced like a log. */
  readonly isFlooding?: boolean;
  /** It wrote a whole line to its standard output; `isMalformed`: with invalid UTF-8. */
  line(text: string, isMalformed?: boolean): void;
  /** It wrote a line over the length limit, which is dropped. */
  tooLong(characters: number): void;
  /** It wrote a line to its standard error; a long line comes in pieces. */
  errorLine(text: string): void;
  /** Its input has drained, after a `write` that returned `false`. */
  writable(): void;
  /**
   * The process has exited, but others of its group still run. The owner is to end them with
   * `kill`; without this method they are killed at once.
   */
  leaderEnded?(how: ProgramEnd): void;
  /** Its whole group is gone, and what it left behind in its pipes has been read. */
  ended(how: ProgramEnd): void;
}

/** A running program with piped standard input and output. */
export interface RunningProcess {
  /** Its process id, which is that of its group where the system has groups. */
  readonly pid: number;
  /** Writes a line. Returns `false` for back-pressure: the line is queued; `writable` follows. */
  write(line: string): boolean;
  /** Closes its input after the queued lines. */
  end(): void;
  /** Signals it and its descendants, as far as permissions allow. `TERM` is its `stopSignal`. */
  kill(signal: "TERM" | "KILL"): void;
  /** Runs its image's `healthcheck` inside its sandbox, one at a time. Absent if there is none. */
  readonly startCheck?: (handler: ProcessHandler) => RunningProcess;
  /**
   * Starts a one-off command inside its sandbox, with its directory, its variables and no further
   * rights. The command ends with it. Absent without {@linkcode ImageRoot.takesCommands}.
   */
  readonly startCommand?: (
    start: Omit<ProgramStart, "cwd" | "secrets" | "isolation">,
    output: CommandOutput,
    options: InnerOptions,
  ) => Promise<RunningCommand>;
}

/** How a command runs inside a running program's sandbox. */
export interface InnerOptions {
  /** Gives it a terminal of this size. */
  readonly window?: TerminalWindow | undefined;
  /** With `Isolation.hasImageUsers`: whom it runs as, in place of the program's user. */
  readonly user?: ImageUser;
  /** Whether the command is one script for the host's shell, which runs it as the image's root. */
  readonly isScript?: boolean;
}

/** A terminal for a command. */
export interface TerminalWindow {
  /** Its width in characters. */
  readonly columns: number;
  /** Its height in lines. */
  readonly rows: number;
}

/** Where a command's output goes: as bytes, or as masked lines at the rate of a daemon's log. */
export type CommandOutput =
  | { bytes(stream: "out" | "err", bytes: Uint8Array): Promise<void> }
  | { line(text: string): void };

/** What only some one-off commands have. */
export interface CommandOptions {
  /** Gives it a terminal of this size. */
  readonly window?: TerminalWindow | undefined;
  /** How long it may still run. It is killed then even if we are frozen, and at once if we die. */
  readonly lease?: { readonly leftMs: number };
}

/** A one-off command. Neither it nor a descendant outlives its end, or this process. */
export interface RunningCommand {
  /** Its process id, which is that of its group. */
  readonly pid: number;
  /** Resolves once all its output has been passed on. After a signal, `code` is 128 plus that. */
  readonly ended: Promise<ProgramEnd & { readonly code: number }>;
  /** Waits until its input has taken the bytes. Rejects if it has closed that. */
  write(bytes: Uint8Array): Promise<void>;
  /** Closes its input. */
  end(): void;
  /** Resizes its terminal, if it has one. */
  resize(window: TerminalWindow): void;
  /** Reads `leftMs` of its lease again. */
  renew(): void;
  /** Ends it and its descendants: SIGTERM, and SIGKILL after `stopTimeoutMs`. */
  stop(): void;
}

/** The resource usage of a process group, with the processes that it has started. */
export interface ProcessUsage {
  /** The memory that they hold, without mapped files. A page that they share counts once. */
  readonly residentBytes: number;
  /** The total CPU time since each process started. */
  readonly cpuMs: number;
  /** The id of the program's own process, if its sandbox leads the group. */
  readonly pid?: number;
}

/** Usage by the process id of each group's leader. */
export type UsageOfGroups = ReadonlyMap<number, ProcessUsage>;

/** The CPU of a host, or of a cgroup with a quota. */
export interface HostCpu {
  /** How many cores may be used. */
  readonly cores: number;
  /** The time that all of them have worked. */
  readonly busyMs: number;
}

/** The memory of a host, or of a cgroup with a limit. */
export interface HostMemory {
  /** Its size. */
  readonly bytes: number;
  /** What programs can still get without swapping. */
  readonly availableBytes: number;
}

/** One measurement of a machine, without what cannot be measured there. */
export interface MachineUsage {
  /** The host's CPU. */
  readonly cpu?: HostCpu | undefined;
  /** The host's memory. */
  readonly memory?: HostMemory | undefined;
  /** Whether the host has installed an update, such as a kernel, that needs a reboot. */
  readonly needsReboot?: boolean | undefined;
  /** Whether the node or one of the programs uses a system library that has been replaced. */
  readonly needsRestart?: boolean | undefined;
  /** Process groups, each with all its descendants. */
  readonly trees: UsageOfGroups;
}

/** A field of an application that not every host can support. `compose` is the last two at once. */
export type ImageFeature = "image" | "runtime" | "names" | "users" | "compose";

/** Starts and monitors local programs. */
export interface Processes {
  /**
   * Checks that a program can be started, without prompting for permission.
   *
   * @param cwd the base for a relative program path.
   * @param env the program's variables, whose `PATH` is searched.
   * @returns a warning if signals will not reach all of its processes.
   * @throws {ClusterError} `NOT_PERMITTED`, naming the missing permission.
   * @throws {CannotRun} if the program is missing or not executable.
   */
  check(program: string, cwd?: string, env?: ProgramStart["env"]): string | undefined;
  /**
   * Reads a program's `envFile`, whose path is relative to `cwd`. Without this method, programs
   * cannot have one. The `tls` files of an isolated program are read this way too.
   *
   * @param isolation if given, no link that a program can have made leads out of its directories.
   * @throws {Error} with the reason alone.
   */
  readEnvFile?(path: string, cwd?: string, isolation?: Isolation): Uint8Array;
  /**
   * Ends the programs that a crashed node with this data directory left running, and records there
   * the programs started from now on.
   *
   * @param warn told what an operator should know.
   * @param done called once, when nothing of them is left.
   */
  recover?(directory: string, warn: (message: string) => void, done: () => void): void;
  /**
   * Checks that programs can be isolated, and enables `ProgramStart.isolation`.
   *
   * @param data the node's data directory, which is hidden too.
   * @returns warnings for the operator.
   * @throws {ClusterError} `NOT_PERMITTED`, with the cause and the fix.
   */
  isolate?(data: string, options: IsolationOptions): Promise<readonly string[]>;
  /** Enables `Isolation.fence` for a name, until the result is disposed of. */
  openFence?(name: string, lease: ProgramLease): ProcessFence;
  /** Changes `Isolation.fence` of a running sandbox. Rejects unless the new one has a lease. */
  setFence?(pid: number, name: string | undefined): Promise<void>;
  /** An application's processes, whether or not it has a fence. */
  writersOf?(app: string): VolumeWriters;
  /** For how long such processes have been paused so far. Only its growth has a meaning. */
  pausedMs?(start: Pick<ProgramStart, "isolation" | "env">): number;
  /**
   * Tries a sandbox in an image, and enables `Isolation.image`. Only a success is remembered.
   *
   * @param field `image` also needs a network of its own, and `names` needs nftables in it.
   *   `users` needs the pool of user ids, and enables `Isolation.hasImageUsers`.
   * @throws {ClusterError} `NOT_SUPPORTED`, with the cause and the fix.
   */
  enableImages?(field: ImageFeature): Promise<void>;
  /** The `ImageRoot.owner` of each writable layer on disk, by its directory. */
  writableLayers?(): ReadonlyMap<string, string>;
  /** The owners of the layers that a full disk has put into memory, once it has room again. */
  leftInMemory?(): ReadonlySet<string>;
  /** Why a running process cannot be reached at the `listen` port of its network, if it cannot. */
  checkListening?(pid: number, network: OwnNetwork): Promise<string | undefined>;
  /** The ports at which a running process can be reached in its own network. */
  listeningPorts?(pid: number, network: OwnNetwork): Promise<ReadonlySet<number>>;
  /**
   * Starts a program, as the leader of a group of its own where the system has groups. It is
   * stopped if this process dies.
   *
   * @throws {ClusterError} `NOT_PERMITTED`, naming the permission that is missing.
   * @throws {CannotRun} when it cannot be started.
   */
  spawn(start: ProgramStart, handler: ProcessHandler, lease?: ProgramLease): RunningProcess;
  /**
   * Starts a one-off command.
   *
   * @throws {ClusterError} `NOT_SUPPORTED` if this machine cannot provide a terminal.
   * @throws {CannotRun} when it cannot be started.
   */
  startCommand(
    start: ProgramStart,
    output: CommandOutput,
    options?: CommandOptions,
  ): Promise<RunningCommand>;
  /**
   * Calls back once with the usage of the groups that still exist, or with `NOT_PERMITTED` if it
   * cannot be measured.
   */
  usage(leaders: readonly number[], told: (usage: UsageOfGroups | ClusterError) => void): void;
  /** Kills the processes that `usage` has counted for a group, and that have outlived it. */
  killRemains?(leader: number): Promise<void>;
}

/** A child program that inherits our standard input and output. */
export interface ChildProgram {
  /**
   * Calls back once it and its reachable descendants have ended, with its exit code or 128 plus the
   * signal number.
   */
  onEnd(callback: (exitCode: number) => void): void;
  /** Signals it and its descendants, unless they have ended. */
  signal(signal: string): void;
}

/** A program cannot be run: the exit code is the one that shells give, 127 or 126. */
export class CannotRun extends ClusterError {
  /** 127: there is no such program; 126: it is there, and cannot be executed. */
  readonly exitCode: 126 | 127;

  /** `cause` is the system's error. */
  constructor(program: string, why: string, exitCode: 126 | 127, cause: unknown) {
    super("NOT_PERMITTED", `Cannot run ${program}: ${why}`, { cause });
    this.exitCode = exitCode;
  }
}

/** Separates a command from its leading `NAME=value` words, as a shell does. */
export function splitAssignments(
  words: readonly string[],
): { command: readonly string[]; env: Record<string, string> } {
  const start = Math.max(0, words.findIndex((word) => !/^[A-Za-z_]\w*=/.test(word)));
  const env = Object.fromEntries(words.slice(0, start).map((word) => word.split(/=(.*)/s)));
  return { command: words.slice(start), env };
}
