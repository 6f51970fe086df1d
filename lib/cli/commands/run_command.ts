import {
  ClusterError,
  FIRST_DIAL_MS,
  formatAddress,
  isJsonObject,
  type Message,
  onAbort,
  REDIAL_MS,
  sleep,
} from "../../base/core/mod.ts";
import { SINGLETON_POLL_MS, SINGLETON_SILENCE_MS } from "../limits.ts";
import { type Client, PinnedCluster } from "../../messaging/client/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLUSTER_FLAG, JSON_FLAG } from "../arguments/flag_values.ts";
import {
  checkProgram,
  PROGRAM_DETAILS,
  supervise,
  type SupervisingContext,
} from "../programs/supervise.ts";
import { type ShutdownSignal, shutdownSignal } from "../programs/shutdown_signal.ts";
import { unreadFlags, variableHint } from "../arguments/unread_variables.ts";
import { membersOf } from "../access/with_client.ts";

/** `muster run --on-master -- CMD…`: runs a program while the local node is the master. */
export const runCommand: Command = {
  name: "run",
  summary: "run a program only while the local node is the master",
  usage: ["run --on-master [FLAGS] -- CMD [ARGUMENTS]"],
  flags: [
    { name: "on-master", summary: "run CMD while the node is the master" },
    {
      ...CLUSTER_FLAG,
      summary: "the node to follow; only the first address is used (127.0.0.1:8001)",
    },
    { ...JSON_FLAG, summary: "print errors as JSON; CMD's output is unchanged" },
  ],
  details: "Run this next to the node on each machine. It starts CMD when the node becomes the " +
    "master, with MUSTER_NODE (the node's name) and MUSTER_TERM (an increasing fencing token). " +
    "It stops CMD (SIGTERM, then SIGKILL after 5 s) when the node loses leadership, starts a " +
    "new term, or is unresponsive for a second. Two instances can briefly overlap, so the " +
    "resource that CMD writes to should reject older terms. If CMD exits, muster exits with the " +
    "same code. It waits for the node to come up, and exits with 4 if the node belongs to a " +
    "different cluster than before.\n" +
    PROGRAM_DETAILS,
  examples: [
    ["muster run --on-master -- ./scheduler", "follow the node on port 8001"],
    ["muster run --on-master --clusterip 127.0.0.1:8002 -- ./scheduler", "follow another node"],
  ],
  arguments: [1, Infinity],
  awaitsLocalNode: true,
  async run(args, context) {
    const command = args.positionals;
    if (!args.isOn("on-master")) {
      throw new UsageError("run needs --on-master");
    }
    const supervising = await checkProgram(context, command, args.isOn("json"));
    // A login's first address is the same on every machine, which would all run the program.
    let address = context.findLocalNode === undefined ? membersOf(args)[0] : undefined;
    using end = shutdownSignal(context, undefined, "every");
    const singleton = new LeaderOnlyProcess(supervising, command, end);
    const cluster = new PinnedCluster(context.ports());
    onAbort(end.signal, () => singleton.end());
    let hasSaid = false;
    // Not `retry`, because this also reconnects after a connection that worked.
    const follow = async () => {
      while (!singleton.isOver) {
        try {
          address ??= await context.findLocalNode?.();
          if (address === undefined) throw new ClusterError("NO_CLUSTER", "No local node answers");
          await using client = await cluster.connect([address], FIRST_DIAL_MS, {
            signal: end.signal,
          });
          hasSaid = false;
          await beside(client, singleton, context);
        } catch (error) {
          if (!(error instanceof ClusterError) || error.code === "OTHER_CLUSTER") throw error;
          if (!hasSaid && !singleton.isOver) {
            const unread = unreadFlags(context, [CLUSTER_FLAG.name], args);
            const hint = variableHint(unread);
            const node = address === undefined
              ? "a node on this machine; to follow another, name it with --clusterip"
              : `the node at ${formatAddress(address)}`;
            context.output.err(`muster: waiting for ${node}${hint}`);
          }
          hasSaid = true;
        }
        await singleton.onLeaderLost();
        if (!singleton.isOver) await pause(context, singleton);
      }
    };
    const following = follow();
    try {
      return await Promise.race([singleton.exit, following.then(() => EXIT.done)]);
    } finally {
      await following;
    }
  },
};

