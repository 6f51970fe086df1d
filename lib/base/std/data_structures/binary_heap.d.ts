/** A priority queue, with the item that `compare` sorts first on top. */
export class BinaryHeap<T> {
  constructor(compare: (a: T, b: T) => number);
  get length(): number;
  peek(): T | undefined;
  pop(): T | undefined;
  push(...values: T[]): number;
  /** A copy of all items, unordered. */
  toArray(): T[];
  clear(): void;
}
