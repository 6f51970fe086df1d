import {
  isAddress,
  isInteger,
  isJsonObject,
  isNonEmptyString,
  type Message,
  type NodeId,
  setNewest,
} from "../../base/core/mod.ts";
import { GUESTS, GUESTS_KNOWN } from "./limits.ts";

/** The largest valid `Date`, in milliseconds since 1970. */
const LAST_MOMENT_MS = 8.64e15;

/** A program that joined with the tutorial protocol: listed, but never probed or a voter. */
export interface Guest {
  /** The id that it chose, as a string: the tutorial uses a random number. */
  id: string;
  /** As `host:port`. */
  address: string;
  /** The member that it contacted. The guest is dropped when that member goes. */
  host: NodeId;
  /** When it joined, in milliseconds since 1970. */
  since: number;
}

/** The guests that a node knows of, its own and other members'. */
export class Guests {
  readonly #guests = new Map<string, Guest>();

  /** All guests, oldest first. */
  all(): Guest[] {
    return [...this.#guests.values()];
  }

  /**
   * Adds a guest, evicting the oldest of its host or overall at the limits. Returns false for a
   * repeated announcement.
   */
  add(guest: Guest): boolean {
    const known = this.#guests.get(guest.id);
    if (known?.since === guest.since && known.host === guest.host) return false;
    this.#guests.delete(guest.id);
    const ofHost = this.all().filter((each) => each.host === guest.host);
    if (ofHost.length >= GUESTS) this.#guests.delete((ofHost[0] as Guest).id);
    setNewest(this.#guests, guest.id, guest, GUESTS_KNOWN);
    return true;
  }

  /** Forgets the guests of a member that is gone. */
  forgetHost(host: NodeId): void {
    for (const guest of this.all()) if (guest.host === host) this.#guests.delete(guest.id);
  }
}

/** Parses a guest announced by a member; `undefined` if it is malformed. */
export function parseGuest(value: unknown, isMember: (id: NodeId) => boolean): Guest | undefined {
  if (!isJsonObject(value)) return undefined;
  const { id, address, host, since } = value;
  if (!isNonEmptyString(id, 64) || !isAddress(address)) return undefined;
  if (!isInteger(since, 0, LAST_MOMENT_MS)) return undefined;
  if (typeof host !== "string" || !isMember(host)) return undefined;
  return { id, address, host, since };
}

/** The tutorial's node description. It used numeric ids and string ports; we accept either. */
interface TutorialNode {
  nodeId: string | number;
  nodeIpAddr: string;
  port: string | number;
}

/** Parses the sender of a tutorial join; `undefined` if it is malformed. */
export function parseTutorialNode(value: unknown): TutorialNode | undefined {
  if (!isJsonObject(value)) return undefined;
  const { nodeId, nodeIpAddr, port } = value;
  const isId = isNonEmptyString(nodeId, 64) || Number.isSafeInteger(nodeId);
  if (!isId || (typeof port !== "string" && typeof port !== "number")) return undefined;
  if (typeof nodeIpAddr !== "string") return undefined;
  const node = { nodeId: nodeId as string | number, nodeIpAddr, port };
  return isAddress(tutorialAddress(node)) ? node : undefined;
}

/** The `host:port` of a tutorial node. */
export function tutorialAddress(node: TutorialNode): string {
  // The tutorial takes its address from a network interface, with a CIDR suffix.
  const ip = node.nodeIpAddr.replace(/\/\d{1,3}$/, "");
  const host = ip.includes(":") ? `[${ip}]` : ip;
  return `${host}:${node.port}`;
}

/**
 * Builds the reply to a tutorial join. Ids and ports have the JSON types that the sender used,
 * since a statically typed program decodes the reply into the same struct.
 */
export function tutorialAnswer(
  asked: TutorialNode,
  self: { id: NodeId; host: string; port: number },
): Omit<Message, "type"> {
  return {
    source: {
      nodeId: typeof asked.nodeId === "number" ? numberOf(self.id) : self.id,
      nodeIpAddr: self.host,
      port: typeof asked.port === "number" ? self.port : String(self.port),
    },
    dest: asked,
    message: "Welcome to the cluster: you are listed as a guest",
  };
}

/** A numeric id from a UUID's last random bits, below the tutorial's limit of 100 million. */
function numberOf(id: NodeId): number {
  return Number.parseInt(id.replaceAll("-", "").slice(-12), 16) % 100_000_000;
}
