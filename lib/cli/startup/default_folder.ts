/** The data directory of a node without `--data`, and what its log says about it. */
import { DEFAULT_PORT, isWildcard, type Millis } from "../../base/core/mod.ts";
import { checkPortFree, DEFAULT_JOIN, type Node, type NodeOptions } from "../../node/mod.ts";
import { hasFlag, type ParsedArguments } from "../arguments/flags.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";
import type { NodeLog } from "./node_log.ts";

/** Milliseconds without a master after which a node says what it waits for. Above an election. */
const WAITING_MS: Millis = 3_000;

/** Where a node keeps its state. */
export interface FolderChoice {
  /** The data directory. */
  readonly folder?: string | undefined;
  /** Whether that is the default one for the node's port. */
  readonly isDefaultFolder?: boolean;
  /** Why a node with a fixed port has none. */
  readonly whyInMemory?: string;
}

/** Reads `--data` and `--in-memory`. With neither, a fixed port gets its default directory. */
export async function chooseFolder(
  args: ParsedArguments,
  { port = DEFAULT_PORT, host = "127.0.0.1" }: NodeOptions,
  context: Pick<CommandContext, "makeStateDirectory" | "ports">,
): Promise<FolderChoice> {
  const folder = args.text("data");
  if (args.isOn("in-memory")) {
    if (args.isOn("deploys")) throw new UsageError("--in-memory and --deploys cannot be combined");
    // A flag overrides the other's variable, such as a container's MUSTER_DATA.
    const isTyped = hasFlag(args, "in-memory");
    if (folder !== undefined && isTyped === hasFlag(args, "data")) {
      const both = `${args.sourceOf("in-memory")} and ${args.sourceOf("data")}`;
      throw new UsageError(`${both} cannot be combined`);
    }
    if (folder === undefined || isTyped) {
      return { whyInMemory: `the node was started with ${args.sourceOf("in-memory")}` };
    }
  }
  // Volumes have no other copy, so the operator chooses their place.
  if (folder !== undefined || port === 0 || args.isOn("deploys")) return { folder };
  // These hosts exclude each other on one port, so a node that changes between them keeps its state.
  const isUsual = isWildcard(host) || host === "127.0.0.1" || host === "localhost";
  const name = isUsual ? String(port) : `${host.toLowerCase().replace(/[^\w.-]/g, "_")}-${port}`;
  const made = await context.makeStateDirectory?.(name);
  if (made === undefined) return {};
  if ("obstacle" in made) return { whyInMemory: made.obstacle };
  // Otherwise a second node on the port would be told about the directory, which it did not choose.
  await checkPortFree(context.ports(), { host: isUsual ? "127.0.0.1" : host, port });
  return { folder: made.path, isDefaultFolder: true };
}

/**
 * Lets a node in a default directory join `DEFAULT_JOIN`, which one with `--data` does not. A
 * restarted node that may have created its cluster is exempt: another may be at that address now.
 */
export function withDefaultJoin(options: NodeOptions, isNew: boolean): NodeOptions {
  if (!isNew && options.makeMasterOnError === true) return options;
  return { join: DEFAULT_JOIN, ...options };
}

/** Says where the state is, and how to start afresh if the node's old peers do not appear. */
export function tellOfState(
  { ports }: Pick<CommandContext, "ports">,
  { folder, isDefaultFolder, whyInMemory }: FolderChoice,
  node: Pick<Node, "id" | "master" | "members" | "stopped">,
  log: Pick<NodeLog, "note" | "event">,
): void {
  if (whyInMemory !== undefined) {
    log.note(`state is in memory, and is lost when the last node stops: ${whyInMemory}`);
  }
  if (folder === undefined || isDefaultFolder !== true) return;
  log.note(`state is in ${folder}`);
  const timer = ports().clock.setTimer(WAITING_MS, () => {
    if (node.master !== undefined) return;
    const peers = node.members.filter(({ id }) => id !== node.id).map(({ address }) => address);
    const message = "There is no master: waiting for this node's former peers" +
      `${peers.length === 0 ? "" : ` (${peers.join(", ")})`}. Start them again. ${afresh(folder)}`;
    log.event({ event: "warning", code: "NO_QUORUM", message });
  });
  void node.stopped.then(() => timer.cancel());
}

/** How to get away from the cluster that a default directory belongs to. */
export function afresh(folder: string): string {
  return `To start afresh, without the keys and jobs of its earlier runs, stop this node and move ` +
    `${folder} away, or add --in-memory. Do the same for its former peers`;
}