/** Passes the node's leadership changes to the singleton, until the node is gone or silent. */
async function beside(
  client: Client,
  singleton: LeaderOnlyProcess,
  context: CommandContext,
): Promise<void> {
  const { id, name } = client.node;
  const hear = (view: Record<string, unknown>) => {
    const { master, term } = view;
    if (master === id && typeof term === "number") singleton.master(term, name);
    else void singleton.onLeaderLost();
  };
  const stream = client.stream({ type: "watch" });
  const watching = async () => {
    for await (const message of stream) {
      const isMaster = message.type === "watch" || message["event"] === "master";
      if (isMaster && isJsonObject(message)) hear(message as Message);
    }
  };
  const { clock } = context.ports();
  const over = new AbortController();
  const polling = async () => {
    // A paused node keeps its connection open, so only a ping detects it.
    while (!singleton.isOver && !over.signal.aborted) {
      await client.call({ service: "echo", body: null, node: id, timeoutMs: SINGLETON_SILENCE_MS });
      await sleep(clock, SINGLETON_POLL_MS, over.signal);
    }
  };
  const watched = watching();
  const polled = polling();
  for (const promise of [watched, polled]) promise.catch(() => {});
  try {
    await Promise.race([watched, polled, singleton.exit]);
  } finally {
    over.abort();
    // Stop the program now: closing the connection to a silent node is slow.
    void singleton.onLeaderLost();
  }
}

/** Waits before reconnecting, unless the singleton exits first. */
async function pause(context: CommandContext, singleton: LeaderOnlyProcess): Promise<void> {
  const over = new AbortController();
  const waited = sleep(context.ports().clock, REDIAL_MS, over.signal);
  await Promise.race([waited, singleton.exit.catch(() => {})]);
  over.abort();
}

/** A term in which the node is the master. Aborting `over` stops the program. */
interface LeaderTerm {
  readonly term: number;
  readonly over: AbortController;
}

/** A program that runs while the local node is the master, and restarts in each new term. */
class LeaderOnlyProcess {
  /** Resolves to the exit code when the program exits on its own, or after `end`. */
  readonly exit: Promise<number>;
  readonly #context: SupervisingContext;
  readonly #command: readonly string[];
  readonly #heard: Pick<ShutdownSignal, "passTo">;
  readonly #exit = Promise.withResolvers<number>();
  #tenure: LeaderTerm | undefined;
  /** Serializes the runs: each starts after the previous one has exited. */
  #runs: Promise<void> = Promise.resolve();
  #isRunning = false;
  #isOver = false;
  #isEnding = false;

  constructor(
    context: SupervisingContext,
    command: readonly string[],
    heard: Pick<ShutdownSignal, "passTo">,
  ) {
    this.#context = context;
    this.#command = command;
    this.#heard = heard;
    this.exit = this.#exit.promise;
    void this.exit.then(() => this.#isOver = true, () => this.#isOver = true);
  }

  /** Whether it will not run again. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** The node is master in `term`: starts the program once any earlier run has exited. */
  master(term: number, node: string): void {
    if (this.#tenure?.term === term || this.#isOver || this.#isEnding) return;
    this.#tenure?.over.abort();
    const tenure = { term, over: new AbortController() };
    this.#tenure = tenure;
    this.#runs = this.#runs.then(() => this.#run(tenure, node));
  }

  /** The node is not known to be master: stops the program, and resolves when it has exited. */
  onLeaderLost(): Promise<void> {
    this.#tenure?.over.abort();
    this.#tenure = undefined;
    return this.#runs;
  }

  /** Handles a termination signal. A running program gets it too, and decides the exit code. */
  end(): void {
    this.#isEnding = true;
    if (!this.#isRunning) this.#exit.resolve(EXIT.done);
  }

  async #run({ term, over }: LeaderTerm, node: string): Promise<void> {
    if (over.signal.aborted || this.#isOver || this.#isEnding) return;
    this.#isRunning = true;
    const environment = { MUSTER_TERM: String(term), MUSTER_NODE: node };
    try {
      const code = await supervise(
        this.#context,
        this.#command,
        environment,
        this.#heard,
        over.signal,
      );
      if (!over.signal.aborted) this.#exit.resolve(code);
      else if (this.#isEnding) this.#exit.resolve(EXIT.done);
    } catch (error) {
      this.#exit.reject(error);
    } finally {
      this.#isRunning = false;
    }
  }
}
