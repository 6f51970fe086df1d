import type { JsonObject } from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { MembersView } from "../../base/wire/mod.ts";
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { AgreedTable } from "../../cluster/state/mod.ts";
import type { SurveyAccess } from "../../messaging/client/surveys/mod.ts";
import {
  assess,
  CounterSamples,
  type Health,
  type HealthMemory,
  type OutageChange,
  remember,
  takeSnapshot,
} from "../health/mod.ts";
import type { HealthTable, HealthWrite } from "./health_table.ts";
import { SURVEY_CALL_MS } from "./limits.ts";

/** What a survey on the master works with. */
export interface SurveyParts {
  readonly node: NodeContext;
  readonly table: AgreedTable<HealthTable, HealthWrite>;
  readonly members: { all(): MembersView };
  readonly consensus: Leadership;
  readonly version: { readonly known: number };
  readonly rpc: { readonly client: MemberCalls };
  readonly apps: { readonly records: ReadonlyMap<string, unknown> };
}

/**
 * Surveys the cluster during one master's term. It works from memory and saves on a best-effort
 * basis, so that a full disk or a full state is still reported.
 */
export class Surveyor {
  memory: HealthMemory;
  /** The result of the last survey. */
  health: Health | undefined;
  readonly #parts: SurveyParts;
  readonly #termEnded: AbortSignal;
  readonly #counters = new CounterSamples();
  #isSaving = false;

  /** `memory` must come from a linearizable read, to include all that the last master saved. */
  constructor(parts: SurveyParts, memory: HealthMemory, termEnded: AbortSignal) {
    this.#parts = parts;
    this.memory = memory;
    this.#termEnded = termEnded;
  }

  /** Assesses a new snapshot, and remembers the result. Throws without a quorum. */
  async survey(): Promise<{ health: Health; changes: OutageChange[] }> {
    const { node: { ports: { clock } }, table, apps } = this.#parts;
    // Applications are checked even if the member list has lost all members that accept deploys.
    const known = { memory: this.memory, hasApps: apps.records.size > 0 };
    const snapshot = await takeSnapshot(this.#access(), clock, known);
    // A master that is cut off must not report the healthy majority as down.
    await table.read();
    this.#termEnded.throwIfAborted();
    // Trends are faults that show only over minutes: steady 5xx replies, or a restarting proxy.
    const trends = this.#counters.trendsAt(clock.now(), snapshot);
    const health = this.health = assess({ ...snapshot, memory: { ...this.memory, trends } });
    const { memory, changes } = remember(this.memory, health);
    this.memory = { ...memory, trends };
    void this.#save(memory);
    return { health, changes };
  }

  /** After a failure, the next survey tries again. */
  async #save(memory: HealthMemory): Promise<void> {
    const { table, version } = this.#parts;
    const isSaved = JSON.stringify(memory) === JSON.stringify(table.copy.memory);
    // Members of 0.8 lack the table. From cluster version 9 on, all are known to have it, which
    // `isKnown` tells Raft, so that the first write succeeds even while a replica is down.
    if (isSaved || this.#isSaving || version.known < 9) return;
    this.#isSaving = true;
    await table.propose({ type: "health-write", ...memory }, /* isKnown */ true).catch(() => {});
    this.#isSaving = false;
  }

  /** A member may call every service that a client with the `see` right may. */
  #access(): SurveyAccess {
    const { node: { id }, members, rpc, consensus } = this.#parts;
    const client: SurveyAccess["client"] = {
      call: ({ node = id, service, body = null, timeoutMs = SURVEY_CALL_MS }) =>
        rpc.client.call(node, { service, body, timeoutMs, signal: this.#termEnded }),
    };
    return {
      timeoutMs: SURVEY_CALL_MS,
      client,
      async ask({ type }) {
        if (type === "members") return { ...members.all() };
        // Only the etcd backend has `look`. It checks etcd's health, which the status includes.
        await consensus.look?.();
        return await client.call({ service: "muster.node", body: { type } }) as JsonObject;
      },
    };
  }
}
