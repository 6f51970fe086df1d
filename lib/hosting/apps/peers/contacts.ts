import {
  type Clock,
  isAddress,
  isJsonObject,
  type Millis,
  type NodeId,
} from "../../../base/core/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import type { PeerContact } from "../../web/mod.ts";
import { CONTACT_SERVICE } from "../sync.ts";
import { CONTACT_CALL_MS, CONTACT_CONFIRM_MS, CONTACT_RETRY_MS } from "./limits.ts";

interface Entry {
  contact?: PeerContact | undefined;
  /** Set while the contact may have come from the holder of a stolen CA key. */
  confirmBy?: Millis | undefined;
  /** When its member may be asked again; never while a call is in flight. */
  askAt: Millis;
}

/**
 * How the other members' proxies are reached. Each member speaks for its own, over a connection
 * that its node's certificate authenticates, so this needs no master.
 */
export class Contacts {
  readonly #clock: Clock;
  readonly #calls: MemberCalls;
  readonly #trust: () => string | undefined;
  readonly #entries = new Map<NodeId, Entry>();
  #trusted: string | undefined;

  /** `trust` identifies the trusted CAs; it gives `undefined` in an unsecured cluster. */
  constructor(clock: Clock, calls: MemberCalls, trust: () => string | undefined) {
    this.#clock = clock;
    this.#calls = calls;
    this.#trust = trust;
    this.#trusted = trust();
  }

  /** A member's contact, if it is known. */
  of(id: NodeId): PeerContact | undefined {
    return this.#entries.get(id)?.contact;
  }

  /** Forgets all other members, and the contacts that were not confirmed in time. */
  keepOnly(ids: readonly NodeId[]): void {
    const now = this.#clock.now();
    const hasRotated = this.#trusted !== this.#trust();
    this.#trusted = this.#trust();
    for (const [id, entry] of this.#entries) {
      if (hasRotated) entry.confirmBy ??= now + CONTACT_CONFIRM_MS;
      if (now >= (entry.confirmBy ?? Infinity)) entry.contact = undefined;
      if (!ids.includes(id)) this.#entries.delete(id);
    }
  }

  /** Asks a member if its contact is in doubt. Resolves to whether it answered; never rejects. */
  async refresh(id: NodeId, isReached: boolean, signal: AbortSignal): Promise<boolean> {
    const entry = this.#entries.get(id) ?? { askAt: -Infinity };
    const isSettled = isReached && entry.contact !== undefined && entry.confirmBy === undefined;
    if (isSettled || this.#clock.now() < entry.askAt) return false;
    this.#entries.set(id, entry);
    entry.askAt = Infinity;
    const trust = this.#trust();
    const reply: unknown = await CONTACT_SERVICE.call(
      null,
      (service, body) =>
        this.#calls.call(id, { service, body, timeoutMs: CONTACT_CALL_MS, signal }),
    ).catch(() => null);
    entry.askAt = this.#clock.now() + CONTACT_RETRY_MS;
    if (!isJsonObject(reply) || trust !== this.#trust()) return false;
    const { address, pin } = reply;
    const isPin = typeof pin === "string" && /^[0-9a-f]{64}$/.test(pin);
    if (!isAddress(address) || isPin !== (trust !== undefined)) return false;
    entry.contact = { address, pin: isPin ? pin : null };
    entry.confirmBy = undefined;
    return true;
  }
}
