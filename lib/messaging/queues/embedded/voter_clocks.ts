import { type Millis, type NodeId, randomId } from "../../../base/core/mod.ts";
import type { Leadership } from "../../../cluster/consensus/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import type { CatalogRecord, Stamp } from "../table/mod.ts";
import { CLOCK_SETTLE_MS, CLOCK_TOLERANCE_MS, ClusterTime } from "./cluster_time.ts";
import { CLOCK } from "./services.ts";

/** Milliseconds between two samples of a voter's clock, and the longest useful round trip. */
const SAMPLE_MS = 1_000;

const WARNINGS = {
  skew: `A voter's clock is more than ${CLOCK_TOLERANCE_MS / 1_000} s off; queues use the median`,
  disagreement:
    "The voters' clocks disagree: schedules and job expiry are suspended until a majority agrees",
  jump: `The cluster's time jumped: queues keep the old time, without schedules or expiry, for ${
    CLOCK_SETTLE_MS / 1_000
  } s`,
} as const;

/** Samples the voters' clocks on the master, and stamps commands with their median. */
export class VoterClocks {
  readonly #node: NodeContext;
  readonly #consensus: Pick<Leadership, "view">;
  readonly #rpc: MemberCalls;
  readonly #time: ClusterTime;
  #uptime: Millis;
  #stampedAt: Millis;
  #sampledAt: Millis = -Infinity;

  /** Continues from the last times in the log. */
  constructor(
    node: NodeContext,
    consensus: Pick<Leadership, "view">,
    rpc: MemberCalls,
    { time, uptime }: CatalogRecord,
  ) {
    this.#node = node;
    this.#consensus = consensus;
    this.#rpc = rpc;
    this.#time = new ClusterTime(time);
    this.#uptime = uptime;
    this.#stampedAt = node.ports.clock.now();
  }

  /** The stamp for a command that is proposed now. */
  stamp(): Stamp & { uptime: Millis } {
    const { ports: { clock, random }, events } = this.#node;
    const before = this.#time.problem;
    const reading = this.#time.read(
      clock.now(),
      clock.wallTime(),
      this.#consensus.view.voters.length,
    );
    const { problem } = this.#time;
    if (problem !== undefined && problem !== before) {
      events.emit({ event: "warning", code: "CLOCK_SKEW", message: WARNINGS[problem] });
    }
    const now = clock.now();
    // A stall of this node does not count.
    this.#uptime += Math.min(now - this.#stampedAt, 2 * SAMPLE_MS);
    this.#stampedAt = now;
    return { seed: randomId(random), uptime: Math.floor(this.#uptime), ...reading };
  }

  /** Samples the clocks if it is time. Resolves once a majority agrees, or all have been tried. */
  async sample(): Promise<void> {
    const { id, ports: { clock } } = this.#node;
    if (clock.now() < this.#sampledAt + SAMPLE_MS) return;
    this.#sampledAt = clock.now();
    const { voters } = this.#consensus.view;
    const { offsets } = this.#time;
    for (const voter of offsets.keys()) if (!voters.includes(voter)) offsets.delete(voter);
    const majority = Promise.withResolvers<void>();
    let agreeing = 1;
    const samples = voters.filter((voter) => voter !== id).map(async (voter) => {
      if (await this.#agrees(voter) && ++agreeing > voters.length / 2) majority.resolve();
    });
    await Promise.race([majority.promise, Promise.all(samples)]);
  }

  /** Samples one voter. A silent voter's last sample stays in use. */
  async #agrees(voter: NodeId): Promise<boolean> {
    const { clock } = this.#node.ports;
    const sentAt = clock.now();
    const wall = await CLOCK.call(
      null,
      (service, body) => this.#rpc.call(voter, { service, body, timeoutMs: SAMPLE_MS }),
    ).catch(() => undefined);
    if (typeof wall !== "number" || clock.now() - sentAt > SAMPLE_MS) return false;
    this.#time.offsets.set(voter, wall - (sentAt + clock.now()) / 2);
    return Math.abs(wall - clock.wallTime()) <= CLOCK_TOLERANCE_MS;
  }
}
