import type { SurveyAccess } from "../../../messaging/client/surveys/mod.ts";
import {
  type Clock,
  type JsonObject,
  type Millis,
  Semaphore,
  sleep,
} from "../../../base/core/mod.ts";
import { ProblemSurvey } from "../../problems/mod.ts";
import type { AlertsRecord } from "../alerts_table.ts";
import type { AlertsDependencies } from "../dependencies.ts";
import { advance, emptyLedger, type Ledger, Outbox, takenOver } from "../ledger/mod.ts";
import { Courier } from "./courier.ts";
import { ALERTS_TICK_MS, HEARTBEAT_MS, MEMBER_CALL_MS, SAVE_WAIT_MS } from "./limits.ts";
import { isHeartbeat, storedChannels } from "./stored_channels.ts";

/**
 * One master's work. It decides from memory and stores what it can, so it also sends when the state
 * is full. The next master repeats what was sent but not stored.
 */
export class AlertsMaster {
  readonly courier: Courier;
  /** Aborts when this node is no longer the master. */
  readonly over: AbortSignal;
  readonly #dependencies: AlertsDependencies;
  readonly #clock: Clock;
  readonly #survey: ProblemSurvey;
  readonly #saving = new Semaphore(1);
  #ledger: Ledger | null;
  #heartbeatAt: Millis = -Infinity;

  /** `record` comes from a confirmed read. */
  constructor(dependencies: AlertsDependencies, record: AlertsRecord, over: AbortSignal) {
    this.#dependencies = dependencies;
    this.#clock = dependencies.node.ports.clock;
    this.#survey = new ProblemSurvey(this.#clock);
    this.#ledger = record.ledger && takenOver(record.ledger, Math.floor(this.#clock.wallTime()));
    this.over = over;
    const outbox = new Outbox(record.messages, record.recipients);
    this.courier = new Courier(dependencies, outbox, over, () => void this.save());
  }

  /** Surveys the cluster, and sends what is due. */
  async tick(): Promise<void> {
    this.courier.flush();
    const list = await this.#survey.look(surveyAccess(this.#dependencies, this.over));
    // A master that has lost its majority sees problems that the others do not have.
    const { silences } = (await this.#dependencies.table.read()).record;
    if (this.over.aborted) return;
    const { members } = this.#dependencies.members.all();
    const before = this.#ledger ?? emptyLedger(list.time);
    const { ledger, news } = advance(before, list, silences, members);
    this.#ledger = ledger;
    if (news !== undefined) this.courier.enqueue(news);
    const saved = new AbortController();
    void this.save().then(() => saved.abort());
    await sleep(this.#clock, SAVE_WAIT_MS, AbortSignal.any([saved.signal, this.over]));
    this.courier.flush();
    this.#beat();
  }

  /** Forgets what was sent, for when no channel has heard it. */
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
      if (changed.length === 0 || this.over.aborted) return;
      await table.propose({ type: "alerts-write", fields: Object.fromEntries(changed) });
    }).catch(() => {});
  }

  #beat(): void {
    const now = this.#clock.now();
    const isDue = now - this.#heartbeatAt > HEARTBEAT_MS - ALERTS_TICK_MS / 2;
    if (!isDue || this.courier.reachesNobody) return;
    this.#heartbeatAt = now;
    for (const heartbeat of storedChannels(this.#dependencies).filter(isHeartbeat)) {
      void this.courier.attempt(heartbeat, this.courier.compose());
    }
  }
}

/** Members may see what a client with the right `see` does. */
function surveyAccess(dependencies: AlertsDependencies, signal: AbortSignal): SurveyAccess {
  const { node: { id }, members, rpc, consensus } = dependencies;
  const client: SurveyAccess["client"] = {
    call: ({ node = id, service, body = null, timeoutMs = MEMBER_CALL_MS }) =>
      rpc.client.call(node, { service, body, timeoutMs, signal }),
  };
  return {
    timeoutMs: MEMBER_CALL_MS,
    client,
    async ask({ type }) {
      if (type === "members") return members.all() as unknown as JsonObject;
      await consensus.look?.();
      const request = { service: "muster.node", body: { type }, timeoutMs: MEMBER_CALL_MS };
      return await client.call(request) as JsonObject;
    },
  };
}
