import { type Clock, type NodeId, sleep } from "../../base/core/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import type { SealRecord } from "./authority_keys.ts";
import type { AdmissionCalls } from "./admission_calls.ts";
import { SEAL_LOOK_MS, SEAL_RETRY_MS } from "./rules/mod.ts";
import type { SecuredIdentity } from "./secured_identity.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

/** Sends a new seal key to other voters, and returns those that have stored it. */
export async function offerKey(
  calls: AdmissionCalls,
  others: readonly NodeId[],
  key: string,
  record: SealRecord,
): Promise<NodeId[]> {
  const offer = { op: "take-seal" as const, keys: [key], authority: record };
  const replies = await Promise.all(others.map((node) => calls.member(node, offer)));
  return others.filter((_, at) => replies[at] !== undefined);
}

/**
 * Makes sure that every voter has the seal keys in use: it fetches missing ones from other voters,
 * and hands over its own before it leaves.
 */
export class KeySharing {
  /** The keys in use besides those of the CAs. */
  readonly #further: () => readonly SealRecord[];
  readonly #clock: Clock;
  readonly #identity: SecuredIdentity;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #calls: AdmissionCalls;
  readonly #others: () => readonly NodeId[];

  /** `others` returns the other live members that may hold the keys. */
  constructor(
    clock: Clock,
    identity: SecuredIdentity,
    table: AgreedTable<SecurityTable, SecurityCommand>,
    calls: AdmissionCalls,
    others: () => readonly NodeId[],
    further: () => readonly SealRecord[],
  ) {
    this.#further = further;
    this.#clock = clock;
    this.#identity = identity;
    this.#table = table;
    this.#calls = calls;
    this.#others = others;
  }

  /** This node's seal keys that are in use. Only for other voters. */
  get own(): string[] {
    return this.#inUse().map((record) => this.#identity.keys.keyOf(record))
      .filter((key) => key !== undefined);
  }

  /** Whether this node can sign with every current CA. */
  get isComplete(): boolean {
    const { authorities } = this.#table.copy;
    return authorities.length > 0 && authorities.every((each) => this.#identity.keys.has(each));
  }

  /** Keeps fetching missing keys. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const node of this.#missing().length === 0 ? [] : this.#others()) {
        this.take((await this.#calls.member(node, { op: "seal" }))?.keys ?? []);
      }
      const pauseMs = this.#missing().length === 0 ? SEAL_LOOK_MS : SEAL_RETRY_MS;
      await sleep(this.#clock, pauseMs, signal);
    }
  }

  /** Keeps the offered keys that are in use, or the one of `coming`, which is not committed yet. */
  take(offered: readonly string[], coming?: SealRecord): void {
    const authorities = coming === undefined ? this.#missing() : [coming];
    for (const key of offered) {
      const isTaken = authorities.some((authority) => this.#identity.keys.take(key, authority));
      if (isTaken) this.#identity.changed();
    }
  }

  /** Sends all keys to the other voters, since this node may be their last holder. */
  async give(): Promise<void> {
    const keys = [...this.#identity.keys.all];
    if (keys.length === 0) return;
    const given = this.#others().map((node) => this.#calls.member(node, { op: "take-seal", keys }));
    await Promise.all(given);
  }

  #inUse(): readonly SealRecord[] {
    return [...this.#table.copy.authorities, ...this.#further()];
  }

  #missing(): readonly SealRecord[] {
    return this.#inUse().filter((each) => !this.#identity.keys.has(each));
  }
}
