import { isLive, type Member } from "./swim/mod.ts";

/** The most duplicate names in `status`, so that they do not bury other notes. */
const NAMES_NOTED = 5;

/**
 * Notes for `status` about duplicate names. In a secured cluster, two members can keep one name if
 * they took it at the same time or during a partition.
 */
export function namesakeNotes(members: readonly Member[]): string[] {
  const places = new Map<string, string[]>();
  for (const { name, address, state } of members) {
    if (!isLive(state)) continue;
    const others = places.get(name);
    if (others === undefined) places.set(name, [address]);
    // A record with the same address is an earlier run of that node.
    else if (!others.includes(address)) others.push(address);
  }
  return [...places].filter(([, { length }]) => length > 1).slice(0, NAMES_NOTED)
    .map(([name, addresses]) => namesakeText(name, addresses));
}

/** The warning about members with the same name. */
export function namesakeText(name: string, addresses: readonly string[]): string {
  return `The members at ${
    addresses.join(" and ")
  } are both named ${name}: start one of them again ` +
    "with another --name";
}
