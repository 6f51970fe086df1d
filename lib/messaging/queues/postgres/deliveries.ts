import { encodeJson, type ErrorData, type Json, type Millis } from "../../../base/core/mod.ts";
import {
  type Delivery,
  JOB_ERROR_CHARACTERS,
  type Refusals,
  type Settlement,
  type Wait,
} from "../protocol/mod.ts";
import { notHeld } from "../table/mod.ts";
import { idsOfRow } from "./packing.ts";

/** What `settle` returns by consumer: `null` if it held all the deliveries. */
export type SettleReply = Record<
  string,
  { held: number[]; last: number; errors: Record<number, ErrorData> } | null
>;

/** What `take` returns. */
export type TakeReply = [
  rows: [
    id: string,
    delivery: number,
    attempt: number,
    suspect: 0 | 1,
    payloads: Delivery[],
    checkpoint?: Json,
  ][],
  {
    cursor: number;
    runTimeoutMs: Millis;
    refusals: SettleReply;
    isDrained: boolean;
    hasAdvanced: boolean;
    dueInMs: Millis | null;
    keepsHistory: boolean;
  },
  pages: Record<number, Delivery["workflow"]>,
];

/** Splits a token. A malformed one gets a consumer that does not exist. */
export function parseToken(token: string): { consumer: string; delivery: number } {
  const match = /^(c-[\da-f]+)\.([1-9]\d{0,14})$/.exec(token);
  return { consumer: match?.[1] ?? "none", delivery: Number(match?.[2] ?? 1) };
}

/** Groups settlements by consumer, as `settle` takes them. The first for each token counts. */
export function encodeSettlements(settlements: readonly Settlement[]): object {
  type Group = { done: number[]; results: Record<number, string>; others: object[] };
  const groups = new Map<string, Group & { seen: Set<number> }>();
  for (const settlement of settlements) {
    const { consumer, delivery } = parseToken(settlement.token);
    let group = groups.get(consumer);
    if (group === undefined) {
      groups.set(consumer, group = { done: [], results: {}, others: [], seen: new Set() });
    }
    if (group.seen.has(delivery)) continue;
    group.seen.add(delivery);
    if (settlement.action === "done") {
      const { result = null } = settlement;
      group.done.push(delivery);
      if (result !== null) group.results[delivery] = encodeJson(result);
    } else {
      const text = "error" in settlement ? settlement.error : undefined;
      const error = JSON.stringify(text?.slice(0, JOB_ERROR_CHARACTERS));
      const waits = settlement.action === "park" ? settlement.waits.map(encodeWait) : undefined;
      group.others.push({ ...settlement, token: undefined, delivery, error, waits });
    }
  }
  return Object.fromEntries(
    Array.from(
      groups,
      ([name, { done, results, others }]) => [name, {
        done: `{${done.sort((a, b) => a - b)}}`,
        results,
        others,
      }],
    ),
  );
}

/** A wait as `park` takes it. The database adds `until` to its record. */
function encodeWait(wait: Wait): object {
  if (wait.type === "recorded") return wait;
  const { ms, timeoutMs, ...record } = wait as typeof wait & { ms?: Millis; timeoutMs?: Millis };
  return {
    body: JSON.stringify(record),
    name: JSON.stringify(wait.name),
    signal: wait.type === "wait" ? JSON.stringify(wait.signal) : undefined,
    ms: ms ?? timeoutMs,
    role: wait.type === "backoff" ? "failure" : "step",
  };
}

/** The errors for the settlements that were not applied. */
export function refusalsOf(settlements: readonly Settlement[], reply: SettleReply): Refusals {
  if (Object.values(reply).every((outcome) => outcome === null)) return {};
  return Object.fromEntries(settlements.flatMap(({ token }) => {
    const { consumer, delivery } = parseToken(token);
    const outcome = reply[consumer];
    if (!outcome || outcome.held.includes(delivery)) return [];
    return [[token, outcome.errors[delivery] ?? notHeld(token, delivery <= outcome.last).error]];
  }));
}

/** Decodes the jobs of a take. */
export function deliveriesOf(
  consumer: string,
  [rows, { keepsHistory }, pages]: TakeReply,
): Delivery[] {
  const deliveries: Delivery[] = [];
  for (const [first, number, attempt, suspect, payloads, checkpoint] of rows) {
    idsOfRow(first, payloads.length).forEach((id, index) => {
      const delivery = payloads[index] as Delivery;
      delivery.id = id;
      delivery.token = `${consumer}.${number + index}`;
      delivery.attempt = attempt;
      if (suspect === 1) delivery.suspect = true;
      if (checkpoint !== undefined) delivery.checkpoint = checkpoint;
      const page = pages[number] ?? (keepsHistory ? { records: [], next: null } : undefined);
      if (page !== undefined) delivery.workflow = page;
      deliveries.push(delivery);
    });
  }
  return deliveries;
}
