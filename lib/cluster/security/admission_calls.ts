import type { Json, JsonObject, Millis, NodeId } from "../../base/core/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { LeaderCalls } from "../state/mod.ts";
import { ADMIT_TIMEOUT_MS } from "./rules/mod.ts";

/** The service for all members: admission, renewal, the policy and token lookups. */
export const ADMISSION_SERVICE = "muster.admission";
/** The service for voters only: CA keys, tokens and removals. */
export const AUTHORITY_SERVICE = "muster.authority";

/** Operations that any member may call and retry. The others are for voters, and not retried. */
const FOR_ALL: ReadonlySet<unknown> = new Set(["admit", "renew", "policy", "known-tokens"]);

/** Calls the security services of the master and other members. */
export class AdmissionCalls {
  readonly #leader: LeaderCalls;
  readonly #rpc: MemberCalls;
  readonly #signal: AbortSignal;

  /** `signal` cancels calls in flight. */
  constructor(leader: LeaderCalls, rpc: MemberCalls, signal: AbortSignal) {
    this.#leader = leader;
    this.#rpc = rpc;
    this.#signal = signal;
  }

  /** Calls the master. */
  async leader(body: JsonObject, timeoutMs: Millis = ADMIT_TIMEOUT_MS): Promise<JsonObject> {
    const isForAll = FOR_ALL.has(body["op"]);
    const asked = [serviceOf(body), body as Json, timeoutMs, this.#signal, isForAll] as const;
    return await this.#leader.call(...asked) as JsonObject;
  }

  /** Calls a member; `undefined` on any failure. */
  async member(node: NodeId, body: JsonObject): Promise<JsonObject | undefined> {
    const request = { service: serviceOf(body), body: body as Json, signal: this.#signal };
    return await this.#rpc.call(node, request).catch(() => undefined) as JsonObject | undefined;
  }
}

function serviceOf({ op }: JsonObject): string {
  return FOR_ALL.has(op) ? ADMISSION_SERVICE : AUTHORITY_SERVICE;
}
