const NAMES = [
  "Steel bolt M8",
  "Crème brûlée set",
  "Oak shelf",
  '12" record',
  "抹茶 whisk",
  "Lamp",
];
const CITIES = ["Leeds", "Zürich", "Austin", "Kraków", "Oslo"];

/** The value that the matrix sends. The Go driver has the same fields in a struct. */
export interface Order {
  /** Differs between batches, so that a stale value fails the check. */
  readonly id: string;
  readonly note: string;
  readonly items: readonly object[];
}

/** An order whose JSON has exactly that many bytes. At 100, it has no items and is ASCII. */
export function orderOf(bytes: number): Order {
  const id = newOrderId();
  const items: object[] = [];
  let left = bytes - jsonBytes({ id, note: "", items });
  while (true) {
    const item = itemAt(items.length);
    const needed = jsonBytes(item) + (items.length === 0 ? 0 : ",".length);
    if (needed > left) return { id, note: "x".repeat(left), items };
    items.push(item);
    left -= needed;
  }
}

/** An id of constant length. */
export function newOrderId(): string {
  return crypto.randomUUID().slice(0, 8);
}

function itemAt(index: number): object {
  return {
    sku: `SKU-${10_000 + index}`,
    name: NAMES[index % NAMES.length],
    price: (199 + index * 37 % 9_000) / 100,
    quantity: 1 + index % 7,
    gift: index % 3 === 0,
    tags: ["stock", `aisle-${index % 40}`],
    origin: { city: CITIES[index % CITIES.length], zip: String(10_000 + index * 13 % 80_000) },
  };
}

function jsonBytes(value: unknown): number {
  return new TextEncoder().encode(JSON.stringify(value)).length;
}
