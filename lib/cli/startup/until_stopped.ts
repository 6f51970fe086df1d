import {
  ClusterError,
  type FileSystem,
  type Millis,
  REDIAL_MS,
  retry,
  type Store,
} from "../../base/core/mod.ts";
import {
  type FurtherPart,
  identityIn,
  isSecuredNode,
  type Node,
  type NodeOptions,
  startNode,
  startSecuredNode,
} from "../../node/mod.ts";
import type { NodeEvent } from "../../base/wire/mod.ts";
import type { CommandContext } from "../context.ts";
import { aboutFlags, EXIT, type ExitCode } from "../exit_code.ts";
import { OUTPUT_FLUSH_MS, SAME_SIGNAL_MS } from "../limits.ts";
import { afresh, type FolderChoice, tellOfState, withDefaultJoin } from "./default_folder.ts";
import { type LogMode, NodeLog } from "./node_log.ts";
import type { SecurityChoice } from "./security_flags.ts";
import type { StartEngine } from "./state_choice.ts";
import { reportError } from "../output/error_report.ts";

/** A signal cannot be refused, and usually means a reboot or an upgrade. */
const ON_SIGNAL = { isForced: true, isRestart: true } as const;

/** A node that a command runs. */
export interface NodeRun extends FolderChoice {
  readonly options: NodeOptions;
  readonly mode: LogMode;
  /** Optional parts, such as HTTP or tracing. */
  readonly more?: readonly FurtherPart[];
  /** Default: the embedded backend. */
  readonly engine?: StartEngine | undefined;
  readonly security?: SecurityChoice | undefined;
  /** Called after the ready line. */
  readonly onReady?: (node: Node, log: NodeLog) => void;
  /**
   * Waits indefinitely for the cluster, then returns the options to join with. It is skipped if the
   * node has an identity on disk.
   */
  readonly whenReached?: (
    tell: (event: NodeEvent) => void,
    signal: AbortSignal,
  ) => Promise<Pick<NodeRun, "options" | "security">>;
}

/**
 * Runs a node until it is no longer a member, and returns the exit code. The first signal makes it
 * leave gracefully; a second exits at once.
 */
export async function untilStopped(context: CommandContext, run: NodeRun): Promise<ExitCode> {
  const { output } = context;
  const { mode } = run;
  const log = new NodeLog(output, mode, context.ports().clock);
  const exit = Promise.withResolvers<ExitCode>();
  const told = new AbortController();
  let node: Node | undefined;
  const stopListening = listenForNode(context, {
    leave: (reason) => {
      told.abort(reason);
      void node?.leave(reason, ON_SIGNAL);
    },
    end: () => exit.resolve(EXIT.failed),
    goOn: (message) => log.event({ event: "warning", code: "SIGHUP", message }),
  });
  const live = async (): Promise<ExitCode> => {
    // Deliver any signal received during loading, so that no node is started after one.
    await undefined;
    try {
      node = await start(context, run, log, told.signal);
    } catch (error) {
      if (!told.signal.aborted) {
        await warnOfVolumes(context, run, log);
        throw error;
      }
      log.gaveUp(String(told.signal.reason));
      return EXIT.done;
    }
    log.ready(node);
    if (mode !== "quiet") tellOfState(context, run, node, log);
    run.onReady?.(node, log);
    // The signal may have arrived in the same tick in which the node joined.
    if (told.signal.aborted) void node.leave(String(told.signal.reason), ON_SIGNAL);
    const isReplaced = run.whenReached !== undefined && run.folder === undefined
      ? leaveReplacedCluster(node)
      : undefined;
    const { error } = await node.stopped;
    if (isReplaced?.() === true && !told.signal.aborted) return await live();
    if (error === undefined) return EXIT.done;
    await warnOfVolumes(context, run, log);
    adviseAfresh(run, error, log);
    reportError(output, forcedOut(node, error), mode === "json");
    // Only a local error has a cause, so no peer can ask for a restart.
    const needsRestart = error.cause !== undefined && error.details?.["restart"] === true;
    return error.code === "STORE_FAILED" || needsRestart ? EXIT.failed : EXIT.refused;
  };
  live().then(exit.resolve, exit.reject);
  try {
    return await exit.promise;
  } finally {
    stopListening();
    await output.flush(OUTPUT_FLUSH_MS);
  }
}

