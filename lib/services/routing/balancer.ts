import { type NodeId, type Random, randomBelow } from "../../core/mod.ts";

/**
 * How a service's calls are spread over the members that offer it.
 *
 * `least`: this node when it would start the call at once, else the less loaded of two random
 * members. `round-robin` and `random`: over all of them alike, this node too.
 */
export type Balance = "least" | "random" | "round-robin";

/** Every {@linkcode Balance}. */
export const BALANCES: readonly Balance[] = ["least", "random", "round-robin"];

/**
 * Chooses who serves a call: this node when it would start it at once, else the less loaded of two
 * random candidates, which keeps the longest queue exponentially shorter than one random choice
 * does (Mitzenmacher, "The Power of Two Choices", 2001).
 *
 * @param candidates the members that offer the service.
 * @param free this node, if it would start the call at once.
 * @param loadOf how many calls this node has outstanding at a member.
 */
export function chooseMember(
  candidates: readonly NodeId[],
  free: NodeId | undefined,
  loadOf: (node: NodeId) => number,
  random: Random,
): NodeId | undefined {
  if (candidates.length <= 1) return candidates[0];
  if (free !== undefined && candidates.includes(free)) return free;
  const first = randomBelow(random, candidates.length);
  // The second is drawn from the others, so that the two always differ.
  const second = (first + 1 + randomBelow(random, candidates.length - 1)) % candidates.length;
  const a = candidates[first] as NodeId;
  const b = candidates[second] as NodeId;
  return loadOf(a) <= loadOf(b) ? a : b;
}

/**
 * The member that a key belongs to: the one whose hash with the key is the greatest (rendezvous
 * hashing; Thaler and Ravishankar, "Using Name-Based Mappings to Increase Hit Rates", 1998).
 *
 * A member that comes or goes moves its own keys alone. Without that member every caller finds the
 * same next one: so the order of the hashes is the order of tries.
 */
export function memberOfKey(key: string, candidates: readonly NodeId[]): NodeId | undefined {
  const hashed = hashOf(key, 0);
  let [best, highest] = [undefined as NodeId | undefined, -Infinity];
  for (const node of candidates) {
    const hash = hashOf(node, hashed);
    // Two that are equal are told apart by their ids, alike at every caller.
    if (hash > highest || (hash === highest && node > (best as NodeId))) {
      best = node;
      highest = hash;
    }
  }
  return best;
}

/** FNV-1a over the text's UTF-16 units, and MurmurHash3's last steps, which spread what differs. */
export function hashOf(text: string, seed: number): number {
  let hash = (0x811c9dc5 ^ seed) | 0;
  for (let at = 0; at < text.length; at++) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
