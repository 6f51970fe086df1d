import type { ChildProgram, FolderWait, Millis, OpenSqlPool, Ports, Store } from "../core/mod.ts";
import type { HttpWorld } from "../http/mod.ts";
import type { SecuredPorts } from "../node/mod.ts";
import type { ConnectEtcd } from "../etcd/mod.ts";
import type { PostJson } from "../tracing/mod.ts";
import type { SignalChoice } from "./process/mod.ts";
import type { LostLines, ProgressLine, Terminal } from "./terminal/mod.ts";

/** Where a command's text goes. Nothing of it waits for its reader. */
export interface Output {
  /** Queues a line for the one who asked. */
  out(line: string): void;
  /**
   * Queues a line of a log: when it cannot be written it is counted, and the next is tried again.
   *
   * @param lines that are lost with it: more than 1 when it tells of lost ones.
   */
  log(line: string, lines?: number): void;
  /** The lines of the log that could not be written since this was asked last. */
  takeLost(): LostLines | undefined;
  /** Queues a line about what went wrong. */
  err(line: string): void;
  /** Whether a person looks at it. */
  readonly isTerminal: boolean;
  /** Columns of that person's terminal; `undefined` elsewhere, and where it does not say. */
  readonly columns?: number | undefined;
  /** Characters that nobody has read yet. */
  readonly waitingCharacters: number;
  /** Whether the reader has gone, or a write failed: what follows would be for nobody. */
  readonly isClosed: boolean;
  /** Why a line could not be written, unless the reader has gone: the command has failed then. */
  readonly failure: string | undefined;
  /** Resolves when the reader has gone, or a write failed. */
  readonly closed: Promise<void>;
  /** Resolves when everything has gone out; after `limitMs` the rest is dropped. */
  flush(limitMs?: Millis): Promise<void>;
}

/**
 * A file that is being written: it counts once it is finished, and is gone when it is disposed of
 * before.
 */
export interface FileSink extends AsyncDisposable {
  /** Writes all of the text, at the end. */
  write(text: string): Promise<void>;
  /** All is written: it takes the place of what was there. */
  finish(): Promise<void>;
}

/** All that a command may touch of the machine. */
export interface CommandContext {
  /** Where its text goes. */
  readonly output: Output;
  /** The terminal of the output, to be drawn on as a whole; only where `output.isTerminal`. */
  terminal(): Promise<Terminal>;
  /** Begins to tell how far some long work is, where a person looks; `work`: as `backup`. */
  progress(work: string): ProgressLine;
  /** The network, the clock and the entropy to use. */
  ports(): Ports;
  /** What a secured cluster takes beside these; loaded when it is asked for. */
  securedPorts(): Promise<SecuredPorts>;
  /** What asks an etcd; loaded when it is asked for. */
  connectEtcd(): Promise<ConnectEtcd>;
  /** Opens a database; absent where there are none. */
  readonly openSqlPool?: OpenSqlPool;
  /** What sends a text to a server that speaks HTTP; loaded when it is asked for. */
  postJson(): Promise<PostJson>;
  /**
   * Opens the folder that a node keeps its identity, log and state in.
   *
   * @throws {ClusterError} `NOT_PERMITTED` naming the missing permission, or `STORE_FAILED`.
   */
  openDataFolder(folder: string, wait?: FolderWait): Promise<Store>;
  /**
   * Makes such a folder with something in it: all that `fill` puts there, or nothing.
   *
   * @throws {ClusterError} as `openDataFolder`, `BAD_REQUEST` when there is something in it, or
   * what `fill` throws.
   */
  makeDataFolder<T>(folder: string, fill: (store: Store) => T | Promise<T>): Promise<T>;
  /**
   * Begins to make a file, or to replace one; `NOT_PERMITTED` names the missing permission.
   *
   * @param isSecret whether only this user may read it.
   * @param makesFolder whether a missing directory is created. Default: for a secret.
   */
  replaceFile(path: string, isSecret?: boolean, makesFolder?: boolean): Promise<FileSink>;
  /** Reads a file of text; `NOT_PERMITTED` names the missing permission. */
  readFile(path: string): Promise<string>;
  /**
   * A variable of the environment, where reading it is permitted; it never asks for the permission.
   */
  environment(name: string): string | undefined;
  /** Like `environment`, for a credential: programs started afterwards do not inherit it. */
  takeSecret?(name: string): string | undefined;
  /** Whether that variable may be read. */
  mayReadVariable?(name: string): boolean;
  /**
   * All of the standard input.
   *
   * @throws {UsageError} when it is over `limitBytes`, or no UTF-8.
   */
  readInput(limitBytes: number): Promise<string>;
  /**
   * Opens a file of any size, or the standard input for `-`. It fails as `readFile` does.
   *
   * @returns its bytes, and whether it is a regular file, which can be read again.
   */
  openInput(
    path: string,
  ): Promise<{ bytes: AsyncIterable<Uint8Array>; isFile: boolean; size?: number }>;
  /**
   * Calls back at each signal to end; the returned function stops listening.
   *
   * @param which the usual ones, SIGINT and SIGTERM, these and SIGHUP, or every one that would end
   * this process: for who must not end without having done something.
   */
  onEndSignal(callback: (signal: string) => void, which?: SignalChoice): () => void;
  /**
   * Lets signals end this process as usual, unless `onEndSignal` has been called.
   *
   * @returns one that came while the program was loaded.
   */
  releaseSignals?(): string | undefined;
  /**
   * Whether the program was started on a terminal, whatever of it goes elsewhere; default: its
   * output's.
   */
  readonly isOnTerminal?: boolean;
  /** What listens for HTTP; loaded when it is asked for. */
  listenForHttp(): Promise<HttpWorld["listen"]>;
  /** What the program runs on, such as `deno 2.9.6`, and what that was built for. */
  readonly runtime?: readonly string[];
  /** Programs that a command runs; what that takes is loaded when it is asked for. */
  childPrograms(): Promise<ChildPrograms>;
}

/** Programs that share our standard input and output. */
export interface ChildPrograms {
  /**
   * Makes sure that a program may and can be started, or throws `NOT_PERMITTED` naming the
   * permission.
   *
   * @returns what a person should know of what signals do not reach.
   */
  checkMayRun(
    program: string,
    leadsGroup?: boolean,
    cwd?: string,
    env?: Readonly<Record<string, string>>,
  ): string | undefined;
  /** Starts a program that shares our standard input and output. */
  startProgram(
    command: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): ChildProgram;
}
