import { ClusterError, type Millis, REDIAL_MS, retry, type Store } from "../../core/mod.ts";
import {
  type FurtherPart,
  identityIn,
  isSecuredNode,
  type Node,
  type NodeOptions,
  startNode,
  startSecuredNode,
} from "../../node/mod.ts";
import type { NodeEvent } from "../../wire/mod.ts";
import type { CommandContext } from "../context.ts";
import { aboutFlags, EXIT, type ExitCode } from "../exit_code.ts";
import { OUTPUT_FLUSH_MS, SAME_SIGNAL_MS } from "../limits.ts";
import { type LogMode, NodeLog } from "./node_log.ts";
import type { SecurityChoice } from "./security_flags.ts";
import type { StartEngine } from "./state_choice.ts";
import { reportError } from "../output/error_report.ts";

/** A signal cannot be refused, and usually means a reboot or an upgrade. */
const ON_SIGNAL = { isForced: true, isRestart: true } as const;

/** A node that a command runs. */
export interface NodeRun {
  /** How it is started. */
  readonly options: NodeOptions;
  /** What it prints. */
  readonly mode: LogMode;
  /** The folder that it keeps things in. */
  readonly folder?: string | undefined;
  /** Further parts. */
  readonly more?: readonly FurtherPart[];
  /** Makes what keeps its state. Default: the members do. */
  readonly engine?: StartEngine | undefined;
  /** How it comes into a secured cluster. */
  readonly security?: SecurityChoice | undefined;
  /**
   * Of a node that waits for its cluster, however long that takes: resolves to what it joins with,
   * once somebody is there. A node with an identity on disk does not wait.
   */
  readonly whenReached?: (
    tell: (event: NodeEvent) => void,
    signal: AbortSignal,
  ) => Promise<Pick<NodeRun, "options" | "security">>;
}

/**
 * Runs a node until it is no longer a member. The first signal makes it leave, a second one ends
 * it.
 *
 * @returns the exit code.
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
    // A signal that came while the program was loaded is heard now: then no node is started.
    await undefined;
    try {
      node = await start(context, run, log, told.signal);
    } catch (error) {
      if (!told.signal.aborted) throw error;
      log.gaveUp(String(told.signal.reason));
      return EXIT.done;
    }
    log.ready(node);
    // It may have been told in the very turn in which it became a member.
    if (told.signal.aborted) void node.leave(String(told.signal.reason), ON_SIGNAL);
    const isReplaced = run.whenReached !== undefined && run.folder === undefined
      ? leaveReplacedCluster(node)
      : undefined;
    const { error } = await node.stopped;
    if (isReplaced?.() === true && !told.signal.aborted) return await live();
    if (error === undefined) return EXIT.done;
    reportError(output, forcedOut(node, error), mode === "json");
    return error.code === "STORE_FAILED" ? EXIT.failed : EXIT.refused;
  };
  live().then(exit.resolve, exit.reject);
  try {
    return await exit.promise;
  } finally {
    stopListening();
    await output.flush(OUTPUT_FLUSH_MS);
  }
}

/** Starts the node; one that waits for its cluster tries on until there is one. */
async function start(
  context: CommandContext,
  run: NodeRun,
  log: NodeLog,
  signal: AbortSignal,
): Promise<Node> {
  const { whenReached } = run;
  if (whenReached === undefined) return await startWithFolder(context, run, log, signal);
  const told = new Map<string, string>();
  const news = {
    event: (event: NodeEvent) => {
      if (event.event === "join-attempt") {
        // The same again and again is not news.
        if (told.get(event.address) === event.message) return;
        told.set(event.address, event.message);
      }
      log.event(event);
    },
    note: (text: string) => log.note(text),
  };
  const startOnce = () => startWithFolder(context, run, news, signal);
  return await retry(context.ports().clock, startOnce, {
    pauseMs: REDIAL_MS,
    signals: [signal],
    // A cluster that has lost its voters may have them back.
    mayPass: (error) =>
      error instanceof ClusterError && ["NO_CLUSTER", "NO_QUORUM"].includes(error.code),
  });
}

/** Opens the folder, if there is one, and starts the node, unless it is told to end before. */
async function startWithFolder(
  context: CommandContext,
  run: NodeRun,
  log: Pick<NodeLog, "event" | "note">,
  signal: AbortSignal,
): Promise<Node> {
  const { folder, more = [], engine: startEngine, whenReached } = run;
  const waits = (message: string) => log.event({ event: "warning", code: "STORE_FAILED", message });
  const store = folder === undefined
    ? undefined
    : await context.openDataFolder(folder, { waits, signal });
  const ports = { ...context.ports(), ...store === undefined ? {} : { store } };
  const listener = (event: NodeEvent) => log.event(event);
  const isNew = store === undefined || identityIn(store) === undefined;
  const { options, security } = whenReached === undefined || !isNew
    ? run
    : await whenReached(listener, signal).catch((error) => {
      store?.close();
      throw error;
    });
  const further = { more, startEngine };
  if (!isSecured(store, security, options)) {
    return await startNode(ports, options, listener, signal, further);
  }
  // A plain node needs nothing of it.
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

/** @throws {UsageError} when the flags contradict the folder. */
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

/** What signals do to a node. */
interface NodeSignalHandler {
  /** The first signal to end: the node is to leave. */
  leave(reason: string): void;
  /** A second one: its sender does not want to wait. */
  end(): void;
  /** A terminal was closed that is not this node's. */
  goOn(message: string): void;
}

/**
 * Listens for what a node is told by signals; the returned function stops listening.
 *
 * SIGHUP says that the terminal is closed: a node that was started on one leaves in order. Any
 * other was meant to outlive its terminal (`nohup`, a service manager), and goes on.
 *
 * One Ctrl-C may come more than once: from the terminal, which sends it to all that run there, and
 * from a program like npx, which passes on what it got itself.
 */
function listenForNode(context: CommandContext, handler: NodeSignalHandler): () => void {
  // Asked for now: once closed, a terminal no longer counts as one.
  const isOnTerminal = context.isOnTerminal ?? context.output.isTerminal;
  const { clock } = context.ports();
  let signals = 0;
  let last: { signal: string; at: Millis } | undefined;
  return context.onEndSignal((signal) => {
    if (signal === "SIGHUP") {
      const message = "Ignored SIGHUP: the node was not started on a terminal";
      if (!isOnTerminal) return handler.goOn(message);
      // The shell and the system both send it when a terminal is closed.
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
 * Makes a node that never votes leave a cluster which can no longer have a master, as soon as
 * another cluster answers where a member of it was: the first node was started again, and knows
 * nothing of the one before.
 *
 * @returns says, once the node has stopped, whether that was why.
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
