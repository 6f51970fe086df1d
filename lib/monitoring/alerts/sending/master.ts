import { type Clock, type Millis, Semaphore, sleep } from "../../../base/core/mod.ts";
import { upgradeTracked } from "../../../base/migrations/alerts/mod.ts";
import type { AlertsRecord } from "../alerts_table.ts";
import type { AlertsDependencies } from "../dependencies.ts";
import { advance, afterTakeover, emptyLedger, type Ledger, Outbox } from "../ledger/mod.ts";
import { Courier } from "./courier.ts";
import { ALERTS_TICK_MS, HEARTBEAT_MS, SAVE_WAIT_MS } from "./limits.ts";
import { isHeartbeat, storedChannels } from "./stored_channels.ts";

/**
 * Polls the cluster for problems and sends alerts, while this node is the master.
 *
 * It works from memory and saves to the replicated table on a best-effort basis, so alerts still go
 * out when the replicated state has reached its size limit. If a message was sent but not saved,
 * the next master sends it again.
 */
export class AlertsMaster {
  readonly courier: Courier;
  /** Aborts when this node is no longer the master. */
  readonly stopped: AbortSignal;
  readonly #dependencies: AlertsDependencies;
  readonly #clock: Clock;
  readonly #saving = new Semaphore(1);
  /** The record of open problems and sent alerts. If it is `null`, the next tick starts one. */
  #ledger: Ledger | null;
  #heartbeatAt: Millis = -Infinity;

  /** `record` must come from a linearizable read, to include all that the last master saved. */
  constructor(dependencies: AlertsDependencies, record: AlertsRecord, stopped: AbortSignal) {
    this.#dependencies = dependencies;
    this.#clock = dependencies.node.ports.clock;
    const saved = record.ledger &&
      { ...record.ledger, tracked: record.ledger.tracked.map(upgradeTracked) };
    this.#ledger = saved && afterTakeover(saved, Math.floor(this.#clock.wallTime()));
    this.stopped = stopped;
    const outbox = new Outbox(record.messages, record.recipients);
    this.courier = new Courier(dependencies, outbox, stopped, () => void this.save());
  }

  /** Polls the cluster for problems, and sends the alerts and heartbeats that are due. */
  async tick(): Promise<void> {
    this.courier.flush();
    const list = await this.#dependencies.health.survey();
    const { silences } = (await this.#dependencies.table.read()).record;
    if (this.stopped.aborted) return;
    const { members } = this.#dependencies.members.all();
    const before = this.#ledger ?? emptyLedger(list.time);
    const { ledger, batch } = advance(before, list, silences, members);
    this.#ledger = ledger;
    if (batch !== undefined) this.courier.enqueue(batch);
    // Saving comes before delivery, so that the next master knows of the message. The wait is
    // bounded, because a stuck write must not block alerts.
    const saved = new AbortController();
    void this.save().then(() => saved.abort());
    await sleep(this.#clock, SAVE_WAIT_MS, AbortSignal.any([saved.signal, this.stopped]));
    this.courier.flush();
    this.#sendHeartbeats();
  }

  /** Forgets which alerts were sent, so that open problems alert again once there is a channel. */
  reset(): void {
    this.#ledger = null;
  }

  /** Stores the fields that have changed. After a failure, the next tick tries again. */
  async save(): Promise<void> {
    if (this.#saving.waiting > 0) return;
    await this.#saving.run(async () => {
      const { table } = this.#dependencies;
      const { messages, recipients } = this.courier.outbox;
      const changed = Object.entries({ ledger: this.#ledger, messages, recipients })
        .filter(([field, value]) =>
          JSON.stringify(value) !== JSON.stringify(table.copy.record[field as keyof AlertsRecord])
        );
      if (changed.length === 0 || this.stopped.aborted) return;
      await table.propose({ type: "alerts-write", fields: Object.fromEntries(changed) });
    }).catch(() => {});
  }

  /**
   * Pings the heartbeat URLs, whose external monitors raise an alarm when the pings stop. The pings
   * also stop while all alert channels are failing, so that somebody learns of that.
   */
  #sendHeartbeats(): void {
    const now = this.#clock.now();
    const isDue = now - this.#heartbeatAt > HEARTBEAT_MS - ALERTS_TICK_MS / 2;
    if (!isDue || this.courier.isEveryChannelFailing) return;
    this.#heartbeatAt = now;
    for (const heartbeat of storedChannels(this.#dependencies).filter(isHeartbeat)) {
      void this.courier.attempt(heartbeat, this.courier.compose());
    }
  }
}
