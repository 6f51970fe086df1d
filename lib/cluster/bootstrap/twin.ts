import {
  type Address,
  ClusterError,
  formatAddress,
  isId,
  type Message,
  type Millis,
  type NodeId,
  onAbort,
  parseAddress,
  type Ports,
} from "../../base/core/mod.ts";
import type { Leadership } from "../consensus/mod.ts";
import { TWIN_LOOK_MS, TWIN_MS } from "./limits.ts";
import { dial } from "../../base/transport/mod.ts";
import { askAddress } from "./ask_address.ts";

/** One process of a node. A *twin* is a second one, started from a copy of the data directory. */
export interface OwnLife {
  /** The node's id. */
  readonly id: NodeId;
  /** The id of the process: a later process of the same node has a larger one. */
  readonly life: string;
}

/**
 * Checks whether another process with this node's id runs at an address.
 *
 * @returns that process's `life`, or `undefined` if there is none.
 */
export async function findTwin(
  ports: Pick<Ports, "network" | "clock">,
  address: Address,
  own: OwnLife,
  timeoutMs: Millis,
): Promise<string | undefined> {
  const asked = await askAddress(ports, address, { timeoutMs });
  if (!("welcome" in asked)) return undefined;
  const { node, life } = asked.welcome;
  return node.id === own.id && life !== own.life ? life : undefined;
}

/**
 * Periodically checks a moved node's former address for a twin. If there is one, sends it a hello,
 * since it would not otherwise discover this process.
 *
 * @param found called from the third consecutive sighting on: this process may be the one that must
 * stop. A twin that was frozen and has been replaced stops before then.
 * @param signal aborted when the node stops.
 */
export function watchFormer(
  ports: Pick<Ports, "network" | "clock">,
  former: Address,
  own: OwnLife,
  hello: () => Message,
  found: () => void,
  signal: AbortSignal,
): void {
  let times = 0;
  const look = async () => {
    const life = await findTwin(ports, former, own, TWIN_MS);
    if (signal.aborted) return;
    timer = ports.clock.setTimer(TWIN_LOOK_MS, () => void look());
    times = life === undefined ? 0 : times + 1;
    if (life === undefined) return;
    if (times > 2) found();
    dial(ports, former, hello(), TWIN_MS, {
      opened: (link) => link.close("duplicate node reported"),
      failed: () => {},
    });
  };
  let timer = ports.clock.setTimer(TWIN_LOOK_MS, () => void look());
  onAbort(signal, () => timer.cancel());
}

/**
 * Decides which of two twins stops. Normally it is the later process. But if the earlier one was
 * frozen or partitioned and the later has replaced it, the earlier stops: members answer only the
 * later one, which has since acknowledged writes that the earlier lacks.
 */
export class TwinWatch {
  readonly #ports: Ports;
  readonly #own: OwnLife;
  readonly #consensus: Pick<Leadership, "leader">;
  readonly #found: (error: ClusterError) => void;
  #isAsking = false;
  /** Since when a later twin has been seen while this process has no master. */
  #replacedSince: Millis | undefined;

  /**
   * Creates the watch.
   *
   * @param consensus a process that knows a live master has not been replaced.
   * @param found called if this process must stop.
   */
  constructor(
    ports: Ports,
    own: OwnLife,
    consensus: Pick<Leadership, "leader">,
    found: (error: ClusterError) => void,
  ) {
    this.#ports = ports;
    this.#own = own;
    this.#consensus = consensus;
    this.#found = found;
  }

  /** Checks an address at which this node's id was seen. Only one check runs at a time. */
  async look(address: string): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const life = await findTwin(this.#ports, parseAddress(address), this.#own, TWIN_MS);
    this.#isAsking = false;
    const isLater = life !== undefined && life < this.#own.life;
    if (isLater) return this.#found(runsElsewhere(address, this.#own.id));
    if (life === undefined || this.#consensus.leader !== undefined) {
      this.#replacedSince = undefined;
      return;
    }
    const now = this.#ports.clock.now();
    this.#replacedSince ??= now;
    // A twin that has just started may be about to find this process and stop.
    if (now - this.#replacedSince < TWIN_LOOK_MS / 2) return;
    this.#found(replacedAt(address, this.#own.id));
  }
}

/** Whether a refusal came from another process of this node. */
export function isOfTwin(refusal: ClusterError, own: OwnLife): boolean {
  const life = refusal.details?.["life"];
  return refusal.code === "SELF" && isId(life) && life !== own.life;
}

/** The error for a node that is already running elsewhere. */
export function runsElsewhere(address: Address | string, id: NodeId): ClusterError {
  const where = typeof address === "string" ? address : formatAddress(address);
  return new ClusterError(
    "RUNS_ELSEWHERE",
    `This node is already running at ${where}: the two data directories are copies of one ` +
      `another (node ${id}). To move the node, stop the other process first; to add a member, ` +
      "start this one with an empty directory",
    { details: { node: id, address: where } },
  );
}

/** The error for a process that a twin has replaced. */
function replacedAt(address: string, id: NodeId): ClusterError {
  return new ClusterError(
    "RUNS_ELSEWHERE",
    `This node was unresponsive and has been replaced at ${address} by a copy of its data ` +
      `directory (node ${id}). Do not use this directory again; to add a member, start this one ` +
      "with an empty directory",
    { details: { node: id, address } },
  );
}
