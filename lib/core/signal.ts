/** Called with what happened, at once. */
export type Subscriber<Told extends readonly unknown[]> = (...told: Told) => void;

/**
 * How a part speaks upwards: those above it subscribe, and it imports none of them.
 *
 * They are told in the order in which they subscribed, each in the same turn.
 */
export class Signal<Told extends readonly unknown[] = []> {
  /** Thousands of requests may subscribe, so adding and removing one must take constant time. */
  readonly #subscriptions = new Set<{ readonly subscriber: Subscriber<Told> }>();
  /** A cached copy for `emit`: a change during one takes effect with the next. */
  #subscribers: readonly Subscriber<Told>[] | undefined;

  /** Adds a subscriber; the returned function removes it. */
  subscribe(subscriber: Subscriber<Told>): () => void {
    const subscription = { subscriber };
    this.#subscriptions.add(subscription);
    this.#subscribers = undefined;
    return () => {
      if (this.#subscriptions.delete(subscription)) this.#subscribers = undefined;
    };
  }

  /** Tells all. */
  emit(...told: Told): void {
    this.#subscribers ??= Array.from(this.#subscriptions, ({ subscriber }) => subscriber);
    for (const subscriber of this.#subscribers) subscriber(...told);
  }
}

/**
 * Checks what a program gives to be called back. Whatever calls it does so later, and would fail
 * where nobody hears of it.
 *
 * @param name what the program knows it by.
 * @throws {TypeError} when it is not a function.
 */
export function checkCallback(name: string, callback: unknown): void {
  if (typeof callback === "function") return;
  const what = callback === null ? "null" : typeof callback;
  throw new TypeError(`Invalid ${name}: expected a function, not ${what}`);
}
