import {
  DIAL_MS,
  type Link,
  type LinkFailure,
  type Millis,
  OCCUPANT_REDIAL_MS,
  parseAddress,
  type Ports,
  RETURN_DIAL_MS,
  type Timer,
  type UnreachableKind,
} from "../core/mod.ts";
import { OCCUPANT_REDIAL_SHORTEST_MS, OCCUPANTS, OCCUPANTS_WATCHED } from "./limits.ts";
import { dial } from "./dial.ts";
import { helloMessage } from "./handshake.ts";

/** A member's address at which the member was not reached, and why. */
export interface UnreachableAddress {
  readonly address: string;
  /** What the failure says of the member. */
  readonly kind: UnreachableKind;
  /** What happened to the link. */
  readonly failure: LinkFailure;
}

/** What is kept of an address where something else than the member listens. */
interface Occupant {
  readonly found: UnreachableAddress;
  /**
   * Whether another cluster's node, or no Muster, listens there for certain. Otherwise something
   * takes connections and says nothing: a member that is about to end, or was stopped, does that,
   * too.
   */
  readonly isCertain: boolean;
  /** How long the address is left alone. */
  readonly waitMs: Millis;
  /** Until when it is left alone. */
  readonly until: Millis;
}

/**
 * Remembers the occupants of members' addresses: whatever listens there in the member's place, a
 * node of another cluster or another kind of server. Dialling them often is of no use to anybody,
 * so each dial that finds one doubles the wait for the next. The wait starts low, so that an
 * occupant that was there for a moment is soon known to be gone.
 *
 * Where it is not certain that an occupant listens, only dials of members that are gone are slowed
 * down, and messages to live members are not held up.
 */
export class Occupants {
  /**
   * By address, since several members may have been at one, the oldest note first. At most
   * `OCCUPANTS`.
   */
  readonly #noted = new Map<string, Occupant>();

  /**
   * Takes note of a dial that did not reach its member.
   *
   * @returns whether an occupant listens there for certain.
   */
  note(found: UnreachableAddress, now: Millis): boolean {
    const { address, kind, failure } = found;
    const before = this.#noted.get(address);
    this.#noted.delete(address);
    const isCertain = kind === "other-cluster" || kind === "not-muster";
    const isWordless = failure.kind === "closed" || failure.kind === "reset" || failure.isMute;
    if (!isCertain && !isWordless) return false;
    const shortestMs = isCertain ? OCCUPANT_REDIAL_SHORTEST_MS : RETURN_DIAL_MS;
    const waitMs = before === undefined
      ? shortestMs
      : Math.min(2 * before.waitMs, OCCUPANT_REDIAL_MS);
    this.#noted.set(address, { found, isCertain, waitMs, until: now + waitMs });
    const [oldest] = this.#noted.keys();
    if (this.#noted.size > OCCUPANTS && oldest !== undefined) this.#noted.delete(oldest);
    return isCertain;
  }

  /**
   * Whether an address may be dialled for a member that is gone. For certain occupants see
   * `occupantAt`.
   */
  mayDialGone(address: string, now: Millis): boolean {
    const occupant = this.#noted.get(address);
    return occupant === undefined || occupant.isCertain || occupant.until <= now;
  }

  /** The certain occupant at an address; `undefined` when there is none, or it is time to look. */
  occupantAt(address: string, now: Millis): UnreachableAddress | undefined {
    const occupant = this.#noted.get(address);
    return occupant?.isCertain === true && occupant.until > now ? occupant.found : undefined;
  }

  /** A member was reached at that address, or came from there. */
  forget(address: string): void {
    this.#noted.delete(address);
  }
}

/**
 * Holds a link, as a client, to nodes of other clusters that listen where members were. Such an
 * address is dialled seldom; when the link ends, the occupant is gone, and a node that starts there
 * next may be looked for at once. A node that founds a cluster does not wait for long.
 */
export class OccupantWatch {
  readonly #ports: Pick<Ports, "clock" | "network">;
  readonly #gone: (address: string) => void;
  /** By address, the links that are open or being opened. At most `OCCUPANTS_WATCHED`. */
  readonly #watched = new Map<string, { link?: Link; dialling?: Timer }>();

  /** @param gone told the address of an occupant that has ended. */
  constructor(ports: Pick<Ports, "clock" | "network">, gone: (address: string) => void) {
    this.#ports = ports;
    this.#gone = gone;
  }

  /** Watches the occupant at an address until it ends. */
  watch(address: string): void {
    if (this.#watched.has(address) || this.#watched.size >= OCCUPANTS_WATCHED) return;
    const watched: { link?: Link; dialling?: Timer } = {};
    this.#watched.set(address, watched);
    const hello = helloMessage({ role: "client", channel: "data" });
    watched.dialling = dial(this.#ports, parseAddress(address), hello, DIAL_MS, {
      opened: (link) => {
        watched.link = link;
        link.attach({
          message: ({ type }) => {
            if (type === "ping") link.send({ type: "pong" });
            if (type === "bye") link.close("good-bye");
          },
          closed: () => {
            if (this.#watched.delete(address)) this.#gone(address);
          },
        });
      },
      // It lets no clients in, or has ended already: the next dial of the member finds out.
      failed: () => this.#watched.delete(address),
    });
  }

  /** Closes all links. */
  stop(): void {
    const all = [...this.#watched.values()];
    this.#watched.clear();
    for (const { link, dialling } of all) {
      if (link === undefined) dialling?.cancel();
      else link.close("this node is shutting down");
    }
  }
}
