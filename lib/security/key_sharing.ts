import { type Clock, type NodeId, sleep } from "../core/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import type { AdmissionCalls } from "./admission_calls.ts";
import { type AuthorityRecord, SEAL_LOOK_MS, SEAL_RETRY_MS } from "./rules/mod.ts";
import type { SecuredIdentity } from "./secured_identity.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

/**
 * Makes sure that every voter can sign: it fetches missing seal keys from other voters, and hands
 * over its own before it leaves.
 */
export class KeySharing {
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
  ) {
    this.#clock = clock;
    this.#identity = identity;
    this.#table = table;
    this.#calls = calls;
    this.#others = others;
  }

  /** This node's seal keys for the current CAs. Only for other voters. */
  get own(): string[] {
    return this.#table.copy.authorities.map((authority) => this.#identity.keys.keyOf(authority))
      .filter((key) => key !== undefined);
  }

  /** Whether this node can sign with every current CA. */
  get isComplete(): boolean {
    return this.#table.copy.authorities.length > 0 && this.#missing().length === 0;
  }

  /** Keeps fetching missing keys. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const node of this.#missing().length === 0 ? [] : this.#others()) {
        this.take((await this.#calls.member(node, { op: "seal" }))?.["keys"]);
      }
      const pauseMs = this.#missing().length === 0 ? SEAL_LOOK_MS : SEAL_RETRY_MS;
      await sleep(this.#clock, pauseMs, signal);
    }
  }

  /** Keeps the offered keys that decrypt a CA. `coming` is a CA that is not announced yet. */
  take(offered: unknown, coming?: AuthorityRecord): void {
    const authorities = coming === undefined ? this.#missing() : [coming];
    for (const key of Array.isArray(offered) ? offered : []) {
      const isTaken = typeof key === "string" &&
        authorities.some((authority) => this.#identity.keys.take(key, authority));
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

  #missing(): readonly AuthorityRecord[] {
    return this.#table.copy.authorities.filter((each) => !this.#identity.keys.has(each));
  }
}
