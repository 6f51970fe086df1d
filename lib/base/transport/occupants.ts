import {
  DIAL_MS,
  type Link,
  type LinkFailure,
  type Millis,
  OCCUPANT_REDIAL_MS,
  parseAddress,
  type Ports,
  RETURN_DIAL_MS,
  setNewest,
  type Timer,
  type UnreachableKind,
} from "../core/mod.ts";
import { OCCUPANT_REDIAL_SHORTEST_MS, OCCUPANTS, OCCUPANTS_WATCHED } from "./limits.ts";
import { dial } from "./dial.ts";
import { helloMessage } from "./handshake.ts";

/** A member's address at which the member was not reached, and why. */
export interface UnreachableAddress {
  readonly address: string;
  readonly kind: UnreachableKind;
  readonly failure: LinkFailure;
}

interface Occupant {
  readonly found: UnreachableAddress;
  /**
   * Whether it is certainly another cluster or another kind of server. Otherwise it only accepts
   * connections without replying, as an exiting or suspended member does too.
   */
  readonly isCertain: boolean;
  /** The current backoff. */
  readonly waitMs: Millis;
  /** When the backoff ends. */
  readonly until: Millis;
}

/**
 * Backs off from members' addresses where something else listens. Each dial that finds an occupant
 * doubles the wait, which starts low so that a brief occupant is soon known to be gone.
 *
 * An uncertain occupant only slows the dials of members that are gone, never of live ones.
 */
export class Occupants {
  /** By address, which several members may have used; oldest first. At most `OCCUPANTS`. */
  readonly #noted = new Map<string, Occupant>();

  /** Records a failed dial. Returns whether an occupant is certain. */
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
    setNewest(this.#noted, address, { found, isCertain, waitMs, until: now + waitMs }, OCCUPANTS);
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

  /** The certain occupant at an address, until its backoff ends. */
  occupantAt(address: string, now: Millis): UnreachableAddress | undefined {
    const occupant = this.#noted.get(address);
    return occupant?.isCertain === true && occupant.until > now ? occupant.found : undefined;
  }

  /** A member was reached at that address, or connected from it. */
  forget(address: string): void {
    this.#noted.delete(address);
  }
}

/**
 * Keeps a client link to each node of another cluster at a member's address. When the link ends the
 * backoff is cleared, so that a node that starts there next is found before it creates its own
 * cluster.
 */
export class OccupantWatch {
  readonly #ports: Pick<Ports, "clock" | "network">;
  readonly #gone: (address: string) => void;
  /** By address, the links that are open or being opened. At most `OCCUPANTS_WATCHED`. */
  readonly #watched = new Map<string, { link?: Link; dialling?: Timer }>();

  /** `gone` receives the address of an occupant that has exited. */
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
      // It refuses clients or has exited; the next dial of the member will tell.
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
