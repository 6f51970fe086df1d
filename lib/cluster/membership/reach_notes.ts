import { isLoopback, parseAddress } from "../../base/core/mod.ts";
import { isLive, type Member } from "./swim/mod.ts";

/** The most members named in one note. The rest are counted. */
const NAMED = 5;

/** Notes for `status` about members that this node, or every node, cannot dial. */
export function reachNotes(members: readonly Member[]): string[] {
  const live = members.filter(({ state }) => isLive(state));
  const notes: string[] = [];
  const self = live.find(({ isSelf, isUndialable }) => isSelf && isUndialable);
  if (self !== undefined) notes.push(undialableSelfText(self.address));
  const undialable = live.filter(({ isSelf, isUndialable }) => isUndialable && !isSelf);
  if (undialable.length > 0) {
    const advice = adviceFor(undialable.map(({ address }) => address));
    notes.push(
      `Others cannot dial ${placesOf(undialable)}: no vote and no calls until they can. ${advice}`,
    );
  }
  const outOfReach = live.filter((member) => member.isOutOfReach && !member.isUndialable);
  if (outOfReach.length > 0) notes.push(outOfReachText(outOfReach));
  return notes;
}

/** The warning that other members cannot dial this node. */
export function undialableSelfText(address: string, reason?: string): string {
  const why = reason === undefined ? "" : ` (${reason})`;
  return `Others cannot dial this node at ${address}${why}: it gets no vote and no calls until they can. ` +
    adviceFor([address]);
}

/** The warning about a member that this node admitted but cannot dial. */
export function undialableMemberText(name: string, address: string, reason: string): string {
  return `Cannot dial ${name} at ${address} (${reason}): it gets no vote and no calls until that ` +
    `works. ${adviceFor([address])}`;
}

/** The warning about members that this node does not reach, though others do. */
export function outOfReachText(members: readonly Pick<Member, "name" | "address">[]): string {
  return `This node cannot reach ${placesOf(members)}, though others can: no calls from here. ` +
    "Check the network and firewalls between the two, and its --advertise";
}

/** Advice for the operator, based on the members' advertised addresses. */
function adviceFor(addresses: readonly string[]): string {
  // Loopback is the default, and leads to a different node on every machine.
  return addresses.every((address) => isLoopback(parseAddress(address).host))
    ? "Only its own machine reaches that address: start it with --host 0.0.0.0 (and --insecure if the " +
      "cluster is not secured), or with another --advertise HOST:PORT"
    : "Start it with --advertise HOST:PORT, an address that the others can reach, or make this " +
      "one reachable";
}

function placesOf(members: readonly Pick<Member, "name" | "address">[]): string {
  const named = members.slice(0, NAMED).map(({ name, address }) =>
    name === address ? address : `${name} at ${address}`
  );
  const others = members.length - named.length;
  const rest = others === 1 ? "1 other" : `${others} others`;
  return named.join(", ") + (others === 0 ? "" : ` and ${rest}`);
}
