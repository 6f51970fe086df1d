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
} from "../core/mod.ts";
import type { Leadership } from "../consensus/mod.ts";
import { TWIN_LOOK_MS, TWIN_MS } from "./limits.ts";
import { dial } from "../transport/mod.ts";
import { askAddress } from "./ask_address.ts";

/** One process that runs as a node. */
export interface OwnLife {
  /** Who it is. */
  readonly id: NodeId;
  /** The id of the process: a later process of the same node has a larger one. */
  readonly life: string;
}

/**
 * Asks an address whether this very node runs there, in another process: from the folder that this
 * one's is a copy of.
 *
 * @returns the life of that process, `"unknown"` for one that does not tell it; `undefined` when it
 * is somebody else, this process itself, or nobody.
 */
export async function findTwin(
  ports: Pick<Ports, "network" | "clock">,
  address: Address,
  own: OwnLife,
  timeoutMs: Millis,
): Promise<string | undefined> {
  const asked = await askAddress(ports, address, { timeoutMs });
  if (!("welcome" in asked)) return undefined;
  const { node, life = "unknown" } = asked.welcome;
  return node.id === own.id && life !== own.life ? life : undefined;
}

/**
 * Looks, from time to time, whether the folder that a node's is a copy of is in use at its former
 * address, and shows itself there: a node that was started there would look for nobody.
 *
 * @param hello what the node says as a member of its cluster.
 * @param found told from the third look in a row on: this node may be the one that must stop. A
 * process that was frozen, and whose place it has taken, gives way before that.
 * @param signal aborted when the node is no longer a member.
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
 * Asks, while a node runs, whether it runs elsewhere too. If so, the later process stops, unless
 * the earlier one was frozen or cut off, and the later has taken its place: members answer that one
 * alone, which has since acknowledged what the earlier one lacks.
 */
export class TwinWatch {
  readonly #ports: Ports;
  readonly #own: OwnLife;
  readonly #consensus: Pick<Leadership, "leader">;
  readonly #found: (error: ClusterError) => void;
  #isAsking = false;
  /** Since when a later process of this node is there and no master is; `undefined`: neither. */
  #replacedSince: Millis | undefined;

  /**
   * Asks nobody before it is told to look.
   *
   * @param consensus whether this node hears a master: then it has its place.
   * @param found this node is the one of the two that must stop.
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

  /** Others hear this node at another address than its own: asks there, one address at a time. */
  async look(address: string): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const life = await findTwin(this.#ports, parseAddress(address), this.#own, TWIN_MS);
    this.#isAsking = false;
    const isLater = life !== undefined && (life === "unknown" || life < this.#own.life);
    if (isLater) return this.#found(runsElsewhere(address, this.#own.id));
    if (life === undefined || this.#consensus.leader !== undefined) {
      this.#replacedSince = undefined;
      return;
    }
    const now = this.#ports.clock.now();
    this.#replacedSince ??= now;
    // One that has only just been started may be about to find this one, and to stop.
    if (now - this.#replacedSince < TWIN_LOOK_MS / 2) return;
    this.#found(replacedAt(address, this.#own.id));
  }
}

/** Whether a refusal is of this very node in another process. */
export function isOfTwin(refusal: ClusterError, own: OwnLife): boolean {
  const life = refusal.details?.["life"];
  return refusal.code === "SELF" && isId(life) && life !== own.life;
}

/** Why a node stops that runs elsewhere too, and what its operator can do. */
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

/** Why a node stops whose place another process of it has taken, and what its operator can do. */
function replacedAt(address: string, id: NodeId): ClusterError {
  return new ClusterError(
    "RUNS_ELSEWHERE",
    `This node was unresponsive and has been replaced at ${address} by a copy of its data ` +
      `directory (node ${id}). Do not use this directory again; to add a member, start this one ` +
      "with an empty directory",
    { details: { node: id, address } },
  );
}