/** Many fatal errors advise an empty data directory, but volumes have no other copy. */
async function warnOfVolumes(
  context: CommandContext,
  { folder }: NodeRun,
  log: NodeLog,
): Promise<void> {
  const { loadFileSystem } = context.ports();
  if (folder === undefined || loadFileSystem === undefined) return;
  const files = await new Promise<FileSystem>((loaded) => loadFileSystem(loaded));
  const find = () => files.info(`${files.resolve(folder, "read")}/volumes`);
  if (await Promise.try(find).catch(() => undefined) === undefined) return;
  const message = `If you empty the data directory, keep ${folder}/volumes: it has no other copy`;
  log.event({ event: "warning", code: "STORE_FAILED", message });
}

/** Failures that an empty data directory would not fix. */
const NOT_OF_STATE: ReadonlySet<string> = new Set([
  "ADDRESS_TAKEN",
  "NOT_PERMITTED",
  "STORE_FAILED",
]);

/** The user did not choose a default directory, and may not know that it holds an earlier run. */
function adviseAfresh(run: NodeRun, error: unknown, log: Pick<NodeLog, "note">): void {
  if (run.folder === undefined || run.isDefaultFolder !== true) return;
  if (error instanceof ClusterError && NOT_OF_STATE.has(error.code)) return;
  log.note(afresh(run.folder));
}

/** Starts the node. With `whenReached`, it retries until there is a cluster. */
async function start(
  context: CommandContext,
  run: NodeRun,
  log: NodeLog,
  signal: AbortSignal,
): Promise<Node> {
  const { whenReached } = run;
  if (whenReached === undefined) return await startWithFolder(context, run, log, signal);
  const told = new Map<string, string>();
  const tellOnce = (subject: string, event: NodeEvent & { message: string }): void => {
    if (told.get(subject) !== event.message) log.event(event);
    told.set(subject, event.message);
  };
  /** Whether the join has reported its attempts. The admission to a secured cluster does not. */
  let isExplained = false;
  const news = {
    event: (event: NodeEvent) => {
      if (event.event !== "join-attempt") return log.event(event);
      isExplained = true;
      tellOnce(event.address, event);
    },
    note: (text: string) => log.note(text),
  };
  const tellWaiting = (event: NodeEvent): void => {
    if (event.event === "warning") tellOnce(event.code, event);
    else if (event.event === "join-attempt") tellOnce(event.address, event);
    else log.event(event);
  };
  const attempt = { ...run, whenReached: () => whenReached(tellWaiting, signal) };
  // A cluster that has lost its quorum may regain it.
  const shouldRetry = (error: unknown): error is ClusterError =>
    error instanceof ClusterError && ["NO_CLUSTER", "NO_QUORUM"].includes(error.code);
  const startOnce = (): Promise<Node> => {
    isExplained = false;
    return startWithFolder(context, attempt, news, signal).catch((error) => {
      if (shouldRetry(error) && !isExplained && !signal.aborted) {
        const { code, message } = error;
        tellWaiting({ event: "warning", code, message: `${message}; still waiting` });
      }
      throw error;
    });
  };
  const { clock } = context.ports();
  return await retry(clock, startOnce, { pauseMs: REDIAL_MS, signals: [signal], shouldRetry });
}

/** Opens the data directory, if any, and starts the node, unless `signal` aborts first. */
async function startWithFolder(
  context: CommandContext,
  run: NodeRun,
  log: Pick<NodeLog, "event" | "note">,
  signal: AbortSignal,
): Promise<Node> {
  const { folder, whenReached } = run;
  const waits = (message: string) => log.event({ event: "warning", code: "STORE_FAILED", message });
  const store = folder === undefined
    ? undefined
    : await context.openDataFolder(folder, { waits, signal });
  const listener = (event: NodeEvent) => log.event(event);
  const isNew = store === undefined || identityIn(store) === undefined;
  const { options, security } = whenReached === undefined || !isNew
    ? run
    : await whenReached(listener, signal).catch((error) => {
      store?.close();
      throw error;
    });
  const placed = run.isDefaultFolder === true ? withDefaultJoin(options, isNew) : options;
  try {
    return await startWithStore(context, { ...run, options: placed, security }, store, log, signal);
  } catch (error) {
    if (!isNew && !signal.aborted) adviseAfresh(run, error, log);
    throw error;
  }
}

