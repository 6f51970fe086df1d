import { ClusterError, messageOf, sleep } from "../../../base/core/mod.ts";
import { MasterRole } from "../../../base/part/mod.ts";
import { loadMail } from "../channels/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";
import type { AlertReply, AlertRequest } from "../protocol/mod.ts";
import { ALERTS_TICK_MS } from "./limits.ts";
import { MajorityWatch } from "./majority_watch.ts";
import { AlertsMaster } from "./master.ts";
import { Requests } from "./requests.ts";
import { storedChannels } from "./stored_channels.ts";

/**
 * Runs the two alerting loops of a member. One sends the cluster's alerts while the member is the
 * master. The other alerts if the member is a voter and cannot reach a majority.
 */
export class Sender {
  /** @internal The watch for a lost majority. Other voters ask for its status. */
  readonly majority: Pick<MajorityWatch, "status" | "tick">;
  readonly #dependencies: AlertsDependencies;
  readonly #stopped: AbortSignal;
  readonly #role: MasterRole<{ master: AlertsMaster; requests: Requests }>;
  /**
   * The loops are separate because the master's tick reads the replicated table. That read may hang
   * without a majority, which is just when the voter's tick must alert.
   */
  readonly #loops = [
    { isRunning: false, tick: () => this.#tickAsMaster() },
    { isRunning: false, tick: () => this.#tickAsVoter() },
  ];
  #lastWarning = "";

  /** `stopped` aborts when the node stops. */
  constructor(dependencies: AlertsDependencies, stopped: AbortSignal) {
    this.#dependencies = dependencies;
    this.#stopped = stopped;
    this.majority = new MajorityWatch(dependencies, stopped);
    this.#role = new MasterRole(dependencies.consensus, async (deposed) => {
      const { record } = await dependencies.table.read();
      const master = new AlertsMaster(dependencies, record, AbortSignal.any([stopped, deposed]));
      return { master, requests: new Requests(dependencies, master) };
    });
  }

  /** Starts the loops, which run while there are channels. */
  wake(): void {
    for (const loop of this.#loops) if (!loop.isRunning) void this.#run(loop);
  }

  /** Serves an operator's request, or throws `NOT_MASTER`. */
  async serve(request: AlertRequest): Promise<AlertReply> {
    return await (await this.#role.begin()).requests.serve(request);
  }

  async #run(loop: { isRunning: boolean; tick(): Promise<void> }): Promise<void> {
    const { node, hold } = this.#dependencies;
    const { clock } = node.ports;
    loop.isRunning = true;
    while (!this.#stopped.aborted && storedChannels(this.#dependencies).length > 0) {
      const nextAt = clock.now() + ALERTS_TICK_MS;
      // A cluster restored from a backup is held, and sends nothing, until `muster resume`.
      if (node.phase === "member" && !hold.isHeld) {
        await loop.tick().catch((error) => this.#warn(error));
      }
      await sleep(clock, Math.max(1, nextAt - clock.now()), this.#stopped);
    }
    loop.isRunning = false;
  }

  async #tickAsMaster(): Promise<void> {
    if (this.#dependencies.consensus.isLeading) await (await this.#role.begin()).master.tick();
  }

  async #tickAsVoter(): Promise<void> {
    // The mail library is loaded ahead of need, because its files may be unavailable during an
    // outage or after an upgrade.
    const hasMail = storedChannels(this.#dependencies).some(({ channel }) =>
      channel?.kind === "mail"
    );
    if (hasMail) loadMail().catch((error) => this.#warn(error));
    await this.majority.tick();
  }

  /** Logs a failed tick, unless the error is transient, as in an election, or was just logged. */
  #warn(error: unknown): void {
    const message = `Cannot send alerts: ${messageOf(error)}`;
    const isTransient = error instanceof ClusterError && error.retryable;
    if (isTransient || this.#stopped.aborted || message === this.#lastWarning) return;
    this.#lastWarning = message;
    this.#dependencies.node.events.emit({ event: "warning", code: "ALERT_FAILED", message });
  }
}
