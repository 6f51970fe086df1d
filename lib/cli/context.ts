import type {
  Address,
  ChildProgram,
  FolderWait,
  Millis,
  OpenSqlPool,
  Ports,
  StateDirectory,
  Store,
} from "../base/core/mod.ts";
import type { HttpWorld } from "../console_api/mod.ts";
import type { SecuredPorts } from "../node/mod.ts";
import type { ConnectEtcd } from "../messaging/etcd/mod.ts";
import type { PostJson } from "../monitoring/tracing/mod.ts";
import type { SignalChoice } from "./process/mod.ts";
import type { LostLines, ProgressLine, StandardStreams, Terminal } from "./terminal/mod.ts";

/** A command's output. Writes are buffered and never block. */
export interface Output {
  /** Queues a line for stdout. */
  out(line: string): void;
  /**
   * Queues a log line. A failed write is counted as lost, and later lines are still attempted.
   *
   * @param lines how many to count if it is lost: more than 1 if it reports earlier losses.
   */
  log(line: string, lines?: number): void;
  /** Returns the log lines lost since the last call. */
  takeLost(): LostLines | undefined;
  /** Queues a line for stderr. */
  err(line: string): void;
  /** Whether stdout is a terminal. */
  readonly isTerminal: boolean;
  /** The terminal's width, if known. */
  readonly columns?: number | undefined;
  /** Characters buffered for stdout. */
  readonly waitingCharacters: number;
  /** Whether the reader has closed stdout, or a write failed. */
  readonly isClosed: boolean;
  /** Why a write failed, unless the reader closed the pipe. If set, the command fails. */
  readonly failure: string | undefined;
  /** Resolves when `isClosed` becomes true. */
  readonly closed: Promise<void>;
  /** Resolves once everything is written. After `limitMs`, the rest is dropped. */
  flush(limitMs?: Millis): Promise<void>;
}

/** A file being written. Disposing of it before `finish` discards it. */
export interface FileSink extends AsyncDisposable {
  /** Appends the text. */
  write(text: string): Promise<void>;
  /** Completes the file, replacing any previous one. */
  finish(): Promise<void>;
}

/** A TCP connection that another machine has made for this one. */
export type RelayedConnection = Pick<
  Deno.TcpConn,
  | "read"
  | "write"
  | "closeWrite"
  | "close"
  | "setNoDelay"
  | "setKeepAlive"
  | "remoteAddr"
  | "localAddr"
>;

/** Makes outgoing connections in place of this machine's network. TLS still runs end to end. */
export interface Relay {
  /** Opens a connection. */
  connect(address: Address): Promise<RelayedConnection>;
  /** How much longer that may take than a direct one. */
  readonly delayMs: Millis;
}

/** A command's only access to the machine. Optional features load on first use. */
export interface CommandContext {
  /** Stdout and stderr. */
  readonly output: Output;
  /** The terminal, for full-screen output. Requires `output.isTerminal`. */
  terminal(): Promise<Terminal>;
  /** The standard streams as bytes, which bypass `output`. */
  standardStreams?(): StandardStreams;
  /** Starts a progress line, shown only on a terminal. `work` is its label, like `backup`. */
  progress(work: string): ProgressLine;
  /** The network, clock and entropy. */
  ports(): Ports;
  /** Loads the additional ports that a secured cluster needs. */
  securedPorts(relay?: Relay): Promise<SecuredPorts>;
  /** Looks for the login's member on this machine. See `Command.awaitsLocalNode`. */
  readonly findLocalNode?: () => Promise<Address | undefined>;
  /** Loads the etcd client. */
  connectEtcd(): Promise<ConnectEtcd>;
  /** Opens a database; absent if databases are unavailable. */
  readonly openSqlPool?: OpenSqlPool;
  /** Loads the HTTP client. */
  postJson(): Promise<PostJson>;
  /**
   * Opens a node's data directory.
   *
   * @throws {ClusterError} `NOT_PERMITTED` naming the missing permission, or `STORE_FAILED`.
   */
  openDataFolder(folder: string, wait?: FolderWait): Promise<Store>;
  /** Creates the user's default data directory of that name; absent if nodes get none. */
  makeStateDirectory?(name: string): Promise<StateDirectory>;
  /**
   * Creates a data directory atomically, with the contents that `fill` writes.
   *
   * @throws {ClusterError} as `openDataFolder`, or `BAD_REQUEST` if it is not empty.
   */
  makeDataFolder<T>(folder: string, fill: (store: Store) => T | Promise<T>): Promise<T>;
  /**
   * Starts creating or replacing a file; `NOT_PERMITTED` names the missing permission.
   *
   * @param isSecret whether only this user may read it.
   * @param makesFolder whether to create a missing directory. Default: `isSecret`.
   */
  replaceFile(path: string, isSecret?: boolean, makesFolder?: boolean): Promise<FileSink>;
  /** Reads a text file, by default up to `TEXT_FILE_BYTES`; `NOT_PERMITTED` names a permission. */
  readFile(path: string, limitBytes?: number): Promise<string>;
  /** Reads an environment variable if that is permitted. It never prompts. */
  environment(name: string): string | undefined;
  /** Like `environment`, for a credential: programs started afterwards do not inherit it. */
  takeSecret?(name: string): string | undefined;
  /** Whether that variable may be read. */
  mayReadVariable?(name: string): boolean;
  /** Reads all of stdin. Throws `UsageError` if it exceeds `limitBytes` or is not UTF-8. */
  readInput(limitBytes: number): Promise<string>;
  /** Asks for a line without echoing it; `undefined` if stdin is not a terminal. */
  promptHidden?(question: string): Promise<string | undefined>;
  /**
   * Streams a file, or stdin for `-`, failing as `readFile` does. `isFile` marks a regular file,
   * which can be read again.
   */
  openInput(
    path: string,
  ): Promise<{ bytes: AsyncIterable<Uint8Array>; isFile: boolean; size?: number }>;
  /** Calls `callback` on each termination signal. The returned function stops listening. */
  onEndSignal(callback: (signal: string) => void, which?: SignalChoice): () => void;
  /**
   * Restores default signal handling, unless `onEndSignal` has been called. Returns a signal that
   * arrived while the program was loading.
   */
  releaseSignals?(): string | undefined;
  /** Whether any standard stream is a terminal. Default: `output.isTerminal`. */
  readonly isOnTerminal?: boolean;
  /** Loads the HTTP server. */
  listenForHttp(): Promise<HttpWorld["listen"]>;
  /** The runtime, like `deno 2.9.6`, and its build target. */
  readonly runtime?: readonly string[];
  /** Loads support for child processes. */
  childPrograms(): Promise<ChildPrograms>;
}

/** Starts child processes that inherit stdin and stdout. */
export interface ChildPrograms {
  /**
   * Checks that a program can be started; `NOT_PERMITTED` names the missing permission. Returns a
   * warning if signals will not reach the program's children.
   */
  checkMayRun(
    program: string,
    leadsGroup?: boolean,
    cwd?: string,
    env?: Readonly<Record<string, string>>,
  ): string | undefined;
  /** Starts a program. */
  startProgram(
    command: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): ChildProgram;
}
