import { ClusterError, messageOf, sleep } from "../../../base/core/mod.ts";
import { MasterRole } from "../../../base/part/mod.ts";
import { loadMail } from "../channels/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";
import type { AlertRequest } from "../protocol/mod.ts";
import { ALERTS_TICK_MS } from "./limits.ts";
import { MajorityWatch } from "./majority_watch.ts";
import { AlertsMaster } from "./master.ts";
import { Requests } from "./requests.ts";
import { storedChannels } from "./stored_channels.ts";

/** One member's share of the alerts. */
export class Sender {
  /** Its work as a voter. */
  readonly majority: { readonly standing: string; tick(): Promise<void> };
  readonly #dependencies: AlertsDependencies;
  readonly #over: AbortSignal;
  readonly #role: MasterRole<{ master: AlertsMaster; requests: Requests }>;
  /** They are separate, since a master's read may hang just when the majority is lost. */
  readonly #loops = [
    { isRunning: false, tick: () => this.#tickAsMaster() },
    { isRunning: false, tick: () => this.#tickAsVoter() },
  ];
  #lastWarning = "";

  /** `over` aborts when the node stops. */
  constructor(dependencies: AlertsDependencies, over: AbortSignal) {
    this.#dependencies = dependencies;
    this.#over = over;
    this.majority = new MajorityWatch(dependencies, over);
    this.#role = new MasterRole(dependencies.consensus, async (deposed) => {
      const { record } = await dependencies.table.read();
      const master = new AlertsMaster(dependencies, record, AbortSignal.any([over, deposed]));
      return { master, requests: new Requests(dependencies, master) };
    });
  }

  /** Starts the loops, which run while there are channels. */
  wake(): void {
    for (const loop of this.#loops) if (!loop.isRunning) void this.#run(loop);
  }

  /** Serves an operator's request, or throws `NOT_MASTER`. */
  async serve(request: AlertRequest): Promise<object> {
    return await (await this.#role.begin()).requests.serve(request);
  }

  async #run(loop: { isRunning: boolean; tick(): Promise<void> }): Promise<void> {
    const { node, hold } = this.#dependencies;
    const { clock } = node.ports;
    loop.isRunning = true;
    while (!this.#over.aborted && storedChannels(this.#dependencies).length > 0) {
      const nextAt = clock.now() + ALERTS_TICK_MS;
      if (node.phase === "member" && !hold.isHeld) {
        await loop.tick().catch((error) => this.#warn(error));
      }
      await sleep(clock, Math.max(1, nextAt - clock.now()), this.#over);
    }
    loop.isRunning = false;
  }

  async #tickAsMaster(): Promise<void> {
    if (this.#dependencies.consensus.isLeading) await (await this.#role.begin()).master.tick();
  }

  async #tickAsVoter(): Promise<void> {
    // In an outage or after an upgrade, the library's files may be out of reach.
    const hasMail = storedChannels(this.#dependencies).some(({ channel }) =>
      channel?.kind === "mail"
    );
    if (hasMail) loadMail().catch((error) => this.#warn(error));
    await this.majority.tick();
  }

  /** Elections are no news, and a lasting failure is logged once. */
  #warn(error: unknown): void {
    const message = `Cannot send alerts: ${messageOf(error)}`;
    const isPassing = error instanceof ClusterError && error.retryable;
    if (isPassing || this.#over.aborted || message === this.#lastWarning) return;
    this.#lastWarning = message;
    this.#dependencies.node.events.emit({ event: "warning", code: "ALERT_FAILED", message });
  }
}
