import { type NodeId, type Random, randomBelow } from "../../../base/core/mod.ts";

/**
 * How a service's calls are spread over the members that offer it.
 *
 * `least`: this node if it can start the call at once, otherwise the less loaded of two random
 * members. `round-robin` and `random` treat all members alike, including this node.
 */
export type Balance = "least" | "random" | "round-robin";

/** Every {@linkcode Balance}. */
export const BALANCES: readonly Balance[] = ["least", "random", "round-robin"];

/**
 * Chooses this node if it is free, otherwise the less loaded of two random candidates. That keeps
 * the longest queue exponentially shorter than one random choice does (Mitzenmacher, "The Power of
 * Two Choices", 2001).
 *
 * @param free this node, if it can start the call at once.
 * @param loadOf the number of calls that this node has in flight to a member.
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
 * The member whose hash with the key is highest (rendezvous hashing; Thaler and Ravishankar, "Using
 * Name-Based Mappings to Increase Hit Rates", 1998).
 *
 * Adding or removing a member moves only its own keys. Without that member, every caller picks the
 * same next one, so retries also follow the order of the hashes.
 */
export function memberOfKey(key: string, candidates: readonly NodeId[]): NodeId | undefined {
  const hashed = hashOf(key, 0);
  let [best, highest] = [undefined as NodeId | undefined, -Infinity];
  for (const node of candidates) {
    const hash = hashOf(node, hashed);
    // Break ties by id, so that all callers agree.
    if (hash > highest || (hash === highest && node > (best as NodeId))) {
      best = node;
      highest = hash;
    }
  }
  return best;
}

/** FNV-1a over UTF-16 units, followed by MurmurHash3's finalizer for better mixing. */
export function hashOf(text: string, seed: number): number {
  let hash = (0x811c9dc5 ^ seed) | 0;
  for (let at = 0; at < text.length; at++) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
