import {
  CannotRun,
  ClusterError,
  type Ports,
  type Processes,
  type ProcessHandler,
  type ProgramStart,
  type RunningProcess,
} from "../../core/mod.ts";
import { processesOf } from "../../workers/programs/mod.ts";
import { ORPHAN_STOP_MS } from "./limits.ts";

/** Reads lists of process groups. When its input ends, it stops those in the last list. */
const WATCHDOG = "while read -r line; do groups=$line; done; " +
  '[ -n "$groups" ] || exit 0; ' +
  'for each in $groups; do kill -s TERM -- "-$each"; done 2>/dev/null; ' +
  `sleep ${ORPHAN_STOP_MS / 1_000}; ` +
  'for each in $groups; do kill -s KILL -- "-$each"; done 2>/dev/null';

/** A shell's exit code for a command that it cannot find. */
const NOT_FOUND = 127;

/** Ports whose processes cannot outlive this one. Dispose of the result after the node stops. */
export async function watchProcesses(given: Ports): Promise<{ ports: Ports } & AsyncDisposable> {
  const processes = new WatchedProcesses(await processesOf(given));
  return {
    ports: { ...given, loadProcesses: (loaded) => loaded(processes) },
    [Symbol.asyncDispose]: () => processes.close(),
  };
}

/**
 * The machine's processes, with a watchdog that stops them if this process dies. A node without a
 * data directory has no next run that could do so.
 */
class WatchedProcesses implements Processes {
  readonly check: Processes["check"];
  readonly readEnvFile: NonNullable<Processes["readEnvFile"]>;
  readonly usage: Processes["usage"];
  /** A command has a guard of its own. */
  readonly startCommand: Processes["startCommand"];
  readonly #system: Processes;
  readonly #groups = new Set<number>();
  readonly #watchdog: RunningProcess | undefined;
  readonly #watchdogEnd = Promise.withResolvers<unknown>();

  constructor(system: Processes) {
    this.check = system.check.bind(system);
    this.readEnvFile = system.readEnvFile!.bind(system);
    this.usage = system.usage.bind(system);
    this.startCommand = system.startCommand.bind(system);
    this.#system = system;
    const ignore = () => {};
    const ended = this.#watchdogEnd.resolve;
    try {
      this.#watchdog = system.spawn(
        { command: ["sh", "-c", WATCHDOG], env: {}, isDaemon: true },
        { line: ignore, errorLine: ignore, tooLong: ignore, writable: ignore, ended },
      );
    } catch {
      // Windows may have no `sh`. A missing permission is reported for the first program.
    }
  }

  spawn(start: ProgramStart, handler: ProcessHandler): RunningProcess {
    try {
      const process = this.#system.spawn(start, {
        get isFlooding() {
          return handler.isFlooding ?? false;
        },
        line: handler.line.bind(handler),
        errorLine: handler.errorLine.bind(handler),
        tooLong: handler.tooLong.bind(handler),
        writable: handler.writable.bind(handler),
        ...handler.leaderEnded && { leaderEnded: handler.leaderEnded.bind(handler) },
        ended: (how) => {
          this.#groups.delete(process.pid);
          this.#tellWatchdog();
          if (how.code === NOT_FOUND) handler.errorLine(`A command was not found: ${INSTALL}`);
          handler.ended(how);
        },
      });
      this.#groups.add(process.pid);
      this.#tellWatchdog();
      return process;
    } catch (cause) {
      if (!(cause instanceof CannotRun) || cause.exitCode !== NOT_FOUND) throw cause;
      const advice = start.command[0]?.includes("/") ? BUILD : INSTALL;
      throw new ClusterError("NOT_PERMITTED", `${cause.message}; ${advice}`, { cause });
    }
  }

  /** Ends the watchdog. It stops whatever still runs, which is not waited for. */
  async close(): Promise<void> {
    this.#watchdog?.end();
    if (this.#watchdog !== undefined && this.#groups.size === 0) await this.#watchdogEnd.promise;
  }

  #tellWatchdog(): void {
    this.#watchdog?.write([...this.#groups].join(" "));
  }
}

const INSTALL = "install it, or add its directory to PATH and start again";
const BUILD = 'correct the path, or create the file with "build" in services.json';
