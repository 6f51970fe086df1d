/** Adds to a key's count, and returns the result. A key whose count is 0 leaves the map. */
export function tally<Key>(counts: Map<Key, number>, key: Key, change: number): number {
  const count = (counts.get(key) ?? 0) + change;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
  return count;
}