async function startWithStore(
  context: CommandContext,
  { options, security, folder, more = [], engine: startEngine }: NodeRun,
  store: Store | undefined,
  log: Pick<NodeLog, "event" | "note">,
  signal: AbortSignal,
): Promise<Node> {
  const ports = { ...context.ports(), ...store === undefined ? {} : { store } };
  const listener = (event: NodeEvent) => log.event(event);
  const further = { more, startEngine };
  if (!isSecured(store, security, options)) {
    return await startNode(ports, options, listener, signal, further);
  }
  // Loaded lazily, because an unsecured node does not need it.
  const { startSecured } = await import("./secured_start.ts");
  return await startSecured(
    context,
    security ?? {},
    folder,
    (text) => log.note(text),
    (secured) => startSecuredNode(secured, ports, options, listener, signal, further),
    signal,
  );
}

/** Throws `UsageError` if the flags contradict the data directory. */
function isSecured(
  store: Store | undefined,
  security: SecurityChoice | undefined,
  options: NodeOptions,
): boolean {
  try {
    return isSecuredNode(store, security !== undefined, options);
  } catch (error) {
    throw aboutFlags(error);
  }
}

function forcedOut(node: Node, error: ClusterError): ClusterError {
  const { code, message, retryable, details } = error;
  return ClusterError.from({
    code,
    message: `${node.name} is no longer a member: ${message}`,
    retryable,
    ...(details === undefined ? {} : { details }),
  });
}

interface NodeSignalHandler {
  /** The first signal: leave gracefully. */
  leave(reason: string): void;
  /** A second signal: exit at once. */
  end(): void;
  /** SIGHUP was ignored. */
  goOn(message: string): void;
}

/**
 * Handles a node's signals. The returned function stops listening.
 *
 * On SIGHUP, a node started on a terminal leaves gracefully. Any other (`nohup`, a service manager)
 * keeps running. One Ctrl-C may arrive twice: from the terminal, which signals the whole process
 * group, and from a wrapper like npx, which forwards it.
 */
function listenForNode(context: CommandContext, handler: NodeSignalHandler): () => void {
  // Check now: a closed terminal no longer counts as one.
  const isOnTerminal = context.isOnTerminal ?? context.output.isTerminal;
  const { clock } = context.ports();
  let signals = 0;
  let last: { signal: string; at: Millis } | undefined;
  return context.onEndSignal((signal) => {
    if (signal === "SIGHUP") {
      const message = "Ignored SIGHUP: the node was not started on a terminal";
      if (!isOnTerminal) return handler.goOn(message);
      // Both the shell and the kernel send it when a terminal closes.
      if (signals > 0) return;
    }
    const at = clock.now();
    const isPassedOn = last?.signal === signal && at - last.at < SAME_SIGNAL_MS;
    last = { signal, at };
    if (isPassedOn) return;
    if (signals++ === 0) handler.leave(`got ${signal}`);
    else handler.end();
  }, "with-hangup");
}

/**
 * Makes a non-voter leave a cluster with no live voters once another cluster answers at a member's
 * address. That happens when the first node restarts without its state.
 *
 * @returns a function that reports whether the node stopped for this reason.
 */
export function leaveReplacedCluster(node: Node): () => boolean {
  let isReplaced = false;
  node.on((event) => {
    if (event.event !== "warning" || event.code !== "OTHER_CLUSTER" || isReplaced) return;
    const living = node.members.filter(({ state }) => state === "alive" || state === "suspect");
    if (node.master !== undefined || living.some(({ role }) => role !== "observer")) return;
    isReplaced = true;
    void node.leave("a different cluster has replaced its own", { isForced: true });
  });
  return () => isReplaced;
}
